//! Tests `homelabctl status` with `--json` and `--watch`, in pipes and in a terminal that `script` provides.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::symlink;

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use serde_json::Value;

use super::{Background, Site, endpoint};
use crate::process;

const HEALTHY: &str = "Everything is as declared.";
const BROKEN: &str = "The fleet has 1 problem.";
const GREEN: &str = "\x1b[32m";
const RED: &str = "\x1b[31m";

/// Expects the healthy app `talk`. `damage` must give it one problem.
pub(super) fn shows(site: &Site, damage: impl FnOnce() -> Result<()>) -> Result<()> {
    expect_json(site, 0, "App talk is as declared.")?;
    colors(site)?;
    let mut closed = Background::start(
        site,
        "closed",
        "bash -o pipefail -c '$CTL status --watch --json | head -n 1'",
    )?;
    ensure!(
        closed.exit_code()? == Some(0) && closed.printed().lines().count() == 1,
        "{}",
        closed.printed()
    );

    // The cluster doesn't answer until this link exists.
    let link = site.workspace.folder().join("socket");
    let watch = format!(
        "$CTL status --watch --interval 1s --endpoint {}",
        endpoint(&link)
    );
    let mut text = Background::start(site, "watched", &watch)?;
    let json = Background::start(
        site,
        "watched.json",
        "$CTL status --watch --json --interval 1s",
    )?;
    let mut screen = Background::start(site, "screen", &in_terminal("TERM=xterm", &watch))?;
    text.wait_for("Can't read the cluster")?;
    screen.wait_for("Can't read the cluster")?;
    symlink(site.observer.socket(), &link)?;
    for watcher in [&text, &json, &screen] {
        watcher.wait_for(HEALTHY)?;
    }
    // Give the watchers time to repeat themselves.
    std::thread::sleep(std::time::Duration::from_secs(3));
    let (lines, documents) = (text.printed(), json.printed());
    ensure!(
        lines.matches(HEALTHY).count() == 1 && !lines.contains('\x1b'),
        "{lines}"
    );
    ensure!(
        serde_json::from_str::<Value>(&documents).is_ok() && documents.lines().count() == 1,
        "{documents}"
    );

    damage()?;
    for watcher in [&text, &json, &screen] {
        watcher.wait_for(BROKEN)?;
    }
    expect_json(site, 2, "App talk has 1 problem.")?;
    let drawn = screen.printed();
    ensure!(
        drawn.contains("\x1b[2J") && drawn.contains(RED),
        "{drawn:?}"
    );
    process::signal(text.child.id(), Signal::INT);
    screen
        .child
        .stdin
        .as_mut()
        .context("no input")?
        .write_all(b"\x03")?;
    for watcher in [&mut text, &mut screen] {
        ensure!(watcher.exit_code()? == Some(0), "{}", watcher.printed());
    }
    Ok(fs::remove_file(link)?)
}

fn expect_json(site: &Site, code: i32, summary: &str) -> Result<()> {
    let ran = site.run("$CTL status talk --json")?;
    let status: Value = serde_json::from_str(&ran.1).with_context(|| format!("{ran:?}"))?;
    ensure!(
        ran.0 == Some(code) && status["summary"] == summary && status["apps"][0]["name"] == "talk",
        "{ran:?}"
    );
    Ok(())
}

fn colors(site: &Site) -> Result<()> {
    for (variables, line, has_colors) in [
        ("TERM=xterm", "$CTL status", true),
        ("TERM=xterm NO_COLOR=1", "$CTL status", false),
        ("TERM=dumb", "$CTL status", false),
        ("TERM=xterm", "$CTL status | cat", false),
    ] {
        let (_, printed, _) = site.run(&in_terminal(variables, line))?;
        let is_right = if has_colors {
            printed.contains(GREEN)
        } else {
            !printed.contains('\x1b')
        };
        ensure!(
            is_right && printed.contains(HEALTHY),
            "{variables} {line}: {printed:?}"
        );
    }
    Ok(())
}

fn in_terminal(variables: &str, line: &str) -> String {
    format!(
        "env -u NO_COLOR {variables} script -qec 'stty rows 40 cols 100; exec {line}' /dev/null"
    )
}
