//! Plays a story, and asks the judge after each step. An app writes a value at each step, and can't read the values that
//! a newer image has written.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::error::Error;
use std::time::Duration;

use domain_devices::report::Snapshot;
use domain_devices::wait::Verdict;
use judge::Judge;

use crate::machine::Machine;
use crate::server::Server;
use crate::story::{APPS, DEVICES, Event, Name, ROLES};
use crate::tofu::{Resource, Tofu, subject};

type Outcome = Result<(), Box<dyn Error>>;

#[derive(Default)]
struct World {
    server: Server,
    machines: BTreeMap<Name, Machine>,
    tofu: Tofu,
    judge: Judge,
    /// The values of each volume, each with the version that has written it.
    volumes: BTreeMap<String, Vec<(u64, u64)>>,
    /// The apps that a device has removed for a destroy, and that no apply has declared since.
    destroyed: BTreeSet<(Name, Name)>,
    /// The source of versions, values and numbers of resources.
    counter: u64,
}

pub(crate) fn play(events: &[Event]) -> Outcome {
    let mut world = World::default();
    world.server.back_up();
    for (device, on) in DEVICES.into_iter().zip(ROLES) {
        world.machines.insert(device, Machine::default());
        world.tofu.config.insert(
            device,
            Resource {
                number: 0,
                on,
                version: 0,
            },
        );
    }
    let links = DEVICES.map(|device| Event::Link {
        device,
        is_up: true,
    });
    for event in events.iter().chain(&links) {
        world.happen(*event)?;
        world.tick()?;
    }
    world.end()
}

impl World {
    fn happen(&mut self, event: Event) -> Outcome {
        self.counter += 1;
        let (config, next) = (&mut self.tofu.config, self.counter);
        let mut edit = |name, change: &dyn Fn(&mut Resource)| {
            config.get_mut(name).into_iter().for_each(change)
        };
        match event {
            Event::Upgrade(app) => edit(app, &|app| app.version = next),
            Event::Label { device, role } => edit(device, &|device| device.on = role),
            Event::Replace(name) => edit(name, &|resource| resource.number = next),
            Event::Declare { app, on } => drop(config.insert(
                app,
                Resource {
                    number: 0,
                    on,
                    version: next,
                },
            )),
            Event::Remove(app) => drop(config.remove(app)),
            Event::Rename { from, to } => {
                let renamed = config.remove(from).map(|app| {
                    (
                        to,
                        Resource {
                            version: next,
                            ..app
                        },
                    )
                });
                config.extend(renamed);
            }
            Event::Apply { seed, limit } => return self.apply(seed, limit),
            Event::Reboot(device) => self.machines.entry(device).or_default().reboot(),
            Event::Link { device, is_up } => {
                self.machines.entry(device).or_default().is_offline = !is_up
            }
            Event::BackUp => self.server.back_up(),
            Event::Restore(backup) => self.server.restore(backup),
        }
        Ok(())
    }

    /// Lets each device make a pass, and each app read and write.
    fn tick(&mut self) -> Outcome {
        for (device, machine) in &mut self.machines {
            machine.pass(device, &mut self.server);
            for (app, version) in machine.running() {
                if self.destroyed.iter().any(|one| *one == (*device, app)) {
                    return Err(format!("the destroyed app {app} runs on {device}").into());
                }
                self.counter += 1;
                let (name, now) = (
                    format!("{app} on {device}"),
                    Duration::from_secs(self.counter),
                );
                let values = self.volumes.entry(name.clone()).or_default();
                let readable = values
                    .iter()
                    .filter(|(_, writer)| *writer <= version)
                    .map(|(value, _)| *value);
                self.judge.check_data(&name, &readable.collect(), now)?;
                values.push((self.counter, version));
                self.judge.confirm(&name, self.counter, now);
            }
        }
        Ok(())
    }

    fn online(&self) -> impl Iterator<Item = (Name, &Machine)> {
        self.machines
            .iter()
            .filter(|(_, machine)| !machine.is_offline)
            .map(|(name, machine)| (*name, machine))
    }

