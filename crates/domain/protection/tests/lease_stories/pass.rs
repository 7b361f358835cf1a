//! An agent's passes: it reads the cluster, lets its `Node` decide, and sends the holder's requests one by one.

use domain_fleet::store::network_lease::{HolderRecord, LeaseId};
use domain_protection::network_lease::{Step, Table};

use crate::agent::{AgentId, Thread};
use crate::state::State;
use crate::story::Point;
use crate::world::{Millis, SECOND, World};

/// The design assumes that a change of a hook takes effect within this time, or never. The agent gives it up after 30 s.
const LONGEST_HOOK_CHANGE: Millis = 115 * SECOND;

impl World {
    pub(crate) fn pass(&mut self, id: AgentId) {
        self.read((id, Thread::Pass), move |world, state| {
            let Some(state) = state else {
                return world.wait_for_pass(id);
            };
            world.consider_failover(id, &state);
            let mut steps = world.observe(id, &state);
            steps.reverse();
            world.execute(id, state, steps);
        });
    }

    fn wait_for_pass(&mut self, id: AgentId) {
        let delay = self.rng.u64(SECOND / 5..2 * SECOND);
        self.resume((id, Thread::Pass), delay, move |world| world.pass(id));
    }

    pub(crate) fn observe(&mut self, id: AgentId, state: &State) -> Vec<Step> {
        let (member, Some(node)) = (self.agents[id].member, &self.agents[id].node) else {
            return Vec::new();
        };
        let mut situation = state.situation(member, node.table() == Table::Loaded);
        if state.home == member && !situation.is_abandoned {
            situation.voters = state.wanted_voters(node.boot(), &self.hearing(id), self.now);
        }
        let forged = self.mislead(id, state, &mut situation);
        let (new_id, node) = (LeaseId(self.rng.u64(..)), self.agents[id].node.as_mut());
        let mut steps = node.expect("the lock").observe(&situation, new_id);
        self.save(id);
        steps.extend(forged);
        steps
    }

    /// Executes the last of `steps` first, and then announces the member's voter.
    fn execute(&mut self, id: AgentId, state: State, mut steps: Vec<Step>) {
        let thread = (id, Thread::Pass);
        match steps.pop() {
            Some(Step::Write(_, epoch, record)) => {
                let point = point_of(&state, &record);
                self.before_write(id, point);
                self.reach(point, Some(thread));
                let written = record.clone();
                let create = move |world: &mut Self| world.create_record(epoch, record);
                self.write(thread, create, move |world, is_done| {
                    if is_done {
                        world.after_write(id, &state, epoch, written);
                        world.reach(Point::Wrote, Some(thread));
                    }
                    world.execute(id, state, steps);
                });
            }
            Some(Step::AddHook(name)) => {
                self.reach(Point::Hook, Some(thread));
                self.set_hook(id, name, true, move |world| world.execute(id, state, steps));
            }
            Some(Step::RemoveHook(name)) => {
                self.reach(Point::Unhook, Some(thread));
                self.set_hook(id, name, false, move |world| {
                    world.execute(id, state, steps)
                });
            }
            None => self.announce(id, &state),
        }
    }

    pub(crate) fn create_record(&mut self, epoch: u64, record: HolderRecord) -> bool {
        let (voters, workloads) = (
            record.voters.0.len(),
            Vec::from_iter(record.workloads.keys()),
        );
        let text = format!(
            "record {epoch}: {}, {voters} voters, {workloads:?}, fenced: {}",
            record.member, record.fenced
        );
        let is_created = self.incus.state.create_record(epoch, record);
        if is_created {
            self.note(text);
        }
        is_created
    }

    /// The member's own Incus changes the instance, so a reboot ends the request.
    fn set_hook(
        &mut self,
        id: AgentId,
        name: String,
        has_hook: bool,
        then: impl FnOnce(&mut Self) + 'static,
    ) {
        let member = self.agents[id].member;
        let (boots, deadline) = (self.machines[member].boots, self.now + LONGEST_HOOK_CHANGE);
        let change = move |world: &mut Self| {
            let mut workloads = world.incus.state.workloads.iter_mut();
            let found = workloads.find(|one| one.name() == name);
            let is_alive = world.machines[member].boots == boots && world.now < deadline;
            let Some(workload) = found.filter(|_| is_alive) else {
                return false;
            };
            workload.has_hook = has_hook;
            world.note(format!("{name} has a hook: {has_hook}"));
            true
        };
        self.write((id, Thread::Pass), change, move |world, _| then(world));
    }

    fn announce(&mut self, id: AgentId, state: &State) {
        let agent = &self.agents[id];
        let (member, boot) = (agent.member, agent.node.as_ref().map(|node| node.boot()));
        if boot.is_none() || state.announced[member] == boot {
            return self.wait_for_pass(id);
        }
        let change = move |world: &mut Self| {
            world.incus.state.announced[member] = boot;
            true
        };
        self.write((id, Thread::Pass), change, move |world, _| {
            world.wait_for_pass(id)
        });
    }
}

fn point_of(state: &State, next: &HolderRecord) -> Point {
    match state.record.as_deref() {
        _ if next.is_armed() => Point::Arm,
        Some(last) if last.boot == next.boot && !last.fenced => Point::Disarm,
        _ => Point::Claim,
    }
}
