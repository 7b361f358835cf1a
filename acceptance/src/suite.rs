//! `make test`: runs the unit tests beside the lints, then the scenarios, and then the tests of simulated agents. CI then
//! runs further scenarios in its spare time.
#![allow(clippy::print_stdout, reason = "this command prints its results")]

use std::path::PathBuf;
use std::process::{Command, Output};
use std::thread;
use std::time::Instant;

use anyhow::{Context, Result, anyhow};

use crate::process::{self, combined_output, tool};
use crate::runner::attempt::Launcher;
use crate::runner::budget::{self, Budget};
use crate::runner::{Runner, Tally};
use crate::scenario::{Need, Tier};
use crate::{interrupt, scenarios, tofu};

const FORMAT: &[&str] = &["fmt", "--all", "--check"];

const LINTS: &[&str] = &[
    "clippy",
    "--workspace",
    "--all-targets",
    "--quiet",
    "--",
    "--deny",
    "warnings",
];

const TEST_BUILD: &[&str] = &["test", "--workspace", "--no-run", "--quiet"];

const TESTS: &[&str] = &["test", "--workspace", "--no-fail-fast", "--quiet"];

/// The test programs that run agents on the simulator. They need three quarters of the time of all unit tests.
const SIMULATED: &[&str] = &["--test", "agent", "--test", "stories"];

/// CI looks at its clock after this many simulated tests. A batch takes up to six minutes on two slow cores.
const BATCH_SIZE: usize = 40;

/// The arguments of cargo-deny. Only errors are logged, because warnings about duplicate crates would bury them.
const DENY: &[&str] = &[
    "--log-level",
    "error",
    "check",
    "bans",
    "licenses",
    "sources",
];

/// Checks the scripts that LXC runs as root.
const SHELLCHECK: &str = "shellcheck crates/domain/spec/src/hook/*.sh";

/// Runs everything, and prints the count of all tests as the last line. `started_at` is when `make test` started.
pub fn run(started_at: jiff::Timestamp) -> Result<u8> {
    interrupt::listen()?;
    let is_ci = std::env::var("CI").is_ok_and(|value| value == "true");
    let budget = is_ci.then_some(Budget { started_at });
    let cargo_deny = find_cargo_deny()?;
    let launcher = Launcher::new()?;
    launcher.programs.build_all()?;
    let mut runner = Runner::new(launcher)?;
    runner.allowed_skips = allowed_skips(tofu::on_path("micromamba").is_some());
    runner
        .tally
        .add(&timed("cargo test --no-run", || cargo(TEST_BUILD))?);
    let simulated = simulated_tests()?;
    let mut others = [TESTS, &["--", "--exact"]].concat();
    others.extend(simulated.iter().flat_map(|name| ["--skip", name]));
    // These finish before the first lab starts. A starved lab runs longer, and its daemons poll all that time.
    let tallies = thread::scope(|scope| {
        let testing = scope.spawn(|| timed("cargo test", || cargo(&others)));
        anyhow::Ok([
            timed("cargo fmt", || cargo(FORMAT))?,
            timed("cargo deny", || lint(Command::new(cargo_deny).args(DENY)))?,
            timed("shellcheck", || lint(&mut tool("sh", &["-c", SHELLCHECK])))?,
            timed("cargo clippy", || cargo(LINTS))?,
            testing.join().map_err(|_| anyhow!("a check panicked"))??,
        ])
    })?;
    for tally in &tallies {
        runner.tally.add(tally);
    }
    runner.run(&scenarios::up_to(Tier::Test))?;
    runner.retry(budget)?;
    runner.tally.add(&timed("simulated agents", || {
        run_in_batches(&simulated, budget, cargo)
    })?);
    if let Some(budget) = budget
        && !runner.has_failures()
    {
        use_spare_time(&mut runner, budget)?;
    }
    Ok(runner.finish(true))
}

/// Returns the names of the tests in [`SIMULATED`]. If they don't compile, the other tests report that.
fn simulated_tests() -> Result<Vec<String>> {
    let output = cargo_output(&[TESTS, SIMULATED, &["--", "--list"]].concat())?;
    let list = String::from_utf8_lossy(&output.stdout);
    let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
    Ok(names.map(str::to_owned).collect())
}

/// Runs the named tests until the budget is spent. The rest count as skipped.
fn run_in_batches(
    names: &[String],
    budget: Option<Budget>,
    mut cargo: impl FnMut(&[&str]) -> Result<Tally>,
) -> Result<Tally> {
    let mut tally = Tally::default();
    for batch in names.chunks(BATCH_SIZE) {
        if budget.is_some_and(Budget::is_spent) {
            let (count, first) = (batch.len(), &batch[0]);
            println!("SKIPPED {count} simulated tests, from {first} on: the time ran out.");
            tally.skipped += count as u64;
        } else {
            let mut arguments = [TESTS, SIMULATED, &["--", "--exact"]].concat();
            arguments.extend(batch.iter().map(String::as_str));
            tally.add(&cargo(&arguments)?);
        }
    }
    Ok(tally)
}

fn use_spare_time(runner: &mut Runner, budget: Budget) -> Result<()> {
    let mut git = tool("git", &["rev-parse", "HEAD"]);
    // A source archive has no commit.
    let commit = process::run(git.current_dir(tofu::repository())).unwrap_or_default();
    let mut extras = budget::extras(scenarios::all(), &commit);
    extras.retain(|one| one.unmet_need().is_none());
    let first = extras.first().context("no scenario is left")?.name;
    let minutes = budget.elapsed().as_secs() / 60;
    println!(
        "{minutes} minutes have passed. Extra scenarios run while time is left, from {first} on."
    );
    let before = runner.tally.passed;
    runner.run_extras(&extras, budget)?;
    runner.retry(Some(budget))?;
    let passed = runner.tally.passed - before;
    println!(
        "{passed} of {} extra scenarios have run and passed.",
        extras.len()
    );
    Ok(())
}

