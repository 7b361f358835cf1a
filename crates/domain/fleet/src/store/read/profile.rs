//! Parses the record in one profile. If the record is unreadable, notes which operations it blocks.

use core::borrow::Borrow;

use crate::store::Fleet;
use crate::store::record::{self, IfUnreadable, Keys, Owned, Record};
use crate::store::unreadable::{Blocked, Unreadable};
use crate::unit::Unit;

/// One profile, and the list to which it is added if it is unreadable.
pub(super) struct Profile<'a> {
    pub(super) project: &'a str,
    pub(super) name: &'a str,
    /// The name without `.r<N>`.
    pub(super) stem: &'a str,
    pub(super) keys: &'a Keys,
    pub(super) unreadable: &'a mut Vec<Unreadable>,
}

impl Profile<'_> {
    pub(super) fn read<R: Record>(&mut self, fleet: &Fleet) -> Option<(Owned<R>, R)> {
        let subject = R::subject_of(self.stem)?;
        let record = record::decode(self.keys)
            .map_err(|reason| self.fail::<R>(subject.borrow(), fleet, reason));
        Some((subject, record.ok()?))
    }

    pub(super) fn value<R: Record>(&mut self, fleet: &Fleet) -> Option<R> {
        self.read(fleet).map(|(_, record)| record)
    }

    /// Reads a numbered record of a unit. A later release may have other kinds of units.
    pub(super) fn of_unit<R: Record<Subject = Unit>>(
        &mut self,
        fleet: &Fleet,
        number: u64,
    ) -> Option<(Unit, (u64, R))> {
        if R::subject_of(self.stem).is_none() {
            self.block(
                Blocked::Reboots,
                "it is about neither an app nor a stack".to_owned(),
            );
        }
        self.read(fleet)
            .map(|(unit, record)| (unit, (number, record)))
    }

    pub(super) fn fail<R: Record>(&mut self, subject: &R::Subject, fleet: &Fleet, reason: String) {
        let blocks = match R::IF_UNREADABLE {
            IfUnreadable::BlockUnit => {
                R::unit(subject, self.keys, fleet).map_or(Blocked::Fleet, Blocked::Unit)
            }
            IfUnreadable::BlockFleet => Blocked::Fleet,
            IfUnreadable::BlockReboots => Blocked::Reboots,
            IfUnreadable::Report => Blocked::Nothing,
            IfUnreadable::Ignore => return,
        };
        self.block(blocks, reason);
    }

    pub(super) fn block(&mut self, blocks: Blocked, reason: String) {
        self.unreadable.push(Unreadable {
            project: self.project.to_owned(),
            profile: self.name.to_owned(),
            blocks,
            reason,
        });
    }
}
