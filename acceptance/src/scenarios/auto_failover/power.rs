//! Cuts the power of each member in turn, and then reboots them all. The benchmark `failover` prints the same figures.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;

use super::checkpoint::Checkpoint;
use super::fleet::{self, ALL};
use super::site::Site;
use crate::lab::{Member, POOL};
use crate::scenario::Context;
use crate::scenarios::moves::database::now;

pub(super) fn run(context: &Context) -> Result<()> {
    eprintln!("{}", cuts_and_reboots(context)?);
    Ok(())
}

/// Returns the figures as lines of text.
pub(crate) fn cuts_and_reboots(context: &Context) -> Result<String> {
    Site::up(context, "auto-power", ALL)?.run(&fleet::whole(), |site| {
        // The agents restart once before their first lease, which can change the acting one.
        site.checkpoint()?;
        let leader = give_role_to_leader(site)?;
        let mut members = Vec::from_iter(site.lab.members());
        members.sort_by_key(|member| member.name() != leader);

        let (mut lines, mut times, mut longest_loss) = (Vec::new(), Vec::new(), Duration::ZERO);
        let mut checkpoint = site.checkpoint()?;
        for member in members {
            let cut = cut_power(site, member, &checkpoint)?;
            site.journal.note(&cut.text);
            lines.push(cut.text);
            times.push(cut.took);
            longest_loss = longest_loss.max(cut.lost);
            checkpoint = cut.after;
        }
        times.sort();
        let summary = format!(
            "after a power cut, everything answers in a median of {:.1?}; the single database loses at most {longest_loss:.1?} of writes",
            times[times.len() / 2]
        );
        site.journal.note(&summary);
        lines.push(summary);
        lines.push(reboot_all(site)?);
        Ok(lines.join("\n"))
    })
}

struct PowerCut {
    /// The time until HTTPS and the single database answered.
    took: Duration,
    /// The span of the writes that the single database has lost.
    lost: Duration,
    text: String,
    after: Checkpoint,
}

fn cut_power(site: &Site, member: &Member, before: &Checkpoint) -> Result<PowerCut> {
    let name = member.name();
    let own = Vec::from_iter(
        site.units
            .iter()
            .filter(|unit| before[unit].workload.location == name),
    );
    ensure!(!own.is_empty(), "{name} has nothing to fail over");
    let mut roles = Vec::from_iter(own.iter().map(|unit| unit.app));
    roles.extend((site.observer().database_leader()? == name).then_some("the database leader"));
    roles.extend((site.observer().acting_member()? == name).then_some("the acting agent"));
    // A checkpoint often ends just after a copy, which would flatter the loss.
    sleep(Duration::from_millis(fastrand::u64(..10_000)));

    let cut_at = now();
    site.cut_power(&[member])?;
    let outage = site.wait_for_answers(cut_at)?;
    site.journal.note("Everything answers again.");
    site.restore_power(&[member])?;

    let after = site.checkpoint()?;
    let lost = site.expect_failovers_only_from(name, before, &after)?;
    for unit in own {
        ensure!(
            after[unit].workload.location != name,
            "{} has returned to {name}",
            unit.app
        );
    }
    Ok(PowerCut {
        took: outage.https.max(outage.db),
        lost,
        text: format!(
            "power cut of {name} ({}): HTTPS answers after {:.1?}; the single database answers after {:.1?}, and has lost {lost:.1?} of writes",
            roles.join(", "),
            outage.https,
            outage.db
        ),
        after,
    })
}

/// Makes the agent on the database leader the acting one, by stopping the others for a moment. Returns that member.
fn give_role_to_leader(site: &Site) -> Result<String> {
    let (leader, observer) = (site.observer().database_leader()?, site.observer());
    if site.observer().acting_member()? == leader {
        return Ok(leader);
    }
    site.journal
        .note(&format!("Giving the role to the agent on {leader}."));
    let mut others = observer.workloads("agent")?;
    others.retain(|agent| agent.location != leader);
    others
        .iter()
        .try_for_each(|agent| observer.stop(&agent.name))?;
    site.eventually("the leader's agent acts", || {
        ensure!(
            site.observer().acting_member()? == leader,
            "another one has the role"
        );
        Ok(())
    })?;
    for agent in others {
        // The acting agent may start it first.
        site.eventually("the agent runs again", || {
            if observer.has_process(&agent.name) {
                return Ok(());
            }
            observer.change_state(&agent.name, &json!({ "action": "start" }))
        })?;
    }
    Ok(leader)
}

/// Checks that `reboot --all` loses no write. Returns a line with the longest pauses.
fn reboot_all(site: &Site) -> Result<String> {
    delete_rescue_volumes(site)?;
    let since = now();
    site.journal.note("`reboot --all` begins.");
    let reboot = |member: &Member| {
        site.cut_power(&[member])?;
        site.restore_power(&[member])
    };
    let (run, count) = site
        .lab
        .rebooting(reboot, || site.ctl("reboot --all --yes"))?;
    let run = run.succeeded()?;
    site.journal.save("reboot", &run.output);
    ensure!(count == 3, "{count} members have rebooted");

    let after = site.checkpoint()?;
    let mut pauses = Vec::new();
    for unit in site.databases() {
        site.expect_rows(unit, &after[&unit].workload.location, Duration::MAX)?;
        let pause = site.with_writes(unit, |writes| writes.longest_pause_after(since));
        pauses.push(format!("{pause:.1?} for {}", unit.app));
    }
    Ok(format!(
        "`reboot --all` takes {:.0?} and loses no confirmed write; the longest pause is {}",
        run.took,
        pauses.join(" and ")
    ))
}

/// Deletes the rescue volumes, as a person would after a failover.
fn delete_rescue_volumes(site: &Site) -> Result<()> {
    let (observer, path) = (
        site.observer(),
        format!("/1.0/storage-pools/{POOL}/volumes/custom"),
    );
    for volume in observer.list(&format!("{path}?recursion=1"))? {
        let [name, member] =
            ["name", "location"].map(|key| volume[key].as_str().unwrap_or_default());
        if name.starts_with("homelab.rescue.") && !name.contains('/') {
            observer.remove(&format!("{path}/{name}?target={member}"))?;
        }
    }
    Ok(())
}
