//! Performs one event. An error means that the run has failed, and a command that the product refuses is no error.

use std::sync::atomic::Ordering;
use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;

use super::event::{Change, Event, Mishap};
use super::lock;
use super::site::Site;
use crate::lab::Kind;

impl Site {
    pub(super) fn perform(&self, event: Event) -> Result<()> {
        match event {
            Event::Apply(change, mishap) => self.apply_change(change, mishap),
            Event::Move(unit, to, mishap) => {
                let to = self.member(self.index_of(to)).name();
                self.ctl(&format!("move {} {to} --yes", unit.argument()), mishap)
                    .map(drop)
            }
            Event::Abort(unit) => self.abort(unit).map(drop),
            Event::Restore(unit, kind, mishap) => {
                self.restore(unit, self.newest(unit, kind)?, mishap)
            }
            Event::Backup(mishap) => self.ctl("backup db", mishap).map(drop),
            Event::PushImage { is_broken } => self.push_image(is_broken),
            Event::RebootAll(mishap) => self.ctl("reboot --all --yes", mishap).map(drop),
            Event::Hold { unit, seconds } => {
                self.ctl(&format!("hold {}", unit.argument()), None)?;
                sleep(Duration::from_secs(seconds));
                self.ctl(&format!("unhold {}", unit.argument()), None)
                    .map(drop)
            }
            Event::Fault {
                fault,
                place,
                seconds,
            } => self.suffer(fault, place, Duration::from_secs(seconds)),
            Event::FollowStatus => self.follow_status_once(),
        }
    }

    fn apply_change(&self, change: Change, mishap: Option<Mishap>) -> Result<()> {
        let mut configuration = lock(&self.configuration);
        match change {
            Change::Web => configuration.web_revision += 1,
            Change::Environment(unit) => configuration.revisions[unit as usize] += 1,
            Change::Member(unit, to) => {
                configuration.members[unit as usize] =
                    self.member(self.index_of(to)).name().to_owned()
            }
        }
        self.apply(&configuration, mishap).map(drop)
    }

    pub(super) fn push_image(&self, is_broken: bool) -> Result<()> {
        let kind = if is_broken { Kind::Broken } else { Kind::App };
        let version = format!("v{}", self.image_count.fetch_add(1, Ordering::Relaxed));
        self.registry
            .push_as("app", "stable", kind, &version)
            .map(drop)
    }
}
