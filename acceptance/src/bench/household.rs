//! Measures a whole household: at rest, in a boot of the site, when its fullest member dies and returns, and in a
//! rolling reboot.

mod plain;
mod settings;

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::{median, ratio};
use crate::lab::{Member, Ntfy};
use crate::scenario::Context;
use crate::scenarios::large_household::fleet::{self, Unit};
use crate::scenarios::large_household::site::{POLL, Site};
use crate::scenarios::moves::database::now;
use crate::scenarios::operation::notifications::{notifying_agent, titles};
use settings::{Part, Settings};

/// The limit of each wait. A slow result is still a result.
const TIMEOUT: Duration = Duration::from_secs(1800);

const MINUTE: Duration = Duration::from_secs(60);

/// What a boot may take beside the starts: Incus, its quorum and the agents.
const BOOT_ALLOWANCE: Duration = Duration::from_secs(30);

pub(super) fn run(context: &Context) -> Result<()> {
    let settings = Settings::read(|name| std::env::var(name).ok())?;
    let units = fleet::mixed(settings.units, settings.copy_minutes);
    let containers = units.iter().flat_map(Unit::apps).count();
    println!(
        "household      {} units in {containers} containers",
        settings.units
    );
    let site = Site::up(context, "bench-household", units, TIMEOUT)?;
    let ntfy = site.lab.ntfy()?;
    let agent = notifying_agent(&site.lab, "  status_page = {}\n")?;
    let (mut rests, mut boots) = (Vec::new(), Vec::new());
    site.run(&agent, || {
        for part in &settings.parts {
            match part {
                Part::Rest => rests.push(rest(&site, &ntfy, settings.rest)?),
                Part::Boot => boots.push(boot(&site)?),
                Part::Failover => fail_over(&site)?,
                Part::Reboot => reboot(&site)?,
            }
            site.wait_until_armed()?;
        }
        Ok(())
    })?;
    println!(
        "memory         the agents' highest peak is {} MiB (aim: 96)",
        site.agent_peak()
    );

    // The baselines end the agents' work, so they come last.
    let workloads = plain::take_over(&site)?;
    if !rests.is_empty() {
        let peer = plain::copy(&site, &workloads)?;
        for ours in rests {
            println!(
                "rest           Incus uses {:.2} times the {peer:.1?} of a plain snapshot and refresh of each volume (aim: 2)",
                ratio(ours, peer)
            );
        }
    }
    if !boots.is_empty() {
        let peer = plain::start(&site, &workloads)?;
        for ours in boots {
            println!(
                "boot           the last unit needs {:.2} times the {peer:.1?} of plain starts, or {BOOT_ALLOWANCE:?} and {:.2} times (aim: 1.5)",
                ratio(ours, peer),
                ratio(ours.saturating_sub(BOOT_ALLOWANCE), peer)
            );
        }
    }
    Ok(())
}

/// Returns the processor time that Incus uses in a minute.
fn rest(site: &Site, ntfy: &Ntfy, length: Duration) -> Result<Duration> {
    let observer = site.lab.observer();
    // The part before may have held up the copies.
    let settling_since = now();
    site.eventually("each unit has a new copy", POLL, || {
        let mut copies = site.copied_at(&observer)?.into_values();
        ensure!(copies.all(|at| at > settling_since), "a copy is older");
        Ok(())
    })?;
    let daemons = plain::Daemons::of(&site.lab)?;
    let earlier = titles(ntfy)?.len();
    site.journal.note("The rest begins.");
    let (began_at, since, before) = (now(), Instant::now(), daemons.processor_time()?);
    let mut oldest = Duration::ZERO;
    while since.elapsed() < length {
        sleep(POLL);
        let asked_at = now();
        for copied_at in site.copied_at(&observer)?.into_values() {
            oldest = oldest.max(asked_at.saturating_sub(copied_at));
        }
    }
    let share = ratio(daemons.processor_time()? - before, since.elapsed());
    let used = MINUTE.mul_f64(share);
    println!(
        "rest           in {length:?}, Incus uses {used:.1?} of processor time a minute, or {:.0} % of a core",
        share * 100.0
    );
    println!(
        "rest           the oldest copy is {oldest:.0?} old; {} writes are missed",
        missed(site, &Vec::from_iter(&site.units), began_at)
    );
    let titles = titles(ntfy)?;
    let (earlier, during) = titles.split_at(earlier);
    println!(
        "rest           {} notifications (aim: 0): {during:?}; before the rest: {earlier:?}",
        during.len()
    );
    Ok(used)
}

/// Returns the time until the last unit answers.
fn boot(site: &Site) -> Result<Duration> {
    let observer = site.lab.observer();
    let before = site.members(&observer)?;
    let answers = site.boot()?;
    println!("boot           {}", describe(&answers));
    let after = site.members(&observer)?;
    let has_moved = |unit: &&Unit| after[&unit.name] != before[&unit.name];
    let moved = site.units.iter().filter(has_moved).count();
    let lost = lost(site)?;
    println!("boot           {moved} units have moved, and {lost} writes are lost (aim: 0)");
    answers.last().copied().context("the household is empty")
}

