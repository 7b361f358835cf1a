//! Draws a story from a seed. An episode begins an operation, and aims faults and other operations at moments inside it.

mod data;
mod jobs;
mod leases;
mod losses;
mod power;
mod root_disk;

use domain_fleet::data::point::PointKind;

use crate::random::Random;
use crate::story::{App, Command, Cue, Driver, Event, Fault, Image, Member, Setup, Story};

/// The operations, by the moments that they offer.
#[derive(Clone, Copy)]
enum Operation {
    Apply,
    Update,
    Move,
    Restore,
    Failover,
    Copy,
    Backup,
    Reboot,
}

struct Generator {
    random: Random,
    /// The app that most events concern, so that they meet.
    focus: App,
    events: Vec<(Cue, Event)>,
}

pub(crate) fn story(seed: u64) -> Story {
    let mut random = Random::new(seed);
    let mut setup = Setup {
        driver: random.pick(&[Driver::Dir, Driver::Btrfs, Driver::Zfs]),
        is_pinned: random.below(4) == 0,
        has_two_volumes: random.below(2) == 0,
        has_auto_failover: false,
        has_networks: seed.is_multiple_of(3),
        keeps_root_disk: seed % 4 == 1,
    };
    let focus = random.pick(&[App::Db, App::Db, App::Store]);
    let mut generator = Generator {
        random,
        focus,
        events: Vec::new(),
    };
    for _ in 0..=generator.random.below(3) {
        generator.episode();
    }
    if generator.random.below(8) == 0 {
        generator.race();
    }
    if generator.random.below(6) == 0 {
        generator.test_restore();
    }
    if generator.random.below(4) == 0 {
        generator.endanger_data();
    }
    if generator.random.below(3) == 0 {
        generator.power();
    }
    if generator.random.below(4) == 0 {
        setup.has_auto_failover = true;
        generator.end_lease();
    }
    if generator.random.below(3) == 0 {
        generator.jobs();
    }
    if generator.random.below(3) == 0 {
        generator.lose_member();
    }
    if generator.random.below(4) == 0 {
        generator.collect();
    }
    if setup.keeps_root_disk {
        generator.aim_at_root_disk();
    }
    Story {
        setup,
        events: generator.events,
    }
}

impl Generator {
    fn episode(&mut self) {
        let mut cue = Cue::Seconds(self.random.pick(&[0, 3, 10, 30]));
        if self.random.below(3) == 0 {
            let circumstance = self.circumstance();
            self.events.push((cue, circumstance));
            cue = Cue::Seconds(3);
        }
        let mut operation = self.begin(cue);
        for _ in 0..self.random.pick(&[0, 1, 1, 1, 2, 2, 3]) {
            let cue = self.moment_in(operation);
            match self.random.below(8) {
                0 | 1 => operation = self.begin(cue),
                2 => operation = self.overtake(cue),
                _ => self.disturb(cue),
            }
        }
    }

    fn app(&mut self) -> App {
        match self.random.below(4) {
            0 => self.random.pick(&App::ALL),
            _ => self.focus,
        }
    }

    fn member(&mut self) -> Member {
        let (source, target) = (Member::Source(self.focus), Member::Target(self.focus));
        self.random.pick(&[
            source,
            source,
            target,
            target,
            target,
            Member::Third(self.focus),
            Member::Acting,
        ])
    }

    fn command(&mut self, cue: Cue, command: Command) {
        self.events.push((cue, Event::Command(command)));
    }

    fn fault(&mut self, cue: Cue, fault: Fault) {
        self.events.push((cue, Event::Fault(fault)));
    }

    /// Draws something that lasts, and so affects the operations after it.
    fn circumstance(&mut self) -> Event {
        let ahead = self.random.pick(&[-3600, -100, 100, 3600]);
        match self.random.below(12) {
            0..=2 => Event::Fault(Fault::OperatorClock { ahead }),
            3 | 4 => Event::Fault(Fault::MemberClock {
                of: self.member(),
                ahead,
            }),
            5 => Event::Fault(Fault::Protect(self.app())),
            6 => Event::Fault(Fault::DeleteSnapshots),
            7 | 8 => Event::Command(Command::Hold(self.app())),
            9 => Event::Command(Command::Unhold),
            _ if self.lacks_agent() => Event::Command(Command::AddAgent),
            _ => Event::Command(Command::RemoveAgent),
        }
    }

    fn lacks_agent(&self) -> bool {
        let last = |command| {
            self.events
                .iter()
                .rposition(|(_, event)| *event == Event::Command(command))
        };
        last(Command::RemoveAgent) > last(Command::AddAgent)
    }

    fn begin(&mut self, cue: Cue) -> Operation {
        use Operation::{Apply, Backup, Copy, Failover, Move, Reboot, Restore, Update};
        let (app, image) = (
            self.app(),
            self.random.pick(&[Image::V2, Image::V3, Image::Broken]),
        );
        let operation = self.random.pick(match app {
            App::Db => &[
                Apply, Apply, Update, Move, Move, Move, Restore, Restore, Restore, Failover,
                Failover, Failover, Copy, Backup, Reboot,
            ],
            App::Store | App::Reader => &[
                Apply, Apply, Update, Move, Move, Move, Move, Restore, Reboot,
            ],
            App::Web => &[Apply, Update, Move],
        });
        let kinds = [
            PointKind::Copy,
            PointKind::Backup,
            PointKind::Rescue,
            PointKind::Upgrade,
        ];
        let command = match operation {
            Apply => Command::Apply(app, image),
            Update => Command::Push(app, image),
            Move => Command::Move(
                app,
                self.random.pick(&[Member::Target(app), Member::Third(app)]),
            ),
            // The stack has nothing to restore before its first upgrade.
            Restore if app != App::Db => {
                self.command(cue, Command::Apply(app, image));
                self.command(Cue::Seconds(10), Command::Restore(app, PointKind::Upgrade));
                return operation;
            }
            Restore => Command::Restore(app, self.random.pick(&kinds)),
            Backup => Command::Backup,
            Reboot => Command::Reboot(self.member(), self.random.pick(&[1, 1, 2, 3])),
            Failover => {
                self.fail_over(cue);
                return operation;
            }
            // The agent begins each copy by itself.
            Copy => return operation,
        };
        self.command(cue, command);
        operation
    }

