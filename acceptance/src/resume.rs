//! `make all-scenarios`: runs all of `make scenarios` in parts. It repeats no scenario that has passed on the same source.
#![allow(clippy::print_stdout, reason = "this command prints its results")]

use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::PathBuf;

use anyhow::{Context as _, Result};

use crate::process::{self, tool};
use crate::scenario::{self, Options, Scenario, Tier};
use crate::{interrupt, scenarios, tofu};

/// The exit code if no scenario has failed, but some are left.
const INCOMPLETE: u8 = 3;

/// Runs the next `count` scenarios, or all that are left.
pub fn run(count: Option<&str>) -> Result<u8> {
    let count = count
        .map_or(Ok(usize::MAX), str::parse)
        .context("COUNT must be a number")?;
    interrupt::listen()?;
    let (all, journal) = (scenarios::up_to(Tier::Scenarios), journal()?);
    let left = || remaining(&all, &fs::read_to_string(&journal).unwrap_or_default());
    let mut part = left();
    part.truncate(count);
    let mut options = Options::default().in_parallel()?;
    options.journal = Some(journal.clone());
    tofu::build_all()?;
    let tally = scenario::run(&part, &options)?;
    let left = left().len();
    println!(
        "{} of {} scenarios have passed on this source.",
        all.len() - left,
        all.len()
    );
    if left == 0 {
        return Ok(0);
    }
    println!(
        "Run the command again to continue. {} has each result.",
        journal.display()
    );
    Ok(if tally.failed > 0 { 1 } else { INCOMPLETE })
}

/// Returns the file for the results of this commit, its uncommitted changes, and the chosen programs.
pub(crate) fn journal() -> Result<PathBuf> {
    let git = |words: &[&str]| process::run(tool("git", words).current_dir(tofu::repository()));
    let mut hasher = DefaultHasher::new();
    git(&["diff", "--binary", "HEAD"])?.hash(&mut hasher);
    for new in git(&["ls-files", "--others", "--exclude-standard"])?.lines() {
        (new, fs::read(tofu::repository().join(new)).ok()).hash(&mut hasher);
    }
    ["LAB_INCUS", "TOFU", "PROVIDER"]
        .map(std::env::var_os)
        .hash(&mut hasher);
    let folder = tofu::target().join("scenario-results");
    fs::create_dir_all(&folder)?;
    let commit = git(&["rev-parse", "--short", "HEAD"])?;
    Ok(folder.join(format!("{}-{:016x}", commit.trim(), hasher.finish())))
}

/// Returns a scenario's lines for the journal. They include its error, which an interrupted run doesn't print.
pub(crate) fn entry(name: &str, result: &Result<()>) -> String {
    match result {
        Ok(()) => format!("passed {name}\n"),
        Err(error) => format!("failed {name}\n{error:#}").replace('\n', "\n    ") + "\n",
    }
}

/// Returns the scenarios that have not passed their last run. Those that have failed come last, so that they don't fill each part.
fn remaining(all: &[Scenario], journal: &str) -> Vec<Scenario> {
    let last_result = |one: &Scenario| {
        let mut entries = journal.lines().filter_map(|line| line.split_once(' '));
        entries
            .rfind(|(_, name)| *name == one.name)
            .map(|(result, _)| result)
    };
    let mut left = all.to_vec();
    left.retain(|one| last_result(one) != Some("passed"));
    left.sort_by_key(|one| last_result(one).is_some());
    left
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_continues_with_the_untried_scenarios_and_then_the_failed_ones() {
        let all = ["a", "b", "bb", "c"].map(|name| Scenario {
            name,
            ..scenarios::all()[0]
        });
        let failure = Err(anyhow::anyhow!("the output was:\npassed b"));
        let journal = [
            entry("a", &failure),
            entry("c", &failure),
            entry("bb", &Ok(())),
            entry("c", &Ok(())),
        ];
        let left = remaining(&all, &journal.concat());
        assert_eq!(Vec::from_iter(left.iter().map(|one| one.name)), ["b", "a"]);
    }

    #[test]
    fn a_scenario_that_fails_after_a_pass_runs_again() {
        let one = scenarios::all()[0];
        let journal = entry(one.name, &Ok(())) + &entry(one.name, &Err(anyhow::anyhow!("no")));
        assert_eq!(remaining(&[one], &journal).len(), 1);
    }
}
