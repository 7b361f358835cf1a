//! Kills or pauses several applies at the same time, and checks that the agent finishes their rollouts.

use anyhow::{Result, ensure};

use super::site::{Site, quick_agent};
use crate::lab::{Lab, VERSION_1, VERSION_2};
use crate::scenario::Context;
use crate::scenarios::overtaken::Paused;
use crate::scenarios::{App, exclusive, expect_serving};

/// The last step that an apply completes before the test interrupts it.
#[derive(Clone, Copy)]
enum After {
    Publishing,
    Stop,
    Create,
}

/// The cases: app name, interruption point, and whether the apply is killed or only paused. Apps called `db…` are
/// exclusive.
const APPLIES: [(&str, After, bool); 6] = [
    ("web1", After::Publishing, true),
    ("db1", After::Stop, true),
    ("db2", After::Create, true),
    ("db3", After::Publishing, false),
    ("db4", After::Stop, false),
    ("web2", After::Create, false),
];

pub(super) fn interrupted(context: &Context) -> Result<()> {
    let site = Site::new(context, Lab::up("agent-applies", 1)?, &quick_agent())?;
    let observer = &site.observer;
    let mut applies = Vec::new();
    for (app, after, is_killed) in APPLIES {
        let workspace = context.workspace(&format!("agent-{app}"))?;
        let declare = |image| {
            if app.starts_with("db") {
                workspace.main(&(site.block() + &exclusive::app(app, 1, image, "")))
            } else {
                workspace.main(&(site.block() + &App::new(app, 1, image).hcl()))
            }
        };
        declare(VERSION_1)?;
        workspace.apply()?.succeeded()?;
        declare(VERSION_2)?;
        let paused = Paused::when(workspace.start_apply()?, observer.socket(), || {
            Ok(match after {
                After::Publishing => observer
                    .profile_names("homelab")?
                    .contains(&format!("app.{app}.r2")),
                After::Stop => !observer.has_process(&format!("{app}-g0")),
                After::Create => observer.workloads(app)?.len() == 2,
            })
        })?;
        let paused = if is_killed {
            paused.apply.kill().map(|_| None)?
        } else {
            Some(paused)
        };
        applies.push((app, workspace, paused));
    }
    let mut ran_twice = false;
    site.until("the agent has finished all rollouts", || {
        let runs_twice = |app: &str| {
            [1, 0]
                .iter()
                .all(|generation| observer.has_process(&format!("{app}-g{generation}")))
        };
        ran_twice |= APPLIES
            .iter()
            .any(|(app, ..)| app.starts_with("db") && runs_twice(app));
        site.ctl("status").map(|_| true)
    })?;
    ensure!(!ran_twice, "an exclusive app ran twice: {}", site.logs());
    for (app, workspace, paused) in applies {
        let finished = expect_serving(observer, app, 1, VERSION_2)?;
        match paused {
            Some(paused) => paused.resume()?.wait()?.succeeded()?,
            None => workspace.apply()?.succeeded()?,
        };
        ensure!(
            observer.workloads(app)? == finished,
            "the apply has changed {app}"
        );
        workspace.expect_empty_plan()?;
    }
    Ok(())
}
