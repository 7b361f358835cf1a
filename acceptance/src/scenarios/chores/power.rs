//! Tests `restart`, `stop` and `start` of apps with an address, on three members.

use anyhow::Result;

use super::Shell;
use crate::lab::{Incus, Lab, VERSION_1, VERSION_2};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent, web};
use crate::scenarios::service::client::{Client, expect_no_loss};

const STATES: &str = "incus list web -f csv -c s | uniq";

fn declared(image: &'static str, secret: u8) -> String {
    let more = format!(
        "service = {{ address = \"10.99.0.220\", ports = [\"80\"] }}\nsecrets_wo = {{ KEY = \"key-{secret}\" }}\nsecrets_wo_version = {secret}\ndepends_on = [homelab_app.agent]\n"
    );
    quick_agent()
        + &web(3, image, &more).replace(
            "workload = {",
            "workload = { config = { \"boot.autostart\" = \"true\" },",
        )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::new(
        context,
        Lab::up_with("power", 3, Incus::V7)?.through_first(),
        &declared(VERSION_1, 1),
    )?;
    let (shell, client) = (
        Shell::new(context, &site),
        Client::new(&site.lab, "10.99.0.220:80")?,
    );
    let attempts = client.load_during(|| shell.run("homelabctl restart web").map(drop))?;
    expect_no_loss("a restart", &attempts)?;
    shell.expect("incus list web -f csv -c n | grep -c g1", "3")?;
    site.workspace.expect_empty_plan()?;

    shell
        .run("homelabctl stop web; homelabctl status; homelabctl ps")?
        .says_all(&["Everything is as declared", "web stopped"])?;
    site.workspace.expect_empty_plan()?;
    site.declare(&declared(VERSION_2, 2))?
        .expect_changes()?
        .says("`homelabctl start web` rolls")?;
    site.workspace.apply_to_empty_plan()?;
    let starts = "incus query '/1.0/instances?recursion=1' | grep -A4 last_used_at | grep -B4 '\"name\": \"web' | sort";
    let before = shell.run(starts)?.says("last_used_at")?.output;
    let member = site.lab.member("m3")?;
    member.power_off()?;
    member.start()?;
    site.wait_until_settled()?;
    shell.expect(starts, before.trim())?;
    shell.expect(STATES, "STOPPED")?;

    shell.run("homelabctl start web")?;
    site.wait_until_settled()?;
    client.expect(VERSION_2)?;
    shell.expect(
        "homelabctl exec web -- sh -c 'echo $KEY'; incus config get web-0-g2 boot.autostart",
        "key-2\ntrue",
    )?;
    site.workspace.expect_empty_plan()?;

    let exclusive = web(
        2,
        VERSION_1,
        "service = { address = \"10.99.0.221\", ports = [\"80\"] }\n",
    )
    .replace("generic-stateless", "generic-exclusive")
    .replace("\"web\"", "\"pair\"");
    site.deploy(&(quick_agent() + &exclusive))?;
    let client = Client::new(&site.lab, "10.99.0.221:80")?;
    let attempts = client.load_during(|| shell.run("homelabctl restart pair").map(drop))?;
    expect_no_loss("a restart in place", &attempts)?;
    shell.expect("incus list pair -f csv -c n | grep -c g0", "2")
}
