//! A model of OpenTofu with the provider. No resource depends on another one.

use std::collections::BTreeMap;

use domain_devices::document::Content;
use domain_devices::inventory::{App, Device, Placement, Record};
use domain_devices::ownership::{Prior, RecordState, Refusal};
use domain_devices::report::Snapshot;
use domain_devices::wait::Subject;
use serde_json::{Value as Json, json};

use crate::server::Server;
use crate::story::{DEVICES, Name};

/// The name of a device or an app, and a number for its resource.
pub(crate) type Address = (Name, u64);

#[derive(Clone, Copy)]
pub(crate) struct Resource {
    pub(crate) number: u64,
    /// The role of a device, or the device or role of an app.
    pub(crate) on: Name,
    pub(crate) version: u64,
}

#[derive(Default)]
pub(crate) struct Tofu {
    pub(crate) config: BTreeMap<Name, Resource>,
    pub(crate) state: BTreeMap<Address, Prior>,
    owners: u64,
}

pub(crate) fn subject(name: &str) -> Subject<'_> {
    if DEVICES.contains(&name) {
        Subject::Device(name)
    } else {
        Subject::App(name)
    }
}

impl Resource {
    fn declaration(self) -> Json {
        json!([self.on, self.version])
    }
}

impl Tofu {
    fn declared(&self, (name, number): Address) -> Option<Resource> {
        self.config
            .get(name)
            .copied()
            .filter(|resource| resource.number == number)
    }

    /// Refreshes the state, and returns the resources that need a change.
    pub(crate) fn plan(&mut self, snapshot: &Snapshot) -> Vec<Address> {
        let (fleet, mut changes) = (&snapshot.fleet, Vec::new());
        for (address @ (name, _), mut prior) in std::mem::take(&mut self.state) {
            let (subject, declared) = (
                subject(name),
                self.declared(address).map(Resource::declaration),
            );
            let is_unfinished = snapshot.is_unfinished(subject);
            match fleet.record_state(subject, Some(&prior)) {
                RecordState::Current => {
                    prior.revision = fleet.revision(subject);
                    let stored = match subject {
                        Subject::App(_) => {
                            fleet.apps[name].value().map(|record| &record.declaration)
                        }
                        Subject::Device(_) => fleet.devices[name]
                            .value()
                            .map(|record| &record.declaration),
                    };
                    changes
                        .extend((is_unfinished || stored != declared.as_ref()).then_some(address));
                }
                RecordState::Stale => changes.push(address),
                RecordState::Deleted if is_unfinished => changes.push(address),
                _ => continue,
            }
            self.state.insert(address, prior);
        }
        let declared = self
            .config
            .iter()
            .map(|(name, resource)| (*name, resource.number));
        changes.extend(declared.filter(|address| !self.state.contains_key(address)));
        changes
    }

    /// Returns whether the provider then publishes and waits.
    pub(crate) fn change(
        &mut self,
        address @ (name, _): Address,
        server: &mut Server,
    ) -> Result<bool, Refusal> {
        server.repair();
        let subject = subject(name);
        let Some(resource) = self.declared(address) else {
            let state = server
                .fleet
                .record_state(subject, self.state.remove(&address).as_ref());
            if matches!(state, RecordState::Current | RecordState::Stale) {
                server.delete(subject);
            }
            return Ok(state != RecordState::Foreign);
        };
        let (declaration, labels) = (
            resource.declaration(),
            [("role".to_owned(), resource.on.to_owned())].into(),
        );
        self.owners += 1;
        let owner = server
            .fleet
            .admit(subject, self.state.get(&address), &declaration)?
            .unwrap_or_else(|| self.owners.to_string());
        if subject.device().is_some() {
            let stored = server.store(Content::Value(Record {
                owner: owner.clone(),
                declaration,
                settings: Device {
                    labels,
                    agent: None,
                },
            }));
            server.fleet.devices.insert(name.to_owned(), stored);
        } else {
            let placement = if DEVICES.contains(&resource.on) {
                Placement::Device(resource.on.to_owned())
            } else {
                Placement::Labels(labels)
            };
            let spec =
                json!({ "containers": { name: { "image": format!("app:{}", resource.version) } } });
            let stored = server.store(Content::Value(Record {
                owner: owner.clone(),
                declaration,
                settings: App { placement, spec },
            }));
            server.fleet.apps.insert(name.to_owned(), stored);
        }
        self.state.insert(
            address,
            Prior {
                owner,
                revision: server.fleet.revision(subject),
            },
        );
        Ok(true)
    }

    /// Follows the advice of a refused change.
    pub(crate) fn import(&mut self, address @ (name, _): Address, server: &Server) {
        let owner = match subject(name) {
            Subject::App(_) => server.fleet.apps[name]
                .value()
                .map(|record| record.owner.clone()),
            Subject::Device(_) => server.fleet.devices[name]
                .value()
                .map(|record| record.owner.clone()),
        };
        self.state.retain(|(other, _), _| *other != name);
        self.state.extend(owner.map(|owner| {
            (
                address,
                Prior {
                    owner,
                    revision: None,
                },
            )
        }));
    }
}
