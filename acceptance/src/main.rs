//! The command line of the acceptance suite. Parses the arguments, calls the library, and turns errors into exit codes.
#![allow(
    clippy::print_stdout,
    reason = "a command-line tool prints its results"
)]

use std::num::NonZeroUsize;
use std::path::Path;
use std::process::ExitCode;

use acceptance::lab::{self, Incus, Lab, Record, Tunnel};
use acceptance::process::Missing;
use acceptance::runner::Runner;
use acceptance::runner::attempt::{self, Launcher};
use acceptance::runner::selection::Selection;
use acceptance::scenario::{self, Tier};
use acceptance::{bench, demo, interrupt, scenarios, soak, suite};
use anyhow::{Context, Result, bail};
use clap::Parser as _;
use serde_json::json;

const USAGE: &str = "usage:
  acceptance lab up [--members N] [--name SLUG]   bring up a lab that stays until it is taken down;
                                                  LAB_INCUS=7.0 in the environment: with the newer Incus and real programs
                                                  --guest box1: with emulated virtual machines, and this image
                                                  --docker, as the last option: with Docker beside the first member
  acceptance lab down [ID | --stale | --all]      take down the lab that this checkout brought up, a lab, those without a
                                                  runner, all
  acceptance lab list                             labs on this machine
  acceptance scenarios [NAME]...                  scenarios by name or group; --help lists the options
  acceptance test STARTED_AT                      all checks and unit tests, and a scenario for each feature;
                                                  CI counts its time from STARTED_AT, in seconds since 1970
  acceptance smoke                                one scenario for each main feature
  acceptance demo                                 examples/quickstart, step by step
  acceptance soak [--shard 2/8] [NAME]...         kill the provider around every request, and run the long scenarios;
                                                  an unknown name prints all names
  acceptance soak chaos                           random operations and faults on three members;
                                                  reads CHAOS_SEED, CHAOS_MINUTES and CHAOS_EVENTS
  acceptance bench [NAME]...                      measure the product against baselines from the same run;
                                                  an unknown name prints all names; household reads
                                                  HOUSEHOLD_UNITS, HOUSEHOLD_PARTS, HOUSEHOLD_COPY_MINUTES
                                                  and HOUSEHOLD_REST_MINUTES
";

#[derive(clap::Parser)]
struct Options {
    #[command(flatten)]
    selection: Selection,
    /// Describe the scenarios of all tiers instead of running them
    #[arg(long)]
    describe: bool,
    /// Fail if this machine lacks a prerequisite of a scenario
    #[arg(long)]
    strict: bool,
    /// How many scenarios run at the same time; 1.5 per core by default
    #[arg(long, value_name = "N")]
    test_threads: Option<NonZeroUsize>,
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match run(&words) {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            eprintln!("{error:#}");
            ExitCode::from(if error.chain().any(|cause| cause.is::<Missing>()) {
                2
            } else {
                1
            })
        }
    }
}

fn run(words: &[&str]) -> Result<u8> {
    match words {
        ["lab", "guard", directory] => lab::guard::run_guard(Path::new(directory)).map(|()| 0),
        ["lab", "incusos", socket, address] => {
            lab::incusos::serve(Path::new(socket), address).map(|()| 0)
        }
        ["lab", "hold-tunnel", slug] => hold_tunnel(slug).map(|()| 0),
        ["lab", "hold-registry", slug] => hold_lab(slug, true).map(|()| 0),
        ["lab", "hold", slug] => hold_lab(slug, false).map(|()| 0),
        ["attempt", name, kill_every, store, logs] => {
            attempt::main(name, kill_every.parse()?, Path::new(store), Path::new(logs))
        }
        ["scenarios", ..] => scenarios(Tier::Scenarios, &Options::parse_from(words)),
        ["smoke", ..] => scenarios(Tier::Smoke, &Options::parse_from(words)),
        ["test", started_at] => suite::run(jiff::Timestamp::from_second(started_at.parse()?)?),
        ["demo"] => demo::run().map(|()| 0),
        ["soak", "chaos"] => acceptance::chaos::run().map(|()| 0),
        ["soak", names @ ..] => soak::run(names),
        ["bench", names @ ..] => bench::run(names).map(|()| 0),
        ["lab", "up", options @ ..] => lab_up(options).map(|()| 0),
        ["lab", "down", which @ ..] => lab_down(which).map(|()| 0),
        ["lab", "list"] => Ok(lab_list()),
        _ => {
            eprint!("{USAGE}");
            Ok(64)
        }
    }
}

