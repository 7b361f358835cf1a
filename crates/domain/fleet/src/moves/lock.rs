//! Builds the revisions that lock and unlock an entry, the stored desired state of an app or stack, during a move.
//!
//! For some seconds of a move, no volume has the name that the app mounts, and a rollout would create an empty one. So
//! the move publishes a revision with the executor `move`. That revision stops running rollouts, and applies and agents
//! don't change the entry while it is locked.

use std::collections::BTreeSet;

use domain_spec::app::AppSpec;
use domain_spec::stack::StackSpec;

use super::{MoveRecord, Phase};
use crate::observation::Member;
use crate::operation::{self, Kind, Target};
use crate::site::Site;
use crate::store::entry::relocation::Relocations;
use crate::store::entry::{Entry, Executor, ResumeInfo};
use crate::store::history::Author;
use crate::store::{AppRecord, Fleet, Progress};
use crate::unit::Unit;
use crate::volume_copy::VolumeCopy;

impl<D: Clone> Entry<D> {
    pub fn is_locked(&self) -> bool {
        self.executor == Executor::Move
    }

    #[must_use]
    pub fn locked(&self) -> Self {
        Self {
            revision: self.revision + 1,
            executor: Executor::Move,
            ..self.clone()
        }
    }
}

impl Entry<AppSpec> {
    /// Like [`Entry::locked`], but also sets `last_good` of an idle entry to the current spec. The stored value
    /// predates the entry's last change.
    #[must_use]
    pub fn locked_app(&self) -> Self {
        let mut next = self.locked();
        if let Some(info) = next.resume_info.as_mut().filter(|_| self.is_idle()) {
            info.last_good.clone_from(&self.spec);
        }
        next
    }

    /// Returns the next revision, for an app whose data is on `member`. The process `run` rolls it out.
    #[must_use]
    pub fn settled_on(&self, member: &str, run: Option<String>) -> Self {
        let mut next = self.relocating(member, run, Relocations::new());
        if let Some(info) = &mut next.resume_info {
            info.last_good.clone_from(&next.spec);
        }
        next
    }

    /// Returns the next revision, whose rollout brings workloads to `member`.
    #[must_use]
    pub fn relocating(&self, member: &str, run: Option<String>, relocations: Relocations) -> Self {
        let info = self.resume_info.as_deref().cloned();
        Self {
            revision: self.revision + 1,
            executor: Executor::Provider,
            spec: self.spec.clone().map(|spec| {
                if member.is_empty() {
                    spec
                } else {
                    spec.moved_to(member)
                }
            }),
            resume_info: info.map(|info| {
                Box::new(ResumeInfo {
                    run,
                    relocations,
                    last_good: self.spec.clone(),
                    ..info
                })
            }),
            ..self.clone()
        }
    }
}

impl Fleet {
    pub(crate) fn find_locked(&self) -> BTreeSet<Unit> {
        let apps = self
            .apps
            .values()
            .filter(|record| record.is_locked())
            .filter_map(AppRecord::spec)
            .map(Unit::of);
        let stacks = self.stacks.iter().filter(|(_, entry)| entry.is_locked());
        apps.chain(stacks.map(|(name, _)| Unit::Stack(name.clone())))
            .collect()
    }

    /// Whether the unit has an orphaned lock, which no move will remove. A paused process can write one after its move
    /// has ended.
    pub fn has_stray_lock(&self, unit: &Unit) -> bool {
        self.locked.contains(unit)
            && self
                .moves
                .get(unit)
                .is_none_or(|(_, record)| record.phase == Phase::CleaningUp)
    }
}

/// Who rolls the apps out after a move has unlocked them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Starter {
    Move,
    /// The agent does. If the move waited for the apps' member, it would block the next failover, restore or apply.
    Agent,
}

