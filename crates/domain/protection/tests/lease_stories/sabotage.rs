//! Takes one rule of safety out, so that a test can show that the stories notice its absence. The product has no switch
//! for that: the models misbehave, lie to the `Node`, or change its file.

use core::time::Duration;
use std::rc::Rc;

use domain_fleet::store::network_lease::{HolderRecord, Voters};
use domain_protection::network_lease::message::{Answer, CardState, Message, Ticket};
use domain_protection::network_lease::{Memory, Situation, Step};
use serde_json::json;

use crate::agent::AgentId;
use crate::state::State;
use crate::story::Point;
use crate::world::World;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sabotage {
    HookDoesNotGuard,
    TableIsNotReloaded,
    TicketsLast,
    TicketIsNotConfirmed,
    OldGrantsCount,
    NoLock,
    FileKeepsOnlyBootId,
    BootIdSurvivesReboot,
    NewAgentClaimsSilence,
    SilenceIsInflated,
    HolderTrustsItsWrite,
    ArmsWithoutNote,
    ArmsWithoutWin,
    ListsUnopenedCard,
    DisarmsBeforeRead,
    ClaimsDuringFailover,
    IgnoresAbandonedWorkload,
    FenceTrustsItsWrite,
    FenceReusesRecord,
    NoSecondPoll,
    PollTellsNoEpoch,
    PollNeverEnds,
    NoCheckOfWorkloads,
    NoCheckOfLoss,
    PersonCountsMembers,
}

pub(crate) fn only_boot(memory: &Memory) -> Memory {
    Memory::new(serde_json::from_value(json!(memory)["boot"].take()).expect("a boot id"))
}

impl World {
    /// Returns what an agent gets instead of `message`. `current` is its latest ticket.
    pub(crate) fn alter(&self, message: &Message, current: Option<Ticket>) -> Option<Message> {
        match *message {
            Message::Grant { lease, from, .. } if self.has(Sabotage::OldGrantsCount) => current
                .map(|ticket| Message::Grant {
                    lease,
                    ticket,
                    from,
                }),
            Message::Silence {
                poll,
                from,
                silence,
            } if self.has(Sabotage::SilenceIsInflated) => {
                let silence = silence + Duration::from_secs(8);
                Some(Message::Silence {
                    poll,
                    from,
                    silence,
                })
            }
            _ => None,
        }
    }

    /// Changes what a read tells the holder. Returns a write that the holder itself would not make yet.
    pub(crate) fn mislead(
        &mut self,
        id: AgentId,
        state: &State,
        situation: &mut Situation,
    ) -> Option<Step> {
        let is_home = state.home == self.agents[id].member;
        if self.has(Sabotage::ClaimsDuringFailover) {
            situation.may_claim |= is_home && !situation.is_abandoned;
        }
        if self.has(Sabotage::IgnoresAbandonedWorkload) {
            (situation.is_abandoned, situation.may_claim) =
                (false, is_home && state.locked_at.is_none());
        }
        if self.has(Sabotage::ListsUnopenedCard) {
            for mac in situation.guarded.values().flatten() {
                self.on_answer(id, Answer::Card(*mac, CardState::Open));
            }
        }
        let skips_note = self.has(Sabotage::ArmsWithoutNote);
        let is_early = skips_note || self.has(Sabotage::ArmsWithoutWin);
        let record = situation.record.as_ref().filter(|record| {
            is_early
                && !situation.voters.is_empty()
                && !record.is_armed()
                && record.member == situation.member
                && record.workloads == situation.guarded
        })?;
        let armed = HolderRecord {
            voters: situation.voters.clone(),
            ..record.clone()
        };
        if skips_note {
            situation.voters = Voters::default();
        }
        Some(Step::Write(
            situation.unit.clone(),
            situation.epoch + 1,
            armed,
        ))
    }

    pub(crate) fn before_write(&mut self, id: AgentId, point: Point) {
        if point == Point::Disarm && self.has(Sabotage::DisarmsBeforeRead) {
            let file = &mut self.machines[self.agents[id].member].file;
            let mut memory = json!(file);
            memory["holdings"]["app-db"]["needs"] = json!({});
            *file = serde_json::from_value(memory).expect("a memory");
            self.load(id);
        }
    }

    pub(crate) fn after_write(
        &mut self,
        id: AgentId,
        read: &State,
        epoch: u64,
        record: HolderRecord,
    ) {
        if self.has(Sabotage::HolderTrustsItsWrite) {
            let assumed = State {
                epoch,
                record: Some(Rc::new(record)),
                ..read.clone()
            };
            self.observe(id, &assumed);
        }
    }
}
