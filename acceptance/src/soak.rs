//! Runs the long tests of `make soak`. For apps, it kills the provider before and after every request. For members, it
//! does so at every write. It also kills OpenTofu after every write, and runs the scenarios that `make test`
//! leaves out.
#![allow(clippy::print_stdout, reason = "the results go to stdout")]

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use anyhow::{Result, ensure};

use crate::interrupt;
use crate::lab::Incus;
use crate::proxy::{Fault, RequestFilter, TrapTiming};
use crate::runner::Runner;
use crate::runner::attempt::Launcher;
use crate::runner::shard::Shard;
use crate::scenario::{Context, Scenario, Tier};
use crate::scenarios::joins::MemberOperation::{Bootstrap, Join, Removal};
use crate::scenarios::{self, AppOperation, joins};
use crate::tofu::Programs;

/// The number of concurrent sweeps. A sweep interrupts one operation at each request in turn, and mostly waits.
const PARALLEL_SWEEPS: usize = 3;

/// Scenarios that do more under `make soak`: they kill the provider at every request, or run more rounds.
const SCENARIOS: [(&str, &str); 7] = [
    ("devices", "devices_run_their_apps_as_declared"),
    ("collect", "a_collector_has_its_files_after_a_killed_create"),
    ("adopt", "an_adoption_survives_kills_after_its_writes"),
    ("service-kills", "a_service_survives_kills"),
    (
        "service-shared",
        "three_applies_share_the_address_of_a_member",
    ),
    ("service-load", "a_service_loses_no_connection"),
    (
        "service-moves",
        "an_address_moves_without_losing_connections",
    ),
];

/// The operation that a sweep interrupts.
#[derive(Clone, Copy, Debug)]
enum SweepTarget {
    App(AppOperation),
    /// A bootstrap, join or removal of a member with this Incus release.
    Member(joins::MemberOperation, Incus),
}

const SWEEPS: [(&str, SweepTarget); 10] = [
    ("create", SweepTarget::App(AppOperation::Create)),
    ("roll", SweepTarget::App(AppOperation::Roll)),
    ("replace", SweepTarget::App(AppOperation::Replace)),
    ("scale", SweepTarget::App(AppOperation::Scale)),
    ("destroy", SweepTarget::App(AppOperation::Destroy)),
    ("bootstrap", SweepTarget::Member(Bootstrap, Incus::V6)),
    ("join", SweepTarget::Member(Join, Incus::V6)),
    ("join-newer", SweepTarget::Member(Join, Incus::V7)),
    ("remove", SweepTarget::Member(Removal, Incus::V6)),
    ("remove-newer", SweepTarget::Member(Removal, Incus::V7)),
];

/// Returns the short names that select a scenario. It has none if the soak would only repeat `make test`.
fn selectors(scenario: &Scenario) -> Vec<&'static str> {
    let own = SCENARIOS
        .into_iter()
        .filter(|(_, name)| *name == scenario.name);
    let group = (scenario.tier > Tier::Test).then_some(scenario.group);
    own.map(|(short, _)| short).chain(group).collect()
}

/// Returns the named scenarios, or all of the soak if `names` is empty.
fn chosen(names: &[&str]) -> Vec<Scenario> {
    let is_named = |name: &str| names.is_empty() || names.contains(&name);
    let mut scenarios = scenarios::up_to(Tier::Soak);
    scenarios.retain(|one| names.contains(&one.name) || selectors(one).into_iter().any(is_named));
    scenarios
}