    fn snapshot(&self) -> Snapshot {
        Snapshot {
            fleet: self.server.fleet.clone(),
            online: self.online().map(|(name, _)| name.to_owned()).collect(),
        }
    }

    fn apply(&mut self, seed: u64, limit: usize) -> Outcome {
        let mut changes = self.tofu.plan(&self.snapshot());
        fastrand::Rng::with_seed(seed).shuffle(&mut changes);
        let (mut queue, mut refused) = (VecDeque::from(changes), BTreeSet::new());
        for _ in 0..limit {
            let Some(address @ (name, _)) = queue.pop_front() else {
                return self.check_declared();
            };
            match self.tofu.change(address, &mut self.server) {
                Ok(true) => self.publish_and_wait(name)?,
                Ok(false) => {}
                Err(_) => {
                    // A refused change first waits for the others.
                    if !refused.insert(address) {
                        self.tofu.import(address, &self.server);
                    }
                    queue.push_back(address);
                }
            }
        }
        Ok(())
    }

    fn publish_and_wait(&mut self, name: Name) -> Outcome {
        let subject = subject(name);
        let ran = Vec::from_iter(
            self.online()
                .filter(|(_, machine)| machine.running().contains_key(name))
                .map(|(device, _)| device),
        );
        self.destroyed.retain(|(_, app)| *app != name);
        let before = self.server.fleet.status(name).cloned();
        self.server.publish(subject.device());
        self.tick()?;
        if self.server.fleet.has_refusals() {
            self.server.publish(subject.device());
            self.tick()?;
        }
        let fleet = &self.server.fleet;
        for device in Vec::from_iter(self.online().map(|(device, _)| device)) {
            if !fleet
                .document(device)
                .is_some_and(|document| subject.concerns(document, fleet.status(device)))
            {
                if ran.contains(&device)
                    && !self.machines[device].running().contains_key(name)
                    && !self.tofu.config.contains_key(name)
                {
                    self.destroyed.insert((device, name));
                }
                continue;
            }
            let verdict = subject.verdict(fleet, device, before.as_ref());
            if verdict != Verdict::Reached {
                return Err(
                    format!("the change of {name} ends on {device} with {verdict:?}").into(),
                );
            }
        }
        Ok(())
    }

    /// Checks that each declared app runs in its version on its online devices, and on no other one.
    fn check_declared(&self) -> Outcome {
        let (config, mut wrong) = (&self.tofu.config, Vec::new());
        for (device, machine) in self.online() {
            for (name, app) in config.iter().filter(|(name, _)| !DEVICES.contains(name)) {
                let expected = [device, config[device].on]
                    .contains(&app.on)
                    .then_some(&app.version);
                if machine.running().get(name) != expected {
                    wrong.push(format!("{name} on {device}"));
                }
            }
        }
        Ok(self.judge.check_end(&[], &wrong)?)
    }

    /// Follows the advice of `status`, after which the plan must be empty.
    fn end(&mut self) -> Outcome {
        self.apply(0, usize::MAX)?;
        let statuses = self
            .server
            .fleet
            .statuses
            .values()
            .filter_map(|stored| stored.value());
        let is_listed = |app: &Name| {
            !self.tofu.config.contains_key(app)
                && statuses
                    .clone()
                    .any(|status| status.refused.apps.contains_key(*app))
        };
        for app in Vec::from_iter(APPS.into_iter().filter(is_listed)) {
            for event in [
                Event::Declare {
                    app,
                    on: DEVICES[0],
                },
                Event::Remove(app),
            ] {
                self.happen(event)?;
                self.apply(0, usize::MAX)?;
            }
        }
        let snapshot = self.snapshot();
        let findings = snapshot
            .devices()
            .flat_map(|device| device.problems())
            .map(|finding| format!("{finding:?}"));
        let changes = self
            .tofu
            .plan(&snapshot)
            .into_iter()
            .map(|(name, _)| format!("the plan changes {name}"));
        Ok(self
            .judge
            .check_end(&Vec::from_iter(findings.chain(changes)), &[])?)
    }
}