fn lab_up(options: &[&str]) -> Result<()> {
    interrupt::listen()?;
    let (mut members, mut slug, mut guests) = (1, "hand", Vec::new());
    let without_docker = options.strip_suffix(&["--docker"]);
    for option in without_docker.unwrap_or(options).chunks(2) {
        match option {
            ["--members", number] => {
                members = number.parse().context("--members needs a number")?
            }
            ["--name", name] => slug = name,
            ["--guest", image] => guests.push(*image),
            _ => bail!("unknown option {}\n{USAGE}", option.join(" ")),
        }
    }
    eprintln!("Bringing up Incus; this takes up to a minute.");
    let lab = if guests.is_empty() {
        Lab::up(slug, members)?
    } else {
        Lab::up_with_guests(slug, members, &guests)?
    };
    lab.connect_default_profile()?;
    if lab.first().incus() != Incus::V6 {
        // Don't drop the lab's image registry, because it must outlive this process. The lab's teardown stops it.
        std::mem::forget(lab.mirror()?);
    }
    let mut exports = String::new();
    if without_docker.is_some() {
        lab.bridge_uplinks()?;
        lab.enable_nat()?;
        let docker = lab.docker_before_incus()?;
        let variables = docker.environment().into_iter();
        exports.extend(variables.map(|(name, value)| format!("\n  export {name}={value}")));
        std::mem::forget(docker);
    }
    let entrance = lab.enter_script();
    let record = lab.keep()?;
    println!("{} is up with {}.", record.id, describe_lab(&record));
    println!(
        "Open a shell on its network, and use it with incus, tofu and curl:\n\n  sh {}{exports}",
        entrance.display()
    );
    println!("\nTake it down:\n\n  make lab-down LAB={}", record.id);
    Ok(())
}

/// Describes the number of members and their Incus releases.
fn describe_lab(record: &Record) -> String {
    match record.releases().as_slice() {
        [] => format!("{} end(s) of a tunnel", record.members.len()),
        releases => {
            let releases = releases.join(" and ");
            format!("{} member(s) with Incus {releases}", record.members.len())
        }
    }
}

/// Starts a lab with one running container, and waits until a teardown scenario kills this process. If `with_registry`
/// is true, the container has a NIC, and its image comes from the lab's registry.
fn hold_lab(slug: &str, with_registry: bool) -> Result<()> {
    interrupt::listen()?;
    let lab = Lab::up(slug, 1)?;
    let mut devices = json!({ "root": { "type": "disk", "path": "/", "pool": lab::POOL } });
    let mut source = json!({ "type": "image", "alias": lab::VERSION_1 });
    let registry = with_registry.then(|| lab.registry()).transpose()?;
    if let Some(registry) = &registry {
        registry.push("held", "1", "v1", "held")?;
        source = json!({
            "type": "image", "mode": "pull", "protocol": "oci", "server": registry.server(), "alias": "held:1",
        });
        devices["eth0"] = json!({ "type": "nic", "network": lab::NETWORK });
    }
    let container = json!({
        "name": "held", "type": "container", "start": true, "source": source, "devices": devices,
    });
    lab.observer()
        .request_and_wait("POST", "/1.0/instances", Some(&container))?;
    hold(lab.directory())?;
    lab.down()
}

/// Starts a tunnel, and waits to be killed by a teardown scenario.
fn hold_tunnel(slug: &str) -> Result<()> {
    interrupt::listen()?;
    let tunnel = Tunnel::up(slug)?;
    hold(tunnel.directory())?;
    tunnel.down()
}

fn hold(directory: &Path) -> Result<()> {
    println!("{}", directory.display());
    let waited = std::io::stdin().read_line(&mut String::new());
    waited.context("waiting").map(drop)
}

fn scenarios(tier: Tier, options: &Options) -> Result<u8> {
    let selection = &options.selection;
    if options.describe {
        scenario::describe(&selection.choose(scenarios::all(), Tier::Soak)?);
        return Ok(0);
    }
    let chosen = selection.choose(scenarios::up_to(Tier::Soak), tier)?;
    interrupt::listen()?;
    let mut runner = Runner::new(Launcher::new()?)?;
    if let Some(threads) = options.test_threads {
        runner.at_a_time = threads.get();
    }
    runner.run(&chosen)?;
    runner.retry(None)?;
    Ok(runner.finish(options.strict))
}

fn lab_down(which: &[&str]) -> Result<()> {
    let all = Record::all();
    let records: Vec<&Record> = match which {
        // Other checkouts may have labs on this machine too.
        [] => match all.iter().filter(|one| one.is_ours()).collect::<Vec<_>>() {
            own if own.len() == 1 => own,
            own => {
                lab_list();
                let found = own.len();
                bail!(
                    "this checkout has {found} labs that `make lab-up` brought up. Name one: make lab-down LAB=ID"
                );
            }
        },
        ["--all"] => all.iter().collect(),
        ["--stale"] => all
            .iter()
            .filter(|record| !record.is_kept() && !record.runner_is_alive())
            .collect(),
        [id] => vec![
            all.iter()
                .find(|record| record.id == *id)
                .with_context(|| format!("no such lab: {id}"))?,
        ],
        _ => bail!("name one lab, or pass --all"),
    };
    for record in records {
        lab::down(record)?;
        println!("{} is down", record.id);
    }
    Ok(())
}

fn lab_list() -> u8 {
    for record in Record::all() {
        let runner = match &record.kept_by {
            _ if record.runner_is_alive() => "its runner runs".to_owned(),
            Some(checkout) => format!("brought up in {}", checkout.display()),
            None => "stale: its runner is gone".to_owned(),
        };
        let directory = record.directory.display();
        println!(
            "{}  {}, {runner}, {directory}",
            record.id,
            describe_lab(&record)
        );
    }
    0
}
