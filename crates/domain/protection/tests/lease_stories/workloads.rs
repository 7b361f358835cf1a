//! The parts of the product that know nothing of leases: repairs, rollouts, planned moves and standby copies.

use domain_spec::value::mac::Mac;

use crate::kernel::Kernel;
use crate::sabotage::Sabotage;
use crate::state::{StandbyCopy, Workload};
use crate::story::Point;
use crate::world::{Millis, SECOND, World};

const COPY_INTERVAL: Millis = 10 * SECOND;

impl World {
    fn takes_requests(&self, member: usize) -> bool {
        let state = &self.incus.state;
        member < state.members && !state.is_offline[member] && self.reaches_database(member)
    }

    fn may_change_unit(&self) -> bool {
        self.incus.state.locked_at.is_none() && self.takes_requests(self.incus.state.home)
    }

    pub(crate) fn tick_workloads(&mut self) {
        self.delete_old();
        if !self.may_change_unit() {
            return;
        }
        match self.incus.state.current() {
            None => self.create(),
            Some(current) if current.is_running => self.copy(),
            Some(current) => self.request_start(current.generation),
        }
    }

    fn delete_old(&mut self) {
        let Some(old) = self.incus.state.workloads.first().copied() else {
            return;
        };
        let state = &self.incus.state;
        let is_replaced = state.current().is_some_and(|current| current.has_started);
        let is_due = old.volume != state.volume || is_replaced && self.may_change_unit();
        if old.generation != state.generation
            && is_due
            && self.takes_requests(old.member)
            && self.chance(8)
        {
            self.note(format!("{} is deleted", old.name()));
            self.incus.state.workloads.remove(0);
        }
    }

    fn create(&mut self) {
        let state = &mut self.incus.state;
        let last = if self.shares_mac { 0 } else { state.generation };
        state.workloads.push(Workload {
            generation: state.generation,
            member: state.home,
            volume: state.volume,
            mac: Mac::from_octets([0x10, 0x66, 0x6a, 0, 0, last]).expect("a MAC address"),
            has_hook: false,
            has_started: false,
            is_running: false,
        });
    }

    fn request_start(&mut self, generation: u8) {
        if self.incus.starting.0 == generation && self.now < self.incus.starting.1 {
            return;
        }
        self.reach(Point::Start, None);
        let delay = core::mem::take(&mut self.trouble.late_start) + self.rng.u64(..SECOND);
        self.incus.starting = (generation, self.now + delay.min(30 * SECOND) + SECOND);
        self.schedule(delay, move |world| world.start(generation));
    }

    pub(crate) fn start(&mut self, generation: u8) {
        let mut all = self.incus.state.workloads.iter();
        let Some(index) = all.position(|one| one.generation == generation && !one.is_running)
        else {
            return;
        };
        let workload = self.incus.state.workloads[index];
        if !self.reaches_database(workload.member) {
            return;
        }
        if workload.has_hook && !self.has(Sabotage::HookDoesNotGuard) {
            self.machines[workload.member].kernel.guard(workload.mac);
        }
        let started = &mut self.incus.state.workloads[index];
        (started.is_running, started.has_started) = (true, true);
        self.note(format!(
            "{} starts on m{}",
            workload.name(),
            workload.member
        ));
        self.check_writers();
        self.reach(Point::Started, None);
    }

    fn copy(&mut self) {
        let (state, now) = (&self.incus.state, self.now);
        let other = self.rng.usize(..state.members);
        let member = state.copy.map_or(other, |copy| copy.member);
        let is_due = state.copy.is_none_or(|copy| now >= copy.at + COPY_INTERVAL);
        if is_due
            && now >= self.trouble.no_copies
            && self.takes_requests(member)
            && state.workloads_on(member).next().is_none()
        {
            self.incus.state.copy = Some(StandbyCopy { member, at: now });
        }
    }

    pub(crate) fn roll_out(&mut self) {
        if self.may_change_unit() {
            let state = &mut self.incus.state;
            state.generation += 1;
            for workload in &mut state.workloads {
                workload.is_running &= workload.volume != state.volume;
            }
        }
    }

    /// The product refuses a member with an abandoned workload. The leases must be safe without that.
    pub(crate) fn move_to(&mut self, member: usize) {
        if self.may_change_unit() && self.takes_requests(member) && member != self.incus.state.home
        {
            let state = &mut self.incus.state;
            state.workloads.retain(|one| one.volume != state.volume);
            self.switch_to(member);
        }
    }

    pub(crate) fn switch_to(&mut self, member: usize) {
        self.note(format!("the unit goes to m{member}"));
        let state = &mut self.incus.state;
        (state.home, state.copy, state.locked_at) = (member, None, None);
        state.volume += 1;
        state.generation += 1;
        state.move_revision += 1;
    }

    pub(crate) fn cut_power(&mut self, member: usize, until: Millis) {
        if self.is_on(member) {
            self.judge.power_cuts.push((member, self.open_member()));
        }
        let keeps_boot = self.has(Sabotage::BootIdSurvivesReboot);
        let machine = &mut self.machines[member];
        machine.off_until = until.max(machine.off_until);
        machine.boots += 1;
        machine.kernel = Kernel::default();
        let file = machine.file.take().filter(|_| keeps_boot);
        machine.file = file.map(|memory| crate::sabotage::only_boot(&memory));
        for workload in &mut self.incus.state.workloads {
            workload.is_running &= workload.member != member;
        }
        for agent in &mut self.agents {
            agent.is_alive &= agent.member != member;
        }
    }
}
