//! Chooses scenarios by the words of a command line.

use anyhow::{Result, ensure};

use super::shard::Shard;
use crate::scenario::{Scenario, Tier};

#[derive(Debug, clap::Args)]
pub struct Selection {
    /// Parts of the names or groups of scenarios. `[lab]` is exactly that group
    names: Vec<String>,
    /// Leave out the scenarios that match this name
    #[arg(long, value_name = "NAME")]
    skip: Vec<String>,
    /// Take only a share of the scenarios, such as 2/8 for the second eighth
    #[arg(long, default_value = "1/1")]
    shard: Shard,
}

impl Selection {
    /// Returns the chosen scenarios up to `tier`. Fails if a name matches none of them.
    pub fn choose(&self, mut scenarios: Vec<Scenario>, tier: Tier) -> Result<Vec<Scenario>> {
        let mut problems = Vec::new();
        for name in self.names.iter().chain(&self.skip) {
            let found = scenarios.iter().filter(|one| matches(one, name));
            match found.map(|one| one.tier).min() {
                None => problems.push(format!("No scenario matches {name}.")),
                Some(later) if later > tier => {
                    problems.push(format!("Only `{}` runs {name}.", later.command()));
                }
                Some(_) => {}
            }
        }
        ensure!(
            problems.is_empty(),
            "{}\n`make scenarios ARGS=--describe` lists all scenarios.",
            problems.join("\n")
        );
        scenarios.retain(|one| {
            let is_in = |names: &[String]| names.iter().any(|name| matches(one, name));
            one.tier <= tier && (self.names.is_empty() || is_in(&self.names)) && !is_in(&self.skip)
        });
        Ok(self.shard.select(scenarios).collect())
    }
}

fn matches(scenario: &Scenario, name: &str) -> bool {
    format!("[{}] {}", scenario.group, scenario.name).contains(name)
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, FromArgMatches as _};

    use super::*;
    use crate::runner::budget::tests::scenario;

    fn choose(line: &str) -> Result<String> {
        let mut all = ["one", "two", "three", "slow"].map(|name| scenario(name, 1));
        all[2].group = "lab";
        all[3].tier = Tier::Soak;
        let command = Selection::augment_args(clap::Command::new("").no_binary_name(true));
        let matches = command.try_get_matches_from(line.split_whitespace())?;
        let selection = Selection::from_arg_matches(&matches)?;
        let chosen = selection.choose(all.to_vec(), Tier::Scenarios)?;
        Ok(Vec::from_iter(chosen.iter().map(|one| one.name)).join(" "))
    }

    #[test]
    fn scenarios_are_chosen_by_name_group_or_shard() {
        for (line, expected) in [
            ("", "one two three"),
            ("tw [lab]", "two three"),
            ("examples --skip one", "two"),
            ("--shard 1/2", "one three"),
        ] {
            assert_eq!(choose(line).expect(line), expected);
        }
    }

    #[test]
    fn each_name_that_matches_no_scenario_is_an_error() {
        let error = choose("one four slow --skip five").expect_err("three bad names");
        let expected =
            "No scenario matches four.\nOnly `make soak` runs slow.\nNo scenario matches five.\n";
        assert!(error.to_string().starts_with(expected), "{error}");
    }
}