impl MoveRecord {
    /// Returns the unit's unfinished move, taken over by the process `run`. Fails if another operation blocks it.
    pub fn resume(
        unit: &Unit,
        site: &Site,
        author: &Author,
        run: Option<String>,
    ) -> Result<Option<Self>, String> {
        operation::check(&site.fleet, Kind::Resume, &[Target::Unit(unit)], site.now)?;
        let current = site.fleet.moves.get(unit).map(|(_, record)| record.clone());
        // A stranded move (one whose live volume is gone) keeps its record, because an abort needs it to find the old
        // volumes.
        let is_stranded = current
            .as_ref()
            .is_some_and(|record| record.check_not_stranded(site).is_err());
        let mut record = if site.fleet.has_stray_lock(unit) && !is_stranded {
            Some(Self::unlocking(unit, site, author)?)
        } else {
            current
        };
        if let Some(record) = &mut record {
            record.take_over(run);
        }
        Ok(record)
    }

    /// Returns a move that only removes an orphaned lock. Fails if the unit's data is incomplete: the apps must then
    /// stay locked.
    fn unlocking(unit: &Unit, site: &Site, author: &Author) -> Result<Self, String> {
        let name = unit.argument();
        site.check_complete(unit).map_err(|reason| format!("{unit} stays locked, because {reason}. `homelabctl restore {name}` brings data back"))?;
        let home = site.home(unit);
        let copy = VolumeCopy {
            id: author.at.0.to_string(),
            owner: unit.key(),
            from: home.clone(),
            to: home,
            volumes: Vec::new(),
            rounds: 0,
        };
        Ok(Self {
            phase: Phase::RollingBack,
            error: Some("an earlier move has left its lock".to_owned()),
            ..Self::new(unit, &site.facts.project, copy, author, None)
        })
    }

    /// Fails if the member that had the apps' data was removed from the cluster, so that they can never start there.
    pub fn check_home(&self, members: &[Member]) -> Result<(), String> {
        let home = self.home();
        if home.is_empty() || members.is_empty() || members.iter().any(|one| one.name == home) {
            return Ok(());
        }
        Err(format!("member {home} was removed"))
    }

    pub fn starter(&self, site: &Site) -> Starter {
        if self.abandons() && self.phase == Phase::RollingBack
            || self.check_home(&site.members).is_err()
        {
            Starter::Agent
        } else {
            Starter::Move
        }
    }

    /// Returns the revision that unlocks an app.
    pub fn unlocked(&self, app: &str, locked: &Entry, starter: Starter) -> Entry {
        let entry = match &self.restore {
            Some(restore) => &restore.entry(app, locked, self.phase == Phase::Starting),
            None => locked,
        };
        entry.settled_on(
            self.home(),
            self.run.clone().filter(|_| starter == Starter::Move),
        )
    }

    /// Whether a move has unlocked an app without finishing its rollout. In such a revision, unlike in an upgrade,
    /// `last_good` equals the spec.
    pub fn must_roll_out(record: &AppRecord) -> bool {
        record.progress() != Progress::Done
            && !record.is_destroyed()
            && record.last_good() == record.spec()
    }
}

impl Entry<StackSpec> {
    /// Returns the next revision, for a stack whose data is on `member`. It needs no further steps.
    #[must_use]
    pub fn settled_on(&self, member: &str) -> Self {
        let mut next = Self {
            revision: self.revision + 1,
            executor: Executor::Provider,
            ..self.clone()
        };
        let mut is_declared = false;
        if let Some(applied) = &mut next.applied {
            applied.revision = next.revision;
            is_declared = applied.declaration.parse()["member"].is_string();
        }
        next.spec = next.spec.map(|spec| {
            if member.is_empty() {
                spec
            } else {
                spec.moved_to(member, is_declared)
            }
        });
        next
    }
}

/// Returns why an app has no successful revision that a move could roll out again.
pub fn why_not_applied(app: &str, site: &Site) -> Option<String> {
    let record = site.fleet.apps.get(app)?;
    let advice = match record.admission_state(app).check(&site.facts.project) {
        Err(refusal) => return Some(format!("The reason: {refusal}.")),
        Ok(()) if record.progress() != Progress::Done => {
            "Its last change is unfinished or has failed. Run `tofu apply` without the move first."
        }
        Ok(()) if record.resume_info().is_none() => {
            "The first release of the provider has applied it. Apply any change to the app first."
        }
        Ok(()) => return None,
    };
    Some(advice.to_owned())
}
