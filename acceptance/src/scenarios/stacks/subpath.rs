//! Tests `subpath` of shared volumes, and files with `write_once`.

use anyhow::Result;

use super::{app, stack};
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::scenarios::real::site::Site;

const PLAYER: &str = r#"stack    = homelab_stack.media.name
  image    = { reference = "caddy:2" }
  workload = { entrypoint = ["/bin/sh", "-c", "trap exit TERM; sleep 9999 & wait"] }
  volumes  = { films = { from_stack = "data", subpath = "media/old films", path = "/films", read_only = true } }"#;

/// Each start adds a line to three files.
const SORTER: &str = r#"stack    = homelab_stack.media.name
  image    = { reference = "caddy:2" }
  workload = {
    user       = "1000:100"
    entrypoint = ["/bin/sh", "-ec", "echo start | tee -a /etc/caddy/it*/app.conf '/all/media/old films/log' /in/log; trap exit TERM; sleep 9999 & wait"]
  }
  volumes = {
    config = { path = "/etc/caddy" }
    pages  = { path = "/usr/share/caddy" }
    all    = { from_stack = "data", path = "/all" }
    inbox  = { from_stack = "data", subpath = "inbox", path = "/in" }
  }
  files = {
    "/etc/caddy/it's $HOME/app.conf" = { content = "first\n", owner = "1000:100", mode = "0640", write_once = true }
    "/usr/share/caddy/index.html"    = { content = "mine\n", write_once = true }
    "/in/link/note"                  = { content = "note\n", write_once = true }
  }
  depends_on = [homelab_app.player]"#;

const CONFIG: &str = "/etc/caddy/it*/app.conf";

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::up(&context.programs, "subpath", 2)?;
    let observer = site.lab.observer();
    let exec = |app: &str, line: &str| exec_in(&observer, &observer.only_workload(app)?.name, line);
    let expect = |app: &str, line: &str, words: &str| {
        exec(app, &format!("test \"$({line} | xargs)\" = '{words}'"))
    };
    let stack = stack(
        "media",
        "member = \"m2\"\n  allow_stop = true\n  snapshot_before_upgrade = true\n  volumes = { data = {} }",
    );
    site.workspace.deploy(
        &(stack + &app("player", "exclusive", PLAYER) + &app("sorter", "exclusive", SORTER)),
    )?;
    expect("player", "ls /films", "log")?;
    expect(
        "sorter",
        &format!("stat -c %u:%g:%a /all/inbox /etc/caddy/it* {CONFIG}"),
        "1000:100:755 1000:100:755 1000:100:640",
    )?;
    expect("sorter", "cat /all/inbox/link/note", "note")?;
    // A volume still gets the image's files, except for the declared ones.
    expect("sorter", "cat /usr/share/caddy/index.html", "mine")?;
    exec("sorter", "test -s /etc/caddy/Caddyfile")?;

    exec(
        "sorter",
        "rm -r /in/link && mkdir /in/other && ln -s other /in/link",
    )?;
    site.edit("first", "second")?;
    site.workspace
        .apply()?
        .succeeded()?
        .says("App sorter keeps its own version")?
        .says_not("Only the volumes of app")?;
    expect("sorter", &format!("cat {CONFIG}"), "first start start")?;
    expect("sorter", "ls -A /in/other", "")?;

    site.edit("\"m2\"", "\"m1\"")?;
    site.workspace.apply_to_empty_plan()?;
    expect(
        "sorter",
        &format!("cat {CONFIG}"),
        "first start start start",
    )?;
    expect("player", "cat /films/log", "start start start")?;

    exec("sorter", &format!("rm {CONFIG}"))?;
    site.edit("second", "third")?;
    site.edit("\"media/old films\"", "\"inbox\"")?;
    site.workspace.apply_fails_with("stack.media.data")?;
    let player = "\"homelab_app\" \"player\" {";
    site.edit(
        player,
        &format!("{player}\nstart_without = [\"stack.media.data\"]"),
    )?;
    site.workspace
        .apply()?
        .succeeded()?
        .says("App player gets other files")?;
    expect("sorter", &format!("cat {CONFIG}"), "third start")?;
    expect("player", "ls /films", "link log other")
}
