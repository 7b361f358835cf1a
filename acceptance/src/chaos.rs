//! `make soak ARGS=chaos`: overlapping operations and faults on three real members, while clients write numbered values.
//!
//! `CHAOS_SEED` draws the events for `CHAOS_MINUTES`, or `CHAOS_EVENTS` names the saved events of an earlier run. The same
//! events can end differently, because the members run in real time. The crate `judge` decides whether a run holds.
//! `CHAOS_DB=service` gives PostgreSQL a service address in place of its card on the LAN.
#![allow(clippy::print_stdout, reason = "the results go to stdout")]

mod advice;
mod clients;
mod command;
mod draw;
mod event;
mod faults;
mod fleet;
mod journal;
mod losses;
mod operations;
mod site;
mod stores;
mod witness;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use crate::scenario::Context;
use crate::scenarios::moves::database::now;
use crate::tofu::{Build, Programs};
use crate::{interrupt, lab};
use advice::Rescues;
use event::Timed;
use fleet::VOLUMES;
use journal::Journal;
use site::Site;

const SECOND: Duration = Duration::from_secs(1);

pub fn run() -> Result<()> {
    interrupt::listen()?;
    lab::check_machine()?;
    command::libfaketime()?;
    let (name, events) = if let Some(file) = setting("CHAOS_EVENTS") {
        ("replay".to_owned(), journal::read_events(file.as_ref())?)
    } else {
        let (seed, minutes) = (
            number("CHAOS_SEED", now().as_secs())?,
            number("CHAOS_MINUTES", 30)?,
        );
        println!("CHAOS_SEED={seed} CHAOS_MINUTES={minutes}");
        (format!("seed-{seed}"), draw::events(seed, minutes * 60))
    };
    ensure!(!events.is_empty(), "the run has no events");
    let journal = Journal::create(&name, &events)?;
    let saved = journal.folder.join(journal::EVENTS);
    println!(
        "The journal and the logs are in {}.",
        journal.folder.display()
    );
    let context = Context::new(Programs::find(Build::Debug)?);
    let site = Site::up(&context, journal)?;
    let played = play(&site, &events);
    site.save_logs()?;
    site.report(played);
    let failures = lock(&site.failures).join("\n");
    ensure!(
        failures.is_empty(),
        "chaos: FAILED: {failures}\nTo play its events again, run `CHAOS_EVENTS={} make soak ARGS=chaos`.",
        saved.display()
    );
    println!(
        "chaos: passed, with {} events and {} confirmed values",
        events.len(),
        lock(&site.witness).confirmed_count
    );
    Ok(())
}

fn play(site: &Site, events: &[Timed]) -> Result<()> {
    site.deploy()?;
    let is_over = AtomicBool::new(false);
    let repeat = &|pause: Duration, work: &dyn Fn() -> Result<()>| {
        while !is_over.load(Ordering::Relaxed) {
            site.report(work());
            sleep(pause);
        }
    };
    let settled = thread::scope(|scope| {
        for volume in VOLUMES {
            scope.spawn(move || repeat(SECOND, &|| site.write(volume).map(drop)));
        }
        for member in 0..site.machines.len() {
            scope.spawn(move || repeat(SECOND, &|| site.reboot_if_asked(member)));
        }
        scope.spawn(|| repeat(2 * SECOND, &|| site.check_workloads()));
        scope.spawn(|| repeat(10 * SECOND, &|| site.save_agent_logs()));
        let operator = scope.spawn(|| {
            begin_on_time(site, events);
            site.journal.note("The faults have ended.");
            site.settle(Rescues::Keep)
        });
        let settled = operator.join();
        is_over.store(true, Ordering::Relaxed);
        settled.ok().context("an event has panicked")?
    });
    site.report(site.check_stores());
    settled?;
    site.settle(Rescues::Delete)?;
    site.check_answers()
}

/// Begins each event at its time, and waits until all have ended.
fn begin_on_time(site: &Site, events: &[Timed]) {
    let since = Instant::now();
    thread::scope(|scope| {
        for &Timed { second, event } in events {
            sleep(Duration::from_secs(second).saturating_sub(since.elapsed()));
            site.journal.note(&format!("Event at {second}: {event:?}"));
            scope.spawn(move || {
                site.report(site.perform(event).with_context(|| format!("{event:?}")))
            });
        }
    });
}

fn setting(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|text| !text.is_empty())
}

fn number(name: &str, default: u64) -> Result<u64> {
    setting(name).map_or(Ok(default), |text| {
        text.parse()
            .with_context(|| format!("{name} needs a number"))
    })
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