/// Runs all sweeps and long scenarios, or only the named ones. `--shard 2/8` before the names runs an eighth of them.
pub fn run(arguments: &[&str]) -> Result<u8> {
    let (shard, names) = match arguments {
        ["--shard", shard, names @ ..] => (shard.parse()?, names),
        names => (Shard::WHOLE, names),
    };
    check_names(names)?;
    interrupt::listen()?;
    let mut sweeps = Vec::new();
    for (name, act) in SWEEPS {
        if names.is_empty() || names.contains(&name) {
            // Kill member operations only at writes, not at reads, because each kill needs a slow reinstall.
            let counted = match act {
                SweepTarget::App(_) => RequestFilter::All,
                SweepTarget::Member(..) => RequestFilter::Mutating,
            };
            let everything = [TrapTiming::Before, TrapTiming::After]
                .map(|moment| (moment, counted, Fault::KillClient));
            let host = (TrapTiming::After, RequestFilter::Mutating, Fault::KillHost);
            sweeps.extend(
                everything
                    .into_iter()
                    .chain([host])
                    .map(|how| (name, act, how)),
            );
        }
    }
    let mut launcher = Launcher::new()?;
    launcher.kill_every = 1;
    let mut context = Context::new(Programs::shared(launcher.programs.folder.path())?);
    context.kill_every = 1;
    let waiting = Mutex::new(shard.select(sweeps));
    let (passed, failed) = (AtomicU64::new(0), AtomicU64::new(0));
    thread::scope(|scope| {
        for _ in 0..PARALLEL_SWEEPS {
            scope.spawn(|| {
                while let Some((name, act, how)) = next(&waiting) {
                    let count = if sweep(&context, name, act, how) {
                        &passed
                    } else {
                        &failed
                    };
                    count.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
    });
    drop(context);
    let mut runner = Runner::new(launcher)?;
    runner.at_a_time = 1;
    (runner.tally.passed, runner.tally.failed) = (passed.into_inner(), failed.into_inner());
    // The soak looks for rare faults, so it retries nothing.
    runner.run(&Vec::from_iter(shard.select(chosen(names))))?;
    Ok(runner.finish(true))
}

/// Fails if a name selects neither a sweep nor a scenario.
fn check_names(names: &[&str]) -> Result<()> {
    let mut known = BTreeSet::from(SWEEPS.map(|(name, _)| name));
    known.extend(scenarios::all().iter().flat_map(selectors));
    let mut unknown = names.to_vec();
    unknown.retain(|name| !known.contains(name) && chosen(&[name]).is_empty());
    ensure!(
        unknown.is_empty(),
        "Nothing matches {}. Give the whole name of a scenario, or one of: {}",
        unknown.join(", "),
        Vec::from_iter(known).join(", ")
    );
    Ok(())
}

fn next<T>(waiting: &Mutex<impl Iterator<Item = T>>) -> Option<T> {
    waiting
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
        .next()
}

fn sweep(
    context: &Context,
    name: &str,
    what: SweepTarget,
    how: (TrapTiming, RequestFilter, Fault),
) -> bool {
    let since = Instant::now();
    let (moment, counted, deed) = how;
    let who = if deed == Fault::KillHost {
        "OpenTofu"
    } else {
        "the provider"
    };
    let when = if moment == TrapTiming::Before {
        "before"
    } else {
        "after"
    };
    let slug = format!(
        "soak-{name}-{}{when}",
        if deed == Fault::KillHost { "host-" } else { "" }
    );
    let swept = match what {
        SweepTarget::App(act) => scenarios::sweep(context, &slug, act, counted, moment, deed),
        SweepTarget::Member(act, incus) => joins::sweep(context, &slug, (act, incus), moment, deed),
    };
    match swept {
        Ok(steps) => {
            let writes = steps.iter().filter(|step| step.at.is_mutating()).count();
            let imported = steps.iter().filter(|step| step.imported).count();
            println!(
                "{name}: killed {who} {when} each of {} requests ({writes} writes), and the next apply recovered each time \
                 ({imported} by import), in {:.0?}",
                steps.len(),
                since.elapsed()
            );
            true
        }
        Err(error) => {
            println!(
                "{name}: FAILED, {who} {when} a request, after {:.0?}: {error:#}",
                since.elapsed()
            );
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runs(names: &[&str], scenario: &str) -> bool {
        chosen(names).iter().any(|one| one.name == scenario)
    }

    #[test]
    fn the_soak_runs_what_make_test_leaves_out() {
        for one in scenarios::all().iter().filter(|one| one.tier > Tier::Test) {
            let is_chosen = runs(&[], one.name) && runs(&[one.group], one.name);
            assert!(is_chosen && !runs(&["roll"], one.name), "{}", one.name);
        }
    }

    #[test]
    fn an_unknown_name_is_an_error_even_beside_known_ones() {
        check_names(&["roll", "devices", SCENARIOS[0].1]).expect("known names");
        let error = check_names(&["roll", "rol"]).expect_err("an unknown name");
        assert!(error.to_string().contains("matches rol."), "{error}");
    }

    #[test]
    fn each_short_name_selects_its_scenario() {
        for (short, name) in SCENARIOS {
            assert!(runs(&[], name) && runs(&[short], name), "{short}");
        }
    }
}
