//! The life of the household on three members like IncusOS, and its return on a new cluster.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Result, ensure};

use super::home::{Home, with_script};
use super::projects::{EXAMPLE, HOME_ASSISTANT, Project};
use crate::lab::{Keypair, Lab, Mirror};
use crate::scenario::Context;
use crate::scenarios::networks::vpn;

/// What outlasts the first cluster.
struct World<'a> {
    context: &'a Context,
    projects: &'a [Project],
    /// The folder with the git repository, the backups, and the files of the checks.
    laptop: &'a Path,
    vpn_server: Keypair,
    vpn_account: Keypair,
}

pub(super) fn of_the_example(context: &Context) -> Result<()> {
    run(context, ["house-old", "house-new"], EXAMPLE)
}

pub(super) fn with_home_assistant(context: &Context) -> Result<()> {
    Mirror::add("home-assistant")?;
    run(
        context,
        ["hass-old", "hass-new"],
        &[EXAMPLE, &[HOME_ASSISTANT]].concat(),
    )
}

fn run(context: &Context, [old, new]: [&'static str; 2], projects: &[Project]) -> Result<()> {
    Mirror::add("household")?;
    context.programs.agent()?;
    let laptop = context.workspace(&format!("{old}-laptop"))?;
    let world = World {
        context,
        projects,
        laptop: laptop.folder(),
        vpn_server: Keypair::generate()?,
        vpn_account: Keypair::generate()?,
    };
    world.on_a_cluster(old, |home| {
        home.copy_projects()?;
        home.site
            .workspace
            .write("compose/server.pub", &world.vpn_server.public)?;
        home.site
            .workspace
            .write("compose/account.key", &world.vpn_account.private)?;
        with_server(home, "sync", || live(home))
    })?;
    world.on_a_cluster(new, come_back)
}

impl World<'_> {
    /// Plays `story` on a new cluster, with a router, the VPN's server and a server for backups.
    fn on_a_cluster(
        &self,
        name: &'static str,
        story: impl FnOnce(&Home) -> Result<()>,
    ) -> Result<()> {
        let (lab, _disks) = Lab::up_on_btrfs(name)?;
        lab.set_offline_threshold(30)?;
        let mut home = Home::on(self.context, name, lab, self.laptop, self.projects)?;
        let lab = &home.site.lab;
        let _router = lab.dhcp_server()?;
        vpn::serve(lab, &self.vpn_server, &self.vpn_account)?;
        let backups = lab.rest_server_in(&self.laptop.join("backups"))?;
        home.site.workspace.set("BACKUPS", &backups.url);
        with_server(&home, "downloads", || story(&home))
    }
}

/// Runs the function `serve` of a project's script during `story`.
pub(super) fn with_server(
    home: &Home,
    script: &str,
    story: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let arguments = ["-ec", &with_script(script, "serve")];
    let server = home
        .site
        .workspace
        .start_program(Path::new("sh"), &arguments)?;
    let result = story();
    result.and(server.kill().map(drop))
}

fn live(home: &Home) -> Result<()> {
    home.owner("convert")?;
    home.owner("apply")?;
    home.fill()?;
    check(home, "apply")?;

    home.owner("upgrade")?;
    home.step("the apps have their new images", || expect_new_tags(home))?;
    check(home, "upgrade")?;

    move_all(home)?;
    check(home, "move")?;

    let lab = &home.site.lab;
    let members = Vec::from_iter(lab.members());
    home.step("a power cut", || {
        lab.cut_power(&members)?;
        lab.restore_power(&members)
    })?;
    check(home, "boot")?;

    home.owner("back_up")?;
    home.owner("commit")
}

fn come_back(home: &Home) -> Result<()> {
    home.owner("clone")?;
    home.owner("apply")?;
    for Project { name, .. } in home.with_data() {
        home.step(&format!("{name} has no data yet"), || {
            let commands = with_script(name, "has_data");
            home.site.workspace.shell(&commands)?.failed().map(drop)
        })?;
    }
    home.owner("restore")?;
    // The laptop's Syncthing is still off, so the files can only come from the backup.
    home.wait_for("sync", "has_data")?;
    home.step("the apps have their new images", || expect_new_tags(home))?;
    with_server(home, "sync", || check(home, "restore"))
}

fn check(home: &Home, stage: &str) -> Result<()> {
    home.check(stage)?;
    home.wait_for("owner", "has_no_problem")?;
    home.owner("has_empty_plan")
}

fn expect_new_tags(home: &Home) -> Result<()> {
    for (app, wanted) in home.projects.iter().flat_map(|project| project.apps) {
        let tag = home.site.app(app)?.sh("cat /etc/image-tag")?;
        ensure!(tag == *wanted, "{app} runs {tag}, and not {wanted}");
    }
    Ok(())
}

/// Moves each stack, and each app without one, to the next member.
fn move_all(home: &Home) -> Result<()> {
    let site = &home.site;
    let mut moves = BTreeMap::<_, Vec<_>>::new();
    for (app, _) in home.projects.iter().flat_map(|project| project.apps) {
        let workload = site.app(app)?;
        let instance = site.observer.instance(&workload.name)?;
        let unit = match instance["config"]["user.homelab-ops.stack"].as_str() {
            Some(stack) => format!("--stack {stack}"),
            None => (*app).to_owned(),
        };
        let target = match workload.member.name() {
            "m1" => "m2",
            "m2" => "m3",
            _ => "m1",
        };
        moves.entry((unit, target)).or_default().push(app);
    }
    for ((unit, target), apps) in moves {
        home.owner(&format!("move {unit} {target}"))?;
        for app in apps {
            let member = site.app(app)?.member.name();
            ensure!(
                member == target,
                "{app} is on {member}, and not on {target}"
            );
        }
    }
    Ok(())
}
