//! Measures a whole household: at rest, in a boot of the site, and when its fullest member dies and returns.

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
    let containers = fleet::mixed(settings.units)
        .iter()
        .flat_map(Unit::apps)
        .count();
    println!(
        "household      {} units in {containers} containers",
        settings.units
    );
    // The baselines end the agents' work, and a failover changes the members. So each half has a new household.
    if settings.has(Part::Rest) || settings.has(Part::Boot) {
        rest_and_boot(context, &settings)?;
    }
    if settings.has(Part::Failover) {
        with_site(context, "bench-dead", &settings, |site, _| fail_over(site))?;
    }
    Ok(())
}

/// Plays `story` in a new household. Returns the site when its clients have stopped.
fn with_site<T>(
    context: &Context,
    name: &str,
    settings: &Settings,
    story: impl FnOnce(&Site, &Ntfy) -> Result<T>,
) -> Result<(Site, T)> {
    let site = Site::up(context, name, fleet::mixed(settings.units), TIMEOUT)?;
    let ntfy = site.lab.ntfy()?;
    let agent = notifying_agent(&site.lab, "  status_page = {}\n")?;
    let result = site.run(&agent, || story(&site, &ntfy))?;
    println!(
        "memory         the agents' highest peak is {} MiB (aim: 96)",
        site.agent_peak()
    );
    Ok((site, result))
}

fn rest_and_boot(context: &Context, settings: &Settings) -> Result<()> {
    let (site, (at_rest, last_answer)) =
        with_site(context, "bench-boot", settings, |site, ntfy| {
            let at_rest = settings
                .has(Part::Rest)
                .then(|| rest(site, ntfy, settings.rest));
            let at_rest = at_rest.transpose()?;
            Ok((
                at_rest,
                settings.has(Part::Boot).then(|| boot(site)).transpose()?,
            ))
        })?;
    let workloads = plain::take_over(&site)?;
    if let Some(ours) = at_rest {
        let peer = plain::copy(&site, &workloads)?;
        println!(
            "rest           Incus uses {:.2} times the {peer:.1?} of a plain snapshot and refresh of each volume (aim: 2)",
            ratio(ours, peer)
        );
    }
    if let Some(ours) = last_answer {
        let peer = plain::start(&site, &workloads)?;
        println!(
            "boot           the last unit needs {:.2} times the {peer:.1?} of plain starts, or {BOOT_ALLOWANCE:?} and {:.2} times (aim: 1.5)",
            ratio(ours, peer),
            ratio(ours.saturating_sub(BOOT_ALLOWANCE), peer)
        );
    }
    Ok(())
}

/// Returns the processor time that Incus uses in a minute.
fn rest(site: &Site, ntfy: &Ntfy, length: Duration) -> Result<Duration> {
    let observer = site.lab.observer();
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
    let (mut moved, mut lost) = (0, 0);
    for unit in &site.units {
        moved += usize::from(after[&unit.name] != before[&unit.name]);
        lost += site.lost_writes(&observer, unit)?.len();
    }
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
    let mut by_load = Vec::from_iter(site.lab.members());
    by_load.sort_by_key(load);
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
        "failover       {} had {} units in {} containers: {} (aim: 60s)",
        fullest.name(),
        hit.len(),
        load(&fullest),
        describe(&Vec::from_iter(answers.iter().map(|at| *at - cut_at)))
    );
    let (mut older, mut newer) = (0, 0);
    for unit in &hit {
        let lost = site.lost_writes(&observer, unit)?;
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
    site.wait_until_armed(&observer)?;
    println!(
        "return         all units are armed after {:.0?} (aim: 180s); {} writes are missed",
        now() - returned_at,
        missed(site, &Vec::from_iter(&site.units), returned_at)
    );
    Ok(())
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
