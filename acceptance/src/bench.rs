//! Runs the benchmarks. Absolute times depend on the machine, so each one is printed as a ratio to a baseline (the
//! "peer") from the same run: OpenTofu's built-in resources, or the same steps through the raw Incus API.
#![allow(clippy::print_stdout, reason = "the results go to stdout")]

mod agent;
mod backups;
mod chores;
mod compose;
mod convert;
mod copies;
mod devices;
mod disk_image;
mod domain;
mod failover;
mod health;
mod household;
mod join;
mod many;
mod media;
mod migration;
mod moves;
mod networks;
mod outage;
mod plan;
mod rollout;
mod root_disk;
mod scale;
mod secrets;
mod service;
mod simulated_agent;
mod size;
mod start;
mod status_page;
mod tunnel;
mod upgrade;

use std::time::Duration;

use anyhow::{Result, bail};

use crate::interrupt;
use crate::lab::{self, Lab};
use crate::scenario::Context;
use crate::tofu::{Build, Programs};

/// Runs all benchmarks, or the named ones.
pub fn run(names: &[&str]) -> Result<()> {
    let chosen = choose(names)?;
    interrupt::listen()?;
    lab::check_machine()?;
    let context = Context::new(Programs::find(Build::Installed)?);
    println!("Host: {}", context.programs.tofu_description);
    for (_, benchmark) in chosen {
        benchmark(&context)?;
    }
    Ok(())
}

fn choose(names: &[&str]) -> Result<Vec<(&'static str, Benchmark)>> {
    let known = Vec::from_iter(BENCHMARKS.iter().map(|(name, _)| *name));
    if let Some(unknown) = names.iter().find(|name| !known.contains(name)) {
        bail!(
            "no benchmark is named {unknown}; choose from: {}",
            known.join(" ")
        );
    }
    let is_chosen = |(name, _): &(&str, Benchmark)| names.is_empty() || names.contains(name);
    Ok(BENCHMARKS.iter().copied().filter(is_chosen).collect())
}

type Benchmark = fn(&Context) -> Result<()>;

/// The benchmarks, in the order in which they run.
const BENCHMARKS: &[(&str, Benchmark)] = &[
    ("start", start::run),
    ("size", size::run),
    ("seeds", |_| domain::seeds()),
    ("decide", |_| domain::decide()),
    ("secrets", secrets::run),
    ("convert", convert::run),
    ("media", media::run),
    ("disk-image", disk_image::run),
    ("join", join::run),
    ("service", service::run),
    ("networks", networks::run),
    ("rollout", |context| on_one_server(context, rollout::run)),
    ("compose", compose::run),
    ("commands", compose::commands::run),
    ("upgrade", upgrade::run),
    ("moves", moves::run),
    ("migration", migration::run),
    ("failover", failover::run),
    ("household", household::run),
    ("copies", copies::run),
    ("backups", backups::run),
    ("root-disk", root_disk::run),
    ("plan", |context| on_one_server(context, plan::run)),
    ("tunnel", tunnel::run),
    ("devices", devices::run),
    ("scale", scale::run),
    ("create", many::run),
    ("agent", agent::run),
    ("health", health::run),
    ("chores", chores::run),
    ("status-page", status_page::run),
    ("agent-scale", agent::large),
];

fn on_one_server(context: &Context, run: fn(&Context, &Lab) -> Result<()>) -> Result<()> {
    let lab = Lab::up("bench", 1)?;
    run(context, &lab)?;
    lab.down()
}

fn median<T: Copy + PartialOrd>(mut values: Vec<T>) -> T {
    values.sort_by(|left, right| left.partial_cmp(right).unwrap_or(std::cmp::Ordering::Equal));
    values[values.len() / 2]
}

fn ratio(ours: Duration, peer: Duration) -> f64 {
    ours.as_secs_f64() / peer.as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelled_benchmark_is_refused() {
        let chosen = |names| choose(names).map(|chosen| chosen.len()).ok();
        assert_eq!(chosen(&[]), Some(BENCHMARKS.len()));
        assert_eq!(chosen(&["plan", "create"]), Some(2));
        assert_eq!(chosen(&["plan", "craete"]), None);
    }
}
