//! Makes the faults of a story happen, and ends them.

mod outsiders;
pub(crate) mod tally;

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use domain_fleet::moves::Phase;
use judge::Place;
use serde_json::Value;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::process::Process;
use crate::seconds;
use crate::story::{App, Fault, Member};
use crate::truth::store;
use crate::world::World;

/// The time in which a member doesn't answer.
#[derive(Clone)]
pub(crate) struct Outage {
    pub(crate) cause: Cause,
    pub(crate) end: CancellationToken,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Power,
    Cable,
    Reboot,
    /// The member is about to be removed.
    Death,
}

impl World {
    /// Returns when the fault has ended. A fault of a process hits `victim`.
    pub(crate) async fn inject(self: Rc<Self>, fault: Fault, victim: Option<Arc<Process>>) {
        tally::draw();
        match fault {
            Fault::Kill | Fault::CtrlC | Fault::Pause(_) if victim.is_none() => {
                tally::skip("a fault of a process", "no process is running");
            }
            Fault::Kill => victim.iter().for_each(|process| process.end.cancel()),
            Fault::CtrlC => victim.iter().for_each(|process| process.ctrl_c.cancel()),
            Fault::Pause(time) => victim
                .iter()
                .for_each(|process| process.pause(seconds(time))),
            Fault::Resume => self.resume_all(),
            // The trap of the cue has done these.
            Fault::LoseResponse => {}
            Fault::DelayRequest(time) => sleep(seconds(time)).await,
            Fault::PowerCut(member, time) => {
                self.interrupt(&self.member(member), Cause::Power, time)
                    .await
            }
            Fault::PullCable(member, time) => {
                self.interrupt(&self.member(member), Cause::Cable, time)
                    .await
            }
            Fault::Remove(member, time) => {
                self.interrupt(&self.member(member), Cause::Death, time)
                    .await
            }
            Fault::Replace => self.replace_members(),
            Fault::FillPool(member, time) => {
                let member = self.member(member);
                self.control.fill_pool(&member);
                self.last_for(time).await;
                self.control.free_pool(&member);
            }
            Fault::RepositoryDown(time) => {
                self.control.set_repository_reachable(false);
                self.last_for(time).await;
                self.control.set_repository_reachable(true);
            }
            Fault::StaleLock => self.control.leave_stale_lock(),
            Fault::ForeignBackups => self.add_foreign_backups(),
            Fault::OperatorClock { ahead } => self.traffic.clocks().set(None, ahead * 1000),
            Fault::MemberClock { of, ahead } => {
                let member = self.member(of);
                self.had_wrong_clock.set(true);
                self.traffic.clocks().set(Some(member), ahead * 1000);
            }
            Fault::Protect(app) => self.set_protection(app, true).await,
            Fault::DeleteClone => self.delete_last("homelab.clone.").await,
            Fault::DeleteCache => self.delete_last("homelab.cache.").await,
            Fault::DeleteCopy => self.delete_copy().await,
            Fault::DeleteSnapshots => self.delete_snapshots().await,
            Fault::NewerRecord(app, time) => self.write_newer_record(app, time).await,
        }
    }

    async fn last_for(&self, time: u64) {
        let _ = timeout(seconds(time), self.calm.cancelled()).await;
    }

    pub(crate) fn resume_all(&self) {
        for process in self.processes.borrow().iter() {
            process.pause(Duration::ZERO);
        }
    }

    /// Takes a member away for `time` seconds, unless it is away already.
    pub(crate) async fn interrupt(&self, member: &str, cause: Cause, time: u64) {
        if !self.control.answers(member) {
            return tally::skip("an outage", "the member is away already");
        }
        tracing::info!("{member} goes away");
        let end = CancellationToken::new();
        self.outages.borrow_mut().insert(
            member.to_owned(),
            Outage {
                cause,
                end: end.clone(),
            },
        );
        self.visit_apps();
        match cause {
            Cause::Cable => self.control.cut_off(member),
            Cause::Reboot => self.control.shut_down(member),
            Cause::Power | Cause::Death => self.control.power_off(member),
        }
        let _ = timeout(seconds(time), end.cancelled()).await;
        if cause == Cause::Death {
            self.remove(member).await;
        }
        tracing::info!("the outage of {member} ends");
        self.control.bring_back(member);
        self.outages.borrow_mut().remove(member);
        self.visit_apps();
        // A failover that has read the member as offline may still store its record.
        sleep(seconds(5)).await;
        end.cancel();
    }

