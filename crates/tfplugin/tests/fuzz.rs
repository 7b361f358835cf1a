//! Fuzzes every decoder of external input: MessagePack and JSON values, stored states, types, numbers and durations.
//! `cargo test` runs a few inputs with a fixed seed, and `make fuzz` runs ten million with a new seed.
//!
//! The fuzzer is custom so that it runs on stable Rust and can generate well-typed inputs. Instead of using coverage,
//! it keeps each input that gives a new error message or value shape. So give every decoder error its own message.

#![allow(clippy::expect_used, reason = "tests may panic on unexpected errors")]

#[path = "fuzz/generate.rs"]
mod generate;
#[path = "fuzz/input.rs"]
mod input;
#[path = "fuzz/mutate.rs"]
mod mutate;
#[path = "fuzz/properties.rs"]
mod properties;
#[path = "fuzz/rng.rs"]
mod rng;
#[path = "fuzz/run.rs"]
mod run;
#[path = "fuzz/stored.rs"]
mod stored;

use std::alloc::System;
use std::sync::Mutex;

use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

use input::{Input, Target};

/// Counts the decoders' allocations.
#[global_allocator]
static MEMORY: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Serialises the two tests that measure allocations, because the counter is process-wide.
static TURN: Mutex<()> = Mutex::new(());

/// The number of inputs that `cargo test` runs.
const FEW: u64 = 30_000;

fn from_environment(name: &str, otherwise: u64) -> u64 {
    let given = std::env::var(name).ok().filter(|text| !text.is_empty());
    given.map_or(otherwise, |text| text.parse().expect("a number"))
}

#[test]
fn random_inputs_satisfy_all_properties() {
    let _turn = TURN.lock();
    let (seed, inputs) = (
        from_environment("FUZZ_SEED", 1),
        from_environment("FUZZ_INPUTS", FEW),
    );
    let path = format!(
        "{}/fuzz-{}",
        env!("CARGO_TARGET_TMPDIR"),
        std::process::id()
    );
    let current = std::fs::File::create(&path).expect("a file");
    eprintln!("seed {seed}, {inputs} inputs; the current input is in {path}");
    let report = run::run(seed, inputs, &current).unwrap_or_else(|failure| panic!("{failure}"));
    std::fs::remove_file(&path).expect("the file is there");

    for (target, (accepted, refused)) in Target::ALL.into_iter().zip(report.counts) {
        eprintln!(
            "{:10} {accepted:>10} accepted {refused:>10} refused",
            target.name()
        );
        // Each decoder must accept some inputs. Otherwise the fuzzer never gets past that decoder's first checks.
        assert!(
            inputs < 10_000 || accepted * 10 > refused,
            "{target:?} rejects nearly all inputs"
        );
    }
    eprintln!(
        "{inputs} inputs in {:.1?}, {:.0} per second",
        report.time,
        inputs as f64 / report.time.as_secs_f64()
    );
    let (novel, memory, slowest) = (report.novel, report.memory, report.slowest);
    eprintln!("{novel} distinct outcomes; at most {memory} bytes and {slowest:.1?} for one input");
    eprintln!("the slowest input was {:.300}", report.slowest_input);
}

#[test]
fn regression_inputs_satisfy_all_properties() {
    let _turn = TURN.lock();
    let lines = include_str!("fuzz/vectors.txt").lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let input = Input::from_line(line).unwrap_or_else(|| panic!("invalid input line: {line}"));
        if let Err(problem) = run::attempt(&input) {
            panic!("{problem}\n{line}");
        }
    }
}