fn fail_over(site: &Site) -> Result<()> {
    let members = site.members(&site.lab.observer())?;
    let load = |member: &&Member| {
        members
            .values()
            .filter(|name| *name == member.name())
            .count()
    };
    let observer = site.lab.observer();
    let (leader, acting) = (observer.database_leader()?, observer.acting_member()?);
    let roles = |member: &Member| {
        let all = [(&acting, "the acting agent"), (&leader, "the leader")].into_iter();
        Vec::from_iter(all.filter(|one| one.0 == member.name()).map(|one| one.1))
    };
    let mut by_load = Vec::from_iter(site.lab.members());
    by_load.sort_by_key(|member| (load(member), roles(member).len()));
    let (observer, fullest) = (by_load[0].observer(), by_load[by_load.len() - 1]);
    let (hit, others): (Vec<&Unit>, Vec<&Unit>) = site
        .units
        .iter()
        .partition(|unit| members[&unit.name] == fullest.name());

    let copied_at = site.eventually("each copy has writes", POLL, || copies_with_writes(site))?;
    site.journal
        .note(&format!("Cutting the power of {}.", fullest.name()));
    let cut_at = now();
    site.lab.cut_power(&[fullest])?;
    let answers = site.wait_for_answers(&hit, now())?;
    site.journal.note("Each unit answers.");
    println!(
        "failover       {} had {} units in {} containers, and the roles {:?}: {} (aim: 60s)",
        fullest.name(),
        hit.len(),
        load(&fullest),
        roles(fullest),
        describe(&Vec::from_iter(answers.iter().map(|at| *at - cut_at)))
    );
    let (mut older, mut newer) = (0, 0);
    for unit in &hit {
        let lost = site.take_lost_writes(&observer, unit)?;
        let copied_at = Some(copied_at[&unit.name]);
        let count = lost
            .iter()
            .filter(|write| write.confirmed_at < copied_at)
            .count();
        (older, newer) = (older + count, newer + lost.len() - count);
    }
    println!(
        "failover       {older} writes from before the copies are lost (aim: 0), and {newer} later ones"
    );
    println!(
        "failover       the other {} units have missed {} writes (aim: 0)",
        others.len(),
        missed(site, &others, cut_at)
    );

    site.journal
        .note(&format!("Restoring the power of {}.", fullest.name()));
    let returned_at = now();
    site.lab.restore_power(&[fullest])?;
    site.wait_until_armed()?;
    println!(
        "return         all units are armed after {:.0?} (aim: 180s); {} writes are missed",
        now() - returned_at,
        missed(site, &Vec::from_iter(&site.units), returned_at)
    );
    let line = format!("delete-rescue --outage {} --yes", fullest.name());
    site.ctl(&observer, &line)?.succeeded()?;
    move_home(site)
}

fn reboot(site: &Site) -> Result<()> {
    let (lab, since) = (&site.lab, now());
    let power_cycle = |member: &Member| {
        site.journal.note(&format!("{} reboots.", member.name()));
        lab.cut_power(&[member])?;
        lab.restore_power(&[member])
    };
    let command = || site.ctl(&lab.observer(), "reboot --all --yes");
    let (run, count) = lab.rebooting(power_cycle, command)?;
    site.journal.save("reboot", &run.output);
    let took = run.succeeded()?.took;
    println!(
        "reboot         {count} members reboot in {took:.0?}; {}",
        harm(site, since)?
    );
    move_home(site)
}

fn move_home(site: &Site) -> Result<()> {
    let since = now();
    site.journal.note("The units move home.");
    let run = site.ctl(&site.lab.observer(), "move --home --yes")?;
    let took = run.succeeded()?.took;
    println!(
        "home           `move --home` takes {took:.0?}; {}",
        harm(site, since)?
    );
    Ok(())
}

/// Describes what a planned operation has done to the writes.
fn harm(site: &Site, since: Duration) -> Result<String> {
    let each = site.units.iter().map(|unit| missed(site, &[unit], since));
    Ok(format!(
        "a unit misses at most {} writes, and {} are lost (aim: 0)",
        each.max().unwrap_or_default(),
        lost(site)?
    ))
}

/// Counts the writes that all units have lost since the last count.
fn lost(site: &Site) -> Result<usize> {
    let observer = site.lab.observer();
    let count = |unit| Ok(site.take_lost_writes(&observer, unit)?.len());
    site.units.iter().map(count).sum()
}

/// Returns the time of each unit's copy. Fails while a copy is too old to have a write that a failover could lose.
fn copies_with_writes(site: &Site) -> Result<BTreeMap<String, Duration>> {
    let copied_at = site.copied_at(&site.lab.observer())?;
    for unit in &site.units {
        let first = site.writes(unit).first_answer_after(Duration::ZERO);
        ensure!(
            first.is_some_and(|first| first < copied_at[&unit.name]),
            "the copy of {} has no write",
            unit.name
        );
    }
    Ok(copied_at)
}

fn missed(site: &Site, units: &[&Unit], since: Duration) -> usize {
    units
        .iter()
        .map(|unit| site.writes(unit).missed_after(since))
        .sum()
}

/// Describes the times until the units answer, which are in ascending order.
fn describe(answers: &[Duration]) -> String {
    let (Some(first), Some(last)) = (answers.first(), answers.last()) else {
        return "no unit has answered".to_owned();
    };
    format!(
        "the first unit answers after {first:.0?}, the median after {:.0?}, and the last after {last:.0?}",
        median(answers.to_vec())
    )
}
