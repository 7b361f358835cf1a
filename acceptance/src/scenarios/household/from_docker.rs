//! Moves the household and a large database in from the real Docker of its only server.

use std::path::Path;

use anyhow::Result;

use super::home::{Home, with_script};
use super::projects::EXAMPLE;
use super::story::with_server;
use crate::lab::{Incus, Keypair, Lab, Mirror};
use crate::scenario::Context;
use crate::scenarios::migrate::with_docker;
use crate::scenarios::networks::vpn;

const SCRIPT: &str = "docker_owner";

pub(super) fn run(context: &Context) -> Result<()> {
    Mirror::add("household")?;
    context.programs.agent()?;
    let laptop = context.workspace("house-docker-laptop")?;
    let lab = Lab::up_with("house-docker", 1, Incus::V7)?;
    let mut home = Home::on(context, "house-docker", lab, laptop.folder(), EXAMPLE)?;
    let mut docker;
    (home.site, docker) = with_docker(context, home.site)?;
    let (site, lab) = (&home.site, &home.site.lab);
    let _router = lab.dhcp_server()?;
    let (vpn_server, vpn_account) = (Keypair::generate()?, Keypair::generate()?);
    vpn::serve(lab, &vpn_server, &vpn_account)?;
    home.copy_projects()?;
    site.workspace.write("server.pub", &vpn_server.public)?;
    site.workspace.write("account.key", &vpn_account.private)?;

    let owner = |function| {
        home.step(function, || {
            let printed = home.call(SCRIPT, function)?.output;
            let figures = printed.lines().filter(|line| line.contains(" took "));
            figures.for_each(|line| site.note(line));
            Ok(())
        })
    };
    let check = |stage| {
        home.check(stage)?;
        home.wait_for(SCRIPT, "has_all_rows; has_no_problem")?;
        owner("has_empty_plan; runs_nothing_under_docker")
    };
    with_server(&home, "downloads", || {
        with_server(&home, "sync", || {
            owner("start_projects")?;
            for project in home.with_data() {
                let as_docker = |function| format!("CTL=docker_ctl; {function}");
                home.wait_for(project.name, &as_docker("fill"))?;
                home.wait_for(project.name, &as_docker("has_data"))?;
            }
            owner("fill_database")?;

            let arguments = ["-ec", &with_script(SCRIPT, "write $SERVER")];
            site.workspace.write("writing", "")?;
            let client = site.workspace.start_program(Path::new("sh"), &arguments)?;
            let moved = owner("move_in");
            site.sh("rm writing")?;
            client.wait()?.succeeded()?;
            moved?;
            check("migration")?;

            lab.cut_power(&[lab.first()])?;
            docker.start()?;
            lab.restore_power(&[lab.first()])?;
            check("boot")
        })
    })
}