    /// Removes a dead member by force, if the two others answer, and they or a backup have the data of each app.
    async fn remove(&self, member: &str) {
        // This waits for an election, so that nothing happens between the checks and the removal.
        self.control.ask("GET /1.0/cluster", &Value::Null).await;
        let answering = self
            .control
            .members()
            .into_iter()
            .filter(|name| self.control.answers(name));
        let skip = |reason| tally::skip("the removal of a member", reason);
        if answering.count() < 2 {
            return skip("the others have no quorum");
        }
        // A delete that has waited for the election may be about to remove the other copy of the data.
        if self.pending_deletes.get() > 0 {
            return skip("a delete is on its way");
        }
        if (App::WITH_DATA.iter()).any(|app| self.has_only_disk(member, *app)) {
            return skip("only it has an app's data");
        }
        tracing::info!("{member} is removed");
        // The loss of this disk must not excuse an earlier one.
        self.require(self.check_stores());
        let volumes = self.volumes();
        let (mut stores, mut rescued) = (self.stores(&volumes), self.rescued_copies(&volumes));
        // The collector must keep a retired volume that has the last of a value.
        rescued.extend(volumes.iter().filter_map(store));
        // The next rounds replace the standby's older copies, so these can't save a value.
        stores.retain(|store| {
            let newest = self
                .newest_copy()
                .and_then(|point| self.content(&point, &store.app, &volumes));
            !matches!(&store.place, Place::Copy { member: holder } if holder != member)
                || rescued.contains(store)
                || newest.as_ref() == Some(&store.values)
        });
        let lost = self
            .points()
            .into_iter()
            .flatten()
            .filter(|point| point.member == member);
        self.checks.borrow_mut().judge.destroy_disk(member, &stores);
        self.checks
            .borrow_mut()
            .copies
            .destroy(lost.map(|point| point.id));
        self.control
            .ask(
                &format!("DELETE /1.0/cluster/members/{member}?force=1"),
                &Value::Null,
            )
            .await;
    }

    fn has_only_disk(&self, member: &str, app: App) -> bool {
        let (names, volumes) = (self.setup.volumes(app), self.volumes());
        let elsewhere = || volumes.iter().filter(|volume| volume.member != member);
        let is_committed = self.moving(app).is_some_and(|record| {
            matches!(record.phase, Phase::Committed | Phase::Starting)
                && record.copy.from != record.copy.to
                // The other member of the move may have lost its disk already.
                && elsewhere().any(|volume| {
                    let origin = volume.config.get("user.homelab-ops.origin");
                    names.contains(&volume.name) || origin.is_some_and(|name| names.contains(name))
                })
        });
        let is_live_elsewhere = names
            .iter()
            .all(|name| elsewhere().any(|volume| volume.name == *name))
            && self.member(Member::Source(app)) != member;
        let has_copy = app == App::Db
            && self.newest_copy().is_some_and(|point| {
                point.member != member && self.content(&point, &names[0], &volumes).is_some()
            });
        // A command that has read nothing yet can't tell this loss from one that its plan has announced.
        let has_backup = app == App::Db && self.commands().is_empty();
        !(is_committed || is_live_elsewhere || has_copy || has_backup)
    }

    pub(crate) fn replace_members(&self) {
        for name in ["m1", "m2", "m3"] {
            if !self.control.members().iter().any(|member| member == name) {
                self.control.add_member(name);
            }
        }
    }
}
