//! `make test`: runs its scenarios and, at the same time, the format check, unit tests, clippy, cargo-deny and shellcheck.
//! It prints only failures and the final count.
#![allow(clippy::print_stdout, reason = "this command prints its results")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

use anyhow::{Context, Result, anyhow};

use crate::process::combined_output;
use crate::scenario::{self, Need, Options, Tally, Tier};
use crate::timings::timed;
use crate::{interrupt, lab, resume, scenarios, tofu};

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

/// Runs everything, and prints the count of all tests as the last line.
pub fn run() -> Result<u8> {
    interrupt::listen()?;
    // Report missing tools before the build, which takes minutes.
    lab::check_machine()?;
    let cargo_deny = find_cargo_deny()?;
    timed("cargo build", tofu::build_all)?;
    let mut options = Options::parse(&["--strict", "--quiet"])?.in_parallel()?;
    options.allowed_skips = allowed_skips(tofu::on_path("micromamba").is_some());
    // `make all-scenarios` then skips these scenarios. A source archive has no commit, so it gets no journal.
    options.journal = resume::journal().ok();
    let tally = thread::scope(|scope| {
        let checking = scope.spawn(|| check(&cargo_deny));
        let mut tally = scenario::run(&scenarios::up_to(Tier::Test), &options)?;
        tally.add(&checking.join().map_err(|_| anyhow!("a check panicked"))??);
        anyhow::Ok(tally)
    })?;
    println!(
        "{} passed, {} failed, {} skipped",
        tally.passed, tally.failed, tally.skipped
    );
    Ok(tally.exit_code(options.strict))
}

/// Returns the prerequisites that `make test` can't provide. If any other one is missing, the run fails.
fn allowed_skips(has_micromamba: bool) -> BTreeSet<String> {
    let from_conda = [
        Need::S3,
        Need::Ntfy,
        Need::DockerCompose,
        Need::Actionlint,
        Need::Terraform,
    ];
    let missing = from_conda.into_iter().filter(|_| !has_micromamba);
    missing.map(|need| need.tag().to_owned()).collect()
}

/// Runs the format check, the unit tests, clippy, cargo-deny and shellcheck. Compilers get a low priority, so that
/// they don't slow down the scenarios. Unit tests keep the normal priority, because they have deadlines.
fn check(cargo_deny: &Path) -> Result<Tally> {
    let mut tally = Tally::default();
    for (what, arguments, niceness) in [
        ("cargo fmt", FORMAT, "0"),
        ("cargo test --no-run", TEST_BUILD, "10"),
        ("cargo test", TESTS, "0"),
        ("cargo clippy", LINTS, "10"),
    ] {
        tally.add(&timed(what, || cargo(arguments, niceness))?);
    }
    tally.add(&timed("cargo deny", || {
        lint(Command::new(cargo_deny).args(DENY))
    })?);
    tally.add(&timed("shellcheck", || {
        lint(Command::new("sh").args(["-c", SHELLCHECK]))
    })?);
    Ok(tally)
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

fn cargo(arguments: &[&str], niceness: &str) -> Result<Tally> {
    let program = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new("nice");
    command
        .args(["-n", niceness])
        .arg(program)
        .args(arguments)
        .current_dir(tofu::repository())
        .env("CARGO_TERM_COLOR", "never")
        // The message of a failed test is enough; a backtrace through the test harness adds nothing.
        .env("RUST_BACKTRACE", "0");
    let output = command
        .output()
        .with_context(|| format!("running cargo {}", arguments[0]))?;
    let mut tally = count(&String::from_utf8_lossy(&output.stdout));
    if !output.status.success() {
        println!(
            "cargo {} failed:\n{}",
            arguments.join(" "),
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
        assert!(allowed_skips(false).contains("seaweedfs"));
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