    fn fail_over(&mut self, cue: Cue) {
        let (home, time) = (
            Member::Source(App::Db),
            self.random.pick(&[26, 35, 60, 3600, 3600]),
        );
        let outage = match self.random.below(4) {
            0 => Fault::PullCable(home, time),
            _ => Fault::PowerCut(home, time),
        };
        self.fault(cue, outage);
        self.command(Cue::Seconds(21), Command::FenceConfirm);
        if self.lacks_agent() {
            let rescue = self.random.pick(&[
                Command::AddAgent,
                Command::Restore(App::Db, PointKind::Copy),
            ]);
            self.command(Cue::Seconds(5), rescue);
        }
    }

    fn moment_in(&mut self, operation: Operation) -> Cue {
        let limit = self.random.pick(&[1, 8, 25, 50]);
        let later = self.random.below(limit);
        let texts: &[&str] = match operation {
            Operation::Apply | Operation::Move | Operation::Restore
                if self.random.below(4) == 0 =>
            {
                return Cue::Request(self.random.below(30));
            }
            Operation::Move | Operation::Restore | Operation::Failover => {
                let phases = [
                    "copying",
                    "switching",
                    "committed",
                    "committed",
                    "starting",
                    "starting",
                    "cleaning-up",
                ];
                return Cue::Phase(self.random.pick(&phases).to_owned(), later);
            }
            Operation::Apply | Operation::Update => &["app.", "POST /1.0/instances?", "\"stop\""],
            Operation::Copy => &["\"freeze\"", "/snapshots", "homelab.standby."],
            Operation::Backup => &["homelab-restic", "homelab.backup.", "--time="],
            Operation::Reboot if later % 2 == 1 => return Cue::Seconds(later),
            Operation::Reboot => &["reboot."],
        };
        Cue::Change(self.random.pick(texts).to_owned(), later / 2)
    }

    /// Pauses a process, and resumes it in the middle of another operation.
    fn overtake(&mut self, cue: Cue) -> Operation {
        let early = Cue::Request(self.random.below(20));
        let cue = if self.random.below(2) == 0 {
            early
        } else {
            cue
        };
        self.fault(cue, Fault::Pause(150));
        let operation = self.begin(Cue::Seconds(0));
        let cue = self.moment_in(operation);
        self.fault(cue, Fault::Resume);
        operation
    }

    /// Begins two moves. The first has read the fleet, but writes its record only while the second one switches.
    fn race(&mut self) {
        let (app, reads) = (self.focus, 8 + self.random.below(6));
        self.command(Cue::Seconds(10), Command::Move(app, Member::Third(app)));
        self.fault(Cue::Request(reads), Fault::Pause(150));
        self.command(Cue::Seconds(0), Command::Move(app, Member::Target(app)));
        let phase = self
            .random
            .pick(&["switching", "committed", "committed", "starting"]);
        let cue = Cue::Phase(phase.to_owned(), self.random.below(40));
        self.fault(cue, Fault::Resume);
    }

    fn disturb(&mut self, cue: Cue) {
        let (member, time) = (self.member(), self.random.pick(&[3, 15, 40, 130]));
        let fault = match self.random.below(22) {
            0..=2 => Fault::Kill,
            3 | 4 => Fault::CtrlC,
            5 => Fault::Pause(time),
            6 => Fault::LoseResponse,
            7 => Fault::DelayRequest(time.min(15)),
            8..=10 => Fault::PowerCut(member, time),
            11 | 12 => Fault::PullCable(member, time),
            13..=15 => Fault::Remove(member, time.max(25)),
            16 => Fault::FillPool(member, time),
            17 => self
                .random
                .pick(&[Fault::RepositoryDown(time), Fault::FillPool(member, time)]),
            18 => Fault::DeleteClone,
            19 => Fault::NewerRecord(self.focus, time),
            20 => return self.command(cue, Command::Abort(self.focus)),
            _ => {
                let circumstance = self.circumstance();
                return self.events.push((cue, circumstance));
            }
        };
        self.fault(cue, fault);
        self.react_to(fault);
    }

    /// Sometimes adds what a user would do next.
    fn react_to(&mut self, fault: Fault) {
        match (fault, self.random.below(4)) {
            (Fault::PowerCut(_, 25..) | Fault::PullCable(_, 25..) | Fault::Remove(..), 0) => {
                self.command(Cue::Seconds(21), Command::FenceConfirm);
                if self.random.below(2) == 0 {
                    self.command(Cue::Seconds(5), Command::Abort(self.focus));
                }
            }
            (Fault::Remove(_, time), 1) => self.fault(Cue::Seconds(time + 5), Fault::Replace),
            (Fault::Remove(_, time) | Fault::PowerCut(_, time), 2) => {
                self.command(Cue::Seconds(time.min(40) + 2), Command::Abort(self.focus))
            }
            (Fault::Kill | Fault::Pause(_), 0) => {
                self.command(Cue::Seconds(1), Command::Abort(self.focus))
            }
            (Fault::CtrlC, 0 | 1) => {
                self.begin(Cue::Seconds(3));
            }
            _ => {}
        }
    }
}
