//! Makes the faults of a story happen.

use std::collections::BTreeMap;

use domain_fleet::store::network_lease::BootId;

use crate::agent::{AgentId, Thread};
use crate::kernel::Kernel;
use crate::network::Cuts;
use crate::sabotage::Sabotage;
use crate::state::member_name;
use crate::story::{Fault, Target};
use crate::world::{MAX_MACHINES, Millis, SECOND, World};

const BOOT_TIME: Millis = 10 * SECOND;

type ByMember = [Millis; MAX_MACHINES];

/// Until when each fault lasts.
#[derive(Default)]
pub(crate) struct Trouble {
    pub(crate) cable: Cuts,
    pub(crate) incus: Cuts,
    pub(crate) frames: Cuts,
    pub(crate) deaf: ByMember,
    pub(crate) late: ByMember,
    pub(crate) no_heartbeat: ByMember,
    pub(crate) card_loss: ByMember,
    pub(crate) card_noise: ByMember,
    pub(crate) lossy: Millis,
    pub(crate) slow: Millis,
    pub(crate) hold: Millis,
    pub(crate) manual: Millis,
    pub(crate) no_copies: Millis,
    pub(crate) suspect: Millis,
    /// The delay of the next start.
    pub(crate) late_start: Millis,
    pub(crate) acting: Option<usize>,
}

impl World {
    pub(crate) fn inject(&mut self, fault: Fault, target: &Target, time: Millis) {
        let it = self.it.filter(|_| matches!(target, Target::It));
        let members = match target {
            Target::Members(offsets) => Vec::from_iter(
                offsets
                    .iter()
                    .map(|one| (self.home + one) % self.machines.len()),
            ),
            Target::It => vec![it.map_or(self.home, |(id, _)| self.agents[id].member)],
        };
        self.note(format!("{fault:?} of {members:?} for {time} ms"));
        let (until, trouble) = (self.now + time, &mut self.trouble);
        match fault {
            Fault::Cable => trouble.cable.isolate(&members, until),
            Fault::Incus => trouble.incus.isolate(&members, until),
            Fault::Frames => trouble.frames.isolate(&members, until),
            Fault::Mute => trouble.frames.mute(&members, until),
            Fault::Lossy => trouble.lossy = until,
            Fault::Heal => (trouble.cable, trouble.frames, trouble.deaf) = Default::default(),
            Fault::Slow => trouble.slow = until,
            Fault::LateStart => trouble.late_start = time,
            Fault::Hold => trouble.hold = until,
            Fault::Manual => trouble.manual = until,
            Fault::NoCopies => trouble.no_copies = until,
            Fault::Suspect => trouble.suspect = until,
            Fault::Join => self.incus.state.members = self.machines.len(),
            Fault::Rollout => self.roll_out(),
            Fault::Follow => self.home = self.incus.state.home,
            _ => {
                for member in members {
                    self.hit_member(fault, member, time);
                    let thread = [Thread::Pass, Thread::Failover][self.rng.usize(..2)];
                    if let Some(agent) = it.or(self.newest_agent(member).map(|id| (id, thread))) {
                        self.hit_agent(fault, agent, time);
                    }
                }
            }
        }
    }

    fn hit_member(&mut self, fault: Fault, member: usize, time: Millis) {
        let (until, machine) = (self.now + time, &mut self.machines[member]);
        match fault {
            Fault::Deaf => self.trouble.deaf[member] = until,
            Fault::Late => self.trouble.late[member] = until,
            Fault::NoHeartbeat => self.trouble.no_heartbeat[member] = until,
            Fault::CardLoss => self.trouble.card_loss[member] = until,
            Fault::CardNoise => self.trouble.card_noise[member] = until,
            Fault::CardStall => machine.card_busy_until = until.max(machine.card_busy_until),
            Fault::Flush => machine.kernel = Kernel::default(),
            Fault::Power => self.cut_power(member, until + BOOT_TIME),
            Fault::Move => self.move_to(member),
            Fault::Release => self.release(member),
            Fault::Act => self.trouble.acting = Some(member),
            Fault::Lead if member < self.incus.state.members && self.reaches_database(member) => {
                self.incus.leader = Some(member);
            }
            Fault::Start => {
                let here = self.incus.state.workloads_on(member);
                for generation in Vec::from_iter(here.map(|one| one.generation)) {
                    self.start(generation);
                }
            }
            _ => {}
        }
    }

    fn hit_agent(&mut self, fault: Fault, (id, thread): (AgentId, Thread), time: Millis) {
        let (until, agent) = (self.now + time, &mut self.agents[id]);
        let member = agent.member;
        match fault {
            Fault::Pause => agent.paused_until = until,
            Fault::Stall => agent.stalled_until[thread as usize] = until,
            Fault::LateWrite => agent.late_write = time,
            Fault::Crash => (agent.is_alive, self.machines[member].agent_due) = (false, until),
            Fault::Upgrade if agent.is_alive => {
                self.start_agent(member);
                self.schedule(time, move |world| world.agents[id].is_alive = false);
            }
            _ => {}
        }
    }

    /// The person guarantees that more than half of the voters are off, and that the app still worked on `member` when
    /// the last of them went off.
    fn release(&mut self, member: usize) {
        let Some(id) = self.lock_holder(member) else {
            return;
        };
        let memory = serde_json::json!(self.machines[member].file);
        let needs = memory["holdings"]["app-db"]["needs"].clone();
        let needs: BTreeMap<String, BootId> = serde_json::from_value(needs).unwrap_or_default();
        let mut voters = Vec::from_iter(0..self.incus.state.members);
        voters.retain(|one| {
            needs.contains_key(member_name(*one)) || self.has(Sabotage::PersonCountsMembers)
        });
        let off = Vec::from_iter(voters.iter().filter(|one| !self.is_on(**one)));
        let last = self
            .judge
            .power_cuts
            .iter()
            .rfind(|(one, _)| off.contains(&one));
        if 2 * off.len() <= voters.len() || last.is_none_or(|(_, open)| *open != Some(member)) {
            return;
        }
        if self.now >= self.agents[id].paused_until {
            let (present, node) = (self.hearing(id).present, self.agents[id].node.as_mut());
            let units = node
                .expect("the lock")
                .release(|boot| present.contains(boot));
            self.judge.releases += units.len();
            self.save(id);
        }
    }
}
