//! An operator who types the commands that `homelabctl status` prints, and knows no others.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::event::PointKind;
use super::fleet::Unit;
use super::site::Site;
use super::{SECOND, lock};
use crate::scenarios::moves::database::now;

/// The time in which the advice must end all problems. It covers the agent's pauses after several failures.
const DEADLINE: Duration = Duration::from_secs(20 * 60);

/// Whether the operator still needs the rescue volumes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rescues {
    Keep,
    Delete,
}

#[derive(Deserialize)]
struct Status {
    problems: Vec<Finding>,
    notes: Vec<Finding>,
    apps: Vec<App>,
    changes: Vec<IgnoredAny>,
}

#[derive(Deserialize)]
struct App {
    name: String,
    state: String,
}

#[derive(Default, Deserialize)]
struct Finding {
    summary: String,
    reason: Option<String>,
    help: String,
}

impl Finding {
    fn saying(summary: &str) -> Finding {
        Finding {
            summary: summary.to_owned(),
            ..Finding::default()
        }
    }

    fn text(&self) -> String {
        format!(
            "{}. {} {}",
            self.summary,
            self.reason.as_deref().unwrap_or_default(),
            self.help
        )
    }

    fn is_rescue(&self) -> bool {
        self.summary.contains("has a rescue volume") || self.summary.ends_with("rescue volumes")
    }

    /// Returns the commands that change something. The operator deletes no other volume than a rescue volume.
    fn commands(&self) -> Vec<String> {
        let is_remedy = |command: &&str| match Vec::from_iter(command.split(' '))[..] {
            ["homelabctl", "delete-rescue", ..] => self.is_rescue(),
            ["tofu", "apply"]
            | ["homelabctl", "restore", ..]
            | [
                "homelabctl",
                "unhold" | "move" | "backup" | "allow-image" | "agent",
                _,
                ..,
            ]
            | ["incus", "start" | "restart", _]
            | ["incus", "cluster", "restore", _] => true,
            _ => false,
        };
        self.text()
            .split('`')
            .skip(1)
            .step_by(2)
            .filter(is_remedy)
            .map(str::to_owned)
            .collect()
    }
}

impl Site {
    /// Follows the advice until `status` has no problem. If a problem stays, the operator tries its next command.
    pub(super) fn settle(&self, rescues: Rescues) -> Result<()> {
        let since = Instant::now();
        loop {
            let problems = self.problems(rescues)?;
            if problems.is_empty() || since.elapsed() > DEADLINE {
                let texts = Vec::from_iter(problems.iter().map(Finding::text));
                return Ok(lock(&self.witness).judge.check_end(&texts, &[])?);
            }
            self.follow(&problems)?;
            sleep(15 * SECOND);
        }
    }

    pub(super) fn follow_status_once(&self) -> Result<()> {
        self.follow(&self.problems(Rescues::Keep)?)
    }

    /// Returns the problems of `status`. Holds and running changes count too.
    fn problems(&self, rescues: Rescues) -> Result<Vec<Finding>> {
        let asked_at = now();
        let Some(Status {
            mut problems,
            notes,
            apps,
            changes,
        }) = self.ask("status")?
        else {
            return Ok(vec![Finding::saying("The command has failed")]);
        };
        for unit in Unit::ALL {
            if changes.is_empty()
                && apps
                    .iter()
                    .any(|app| app.name == unit.app() && app.state == "healthy")
            {
                lock(&self.witness).calm_at[unit as usize] = asked_at;
            }
        }
        problems.retain(|problem| rescues == Rescues::Delete || !problem.is_rescue());
        let lines = String::from_iter(
            problems
                .iter()
                .chain(&notes)
                .map(|finding| format!("\n- {}", finding.text())),
        );
        self.journal.note(&format!(
            "`status` has {} problems and {} running changes.{lines}",
            problems.len(),
            changes.len()
        ));
        problems.extend(
            notes
                .into_iter()
                .filter(|note| note.help.contains("`homelabctl unhold")),
        );
        problems.extend(
            changes
                .first()
                .map(|_| Finding::saying("A change is still running")),
        );
        Ok(problems)
    }

    fn follow(&self, problems: &[Finding]) -> Result<()> {
        lock(&self.attempts)
            .retain(|summary, _| problems.iter().any(|problem| problem.summary == *summary));
        let mut typed = BTreeSet::new();
        for problem in problems {
            let attempt = *lock(&self.attempts)
                .entry(problem.summary.clone())
                .and_modify(|count| *count += 1)
                .or_default();
            let command = problem.commands().into_iter().cycle().nth(attempt);
            if let Some(command) = command.filter(|command| typed.insert(command.clone())) {
                let is_db = problem
                    .summary
                    .split([' ', '-', ','])
                    .any(|word| word == "db");
                self.type_command(&command, if is_db { Unit::Db } else { Unit::Wiki })?;
            }
        }
        Ok(())
    }

    fn type_command(&self, command: &str, unit: Unit) -> Result<()> {
        self.journal
            .note(&format!("The operator follows the advice `{command}`."));
        let words = Vec::from_iter(command.split(' '));
        let line = words[1..].join(" ");
        match &words[..] {
            ["tofu", ..] => self.apply(&lock(&self.configuration), None).map(drop),
            ["incus", ..] => self.incus(&line).map(drop),
            [_, "restore"] => self.restore(unit, self.point_of(unit.argument())?, None),
            [_, "restore", .., "ID"] => {
                self.restore(unit, self.newest(unit, PointKind::Copy)?, None)
            }
            [_, "restore", arguments @ ..] => {
                self.restore(unit, self.point_of(&arguments.join(" "))?, None)
            }
            [_, "move", .., "--abort"] => self.abort(unit).map(drop),
            [_, "move" | "delete-rescue", ..] => self.ctl(&format!("{line} --yes"), None).map(drop),
            _ => self.ctl(&line, None).map(drop),
        }
    }
}
