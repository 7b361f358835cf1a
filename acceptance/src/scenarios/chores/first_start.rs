//! Brings old data into a stack before its first start, as the guide says, and deletes a rescue volume.

use std::fs;

use anyhow::{Context as _, Result};

use super::Shell;
use crate::scenario::Context;
use crate::scenarios::protection::site::one_server;
use crate::tofu::repository;

/// The section of "Daily chores" that this scenario follows.
pub(super) const SECTION: &str = "Bring data before the first start";

/// The image has files in `/etc/prometheus`. The job fails without the old data.
const STACK: &str = r#"
locals {
  health   = { min_healthy_time = "0s" }
  workload = { entrypoint = ["/bin/sh", "-c", "trap exit TERM; while sleep 1; do :; done"], user = "7:8" }
}
resource "homelab_stack" "media" {
  name    = "media"
  volumes = { for name in ["state", "library"] : name => { pool = "data" } }
}
resource "homelab_app" "player" {
  name     = "player"
  stack    = homelab_stack.media.name
  replicas = 1
  image    = { reference = "prom/prometheus:v2.53.3" }
  health   = local.health
  workload = local.workload
  service  = { ports = ["8096:80"] }
  volumes = {
    state  = { from_stack = "state", path = "/prometheus" }
    config = { path = "/etc/prometheus", pool = "data" }
    films  = { from_stack = "library", subpath = "media/films", path = "/films" }
  }
}
resource "homelab_app" "viewer" {
  name     = "viewer"
  type     = "generic-stateless"
  stack    = homelab_stack.media.name
  replicas = 1
  image    = { reference = "busybox:1.37" }
  health   = local.health
  workload = local.workload
  volumes  = { library = { from_stack = "library", path = "/library", read_only = true } }
}
resource "homelab_job" "scan" {
  name       = "scan"
  exec       = { app = homelab_app.player.name, command = ["cp", "/films/a", "/etc/prometheus/scanned"] }
  depends_on = [homelab_app.viewer]
}
"#;

const OLD_DATA: &str = "mkdir config library films; echo old >config/own; echo song >library/song; echo film >films/a; ln films/a films/b
chown -R 7:9 config; chown -R 33:44 library; chown -R 55:66 films";

pub(super) fn run(context: &Context) -> Result<()> {
    let (site, _mirror) = one_server(context, "first")?;
    let shell = Shell::new(context, &site);
    let block = site.block().replace(crate::scenarios::NOT_STRICT, "");
    site.workspace.main(&(block + STACK))?;
    let guide = fs::read_to_string(repository().join("docs/guides/daily-chores.md"))?;
    let (before, after) = guide
        .split_once(&format!("## {SECTION}\n\n```sh\n"))
        .and_then(|(_, rest)| rest.split("```").next()?.split_once("player:/config\n"))
        .context("the guide has other commands")?;
    shell.run(OLD_DATA)?;
    shell
        .run("! homelabctl stop --stack media")?
        .says("stop --new --stack media")?;
    shell.run("homelabctl stop --new media")?;
    site.workspace
        .expect_changes()?
        .says("App player starts at once")?;
    shell.run("homelabctl start media")?;
    shell
        .run(&format!("{before}player:/etc/prometheus"))?
        .says_not("To undo")?;
    shell.run("homelabctl cp --replace --yes library viewer:/library; homelabctl cp --replace --yes films player:/films")?;
    shell
        .run("! homelabctl cp --replace --yes config player:/films")?
        .says("only a folder of a shared volume")?;
    shell.run("homelabctl cp player:/films back; diff -r films back; homelabctl status")?;
    shell.expect(
        "TZ=UTC incus list -f csv -c sl | sort -u",
        "STOPPED,1970/01/01 00:00 UTC",
    )?;
    shell.run(after)?;
    shell.expect(
        "homelabctl exec player -- ls /etc/prometheus",
        "own\nscanned",
    )?;
    shell.expect(
        "homelabctl exec player -- stat -c %u:%g /etc/prometheus /etc/prometheus/own /films
         homelabctl exec viewer -- stat -c %u:%g /library /library/song
         homelabctl exec viewer -- stat -c '%u:%g %h' /library/media/films/a",
        "7:9\n7:9\n55:66\n33:44\n33:44\n55:66 2",
    )?;
    site.workspace.expect_empty_plan()?;
    shell
        .run("! homelabctl stop --new --stack media")?
        .says("has started already")?;
    shell
        .run("homelabctl stop --new typo >/dev/null; homelabctl status")?
        .says("will create app typo stopped")?;
    shell
        .run("homelabctl start typo; incus profile list --project homelab")?
        .says_not("first-stop")?;
    delete_rescue(&shell)
}

fn delete_rescue(shell: &Shell<'_>) -> Result<()> {
    let name = "$(incus storage volume list data -f csv -c n | grep rescue)";
    let delete = format!("homelabctl delete-rescue {name}");
    shell
        .run("homelabctl cp --replace --yes config viewer:/library")?
        .says("To undo")?;
    shell.expect(
        &format!("homelabctl files player $(echo {name} | cut -d. -f3) /films/a"),
        "film",
    )?;
    shell
        .run(&format!("! echo no | {delete}"))?
        .says("nothing was changed")?;
    shell
        .run("! homelabctl delete-rescue --yes --force player-config")?
        .says("is no rescue volume")?;
    shell.run("tofu destroy; incus storage volume delete data stack.media.library")?;
    shell
        .run(&format!("! {delete} --yes"))?
        .says("may have the last data")?;
    shell.run(&format!("echo delete | {delete} --force"))?;
    shell.expect(&format!("echo {name}"), "")
}