/// Runs a check, and prints its result and its duration.
fn timed(what: &str, check: impl FnOnce() -> Result<Tally>) -> Result<Tally> {
    let started_at = Instant::now();
    let tally = check()?;
    let result = if tally.failed == 0 { "ok" } else { "FAILED" };
    println!("{result:7} {what}: {} s", started_at.elapsed().as_secs());
    Ok(tally)
}

/// Returns the prerequisites that `make test` can't provide. If any other one is missing, the run fails.
fn allowed_skips(has_micromamba: bool) -> Vec<Need> {
    if has_micromamba {
        return Vec::new();
    }
    vec![
        Need::S3,
        Need::Ntfy,
        Need::DockerCompose,
        Need::Actionlint,
        Need::Terraform,
    ]
}

/// Finds cargo-deny in `target/tools/bin`, where `acceptance/prerequisites` installs it, or else on the PATH.
fn find_cargo_deny() -> Result<PathBuf> {
    Some(tofu::repository().join("target/tools/bin/cargo-deny"))
        .filter(|installed| installed.is_file())
        .or_else(|| tofu::on_path("cargo-deny"))
        .context("cargo-deny is missing; run acceptance/prerequisites to install it")
}

/// Runs a check of the repository. Counts as one test.
fn lint(command: &mut Command) -> Result<Tally> {
    let output = command
        .current_dir(tofu::repository())
        .env("CARGO_TERM_COLOR", "never")
        .output()
        .with_context(|| format!("running {command:?}"))?;
    let mut tally = Tally::default();
    if output.status.success() {
        tally.passed = 1;
    } else {
        println!("{command:?} failed:\n{}", combined_output(&output));
        tally.failed = 1;
    }
    Ok(tally)
}

fn cargo_output(arguments: &[&str]) -> Result<Output> {
    let program = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    Command::new(program)
        .args(arguments)
        .current_dir(tofu::repository())
        .env("CARGO_TERM_COLOR", "never")
        // The message of a failed test is enough; a backtrace through the test harness adds nothing.
        .env("RUST_BACKTRACE", "0")
        .output()
        .with_context(|| format!("running cargo {}", arguments[0]))
}

fn cargo(arguments: &[&str]) -> Result<Tally> {
    let output = cargo_output(arguments)?;
    let mut tally = count(&String::from_utf8_lossy(&output.stdout));
    if !output.status.success() {
        println!(
            "cargo {} failed:\n{}",
            arguments[0],
            without_progress(&combined_output(&output))
        );
        // After a compile, format or lint error, cargo reports no failed test. Count at least one failure.
        tally.failed = tally.failed.max(1);
    }
    Ok(tally)
}

/// Drops the lines about tests that pass. They would push the failures out of a log whose length is limited.
fn without_progress(output: &str) -> String {
    let is_progress = |line: &str| {
        line.chars()
            .all(|letter| ". /".contains(letter) || letter.is_ascii_digit())
            || line.starts_with("running ")
            || line.starts_with("test result: ok.")
            || line.ends_with("has been running for over 60 seconds")
    };
    Vec::from_iter(output.lines().filter(|line| !is_progress(line))).join("\n")
}

/// Adds up the `test result:` lines of all test programs.
fn count(output: &str) -> Tally {
    let mut tally = Tally::default();
    for line in output
        .lines()
        .filter_map(|line| line.strip_prefix("test result: "))
    {
        let number_of = |word: &str| -> u64 {
            let part = line
                .split([';', '.'])
                .find_map(|part| part.trim().strip_suffix(word));
            part.and_then(|number| number.trim().parse().ok())
                .unwrap_or(0)
        };
        tally.passed += number_of("passed");
        tally.failed += number_of("failed");
        tally.skipped += number_of("ignored");
    }
    tally
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tool_that_could_be_installed_excuses_no_skip() {
        assert!(allowed_skips(true).is_empty());
        assert!(allowed_skips(false).contains(&Need::S3));
    }

    #[test]
    fn simulated_tests_are_skipped_only_when_the_time_of_ci_is_spent() {
        let names = Vec::from_iter((0..100).map(|number| format!("case{number}")));
        for (minute, passed) in [(None, 100), (Some(81), 100), (Some(82), 0)] {
            let cargo = |arguments: &[&str]| {
                let cases = arguments.iter().filter(|one| one.starts_with("case"));
                Ok(Tally {
                    passed: cases.count() as u64,
                    ..Tally::default()
                })
            };
            let budget = minute.map(budget::tests::at_minute);
            let tally = run_in_batches(&names, budget, cargo).expect("a tally");
            assert_eq!((tally.passed, tally.skipped), (passed, 100 - passed));
        }
    }

    #[test]
    fn the_report_of_a_failed_run_has_only_the_failures() {
        let output =
            "running 2 tests\n.. 2/2\ntest result: ok. 2 passed\n\nlate --- FAILED\nleft: 1\n";
        assert_eq!(without_progress(output), "late --- FAILED\nleft: 1");
    }

    #[test]
    fn the_results_of_all_test_programs_are_added_up() {
        let output = "running 3 tests\n\
            test result: ok. 12 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; finished in 0.02s\n\
            test result: FAILED. 3 passed; 2 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.00s\n";
        let expected = Tally {
            passed: 15,
            failed: 2,
            skipped: 1,
            refused_skips: 0,
        };
        assert_eq!(count(output), expected);
    }
}
