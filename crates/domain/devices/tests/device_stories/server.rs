//! A model of the NATS server, with its backups.

use domain_devices::document::{Content, Revision, Stored};
use domain_devices::inventory::Inventory;
use domain_devices::wait::Subject;
use domain_spec::value::moment::Moment;

#[derive(Default)]
pub(crate) struct Server {
    pub(crate) fleet: Inventory,
    sequence: u64,
    now: Moment,
    backups: Vec<(Inventory, u64)>,
}

impl Server {
    pub(crate) fn store<T>(&mut self, content: Content<T>) -> Stored<T> {
        self.sequence += 1;
        self.now.0 += 10;
        Stored {
            revision: Revision {
                sequence: self.sequence,
                stored_at: self.now,
            },
            content,
        }
    }

    pub(crate) fn delete(&mut self, subject: Subject<'_>) {
        let revision = self.store::<()>(Content::Deleted).revision;
        match subject {
            Subject::App(name) => drop(self.fleet.apps.insert(
                name.to_owned(),
                Stored {
                    revision,
                    content: Content::Deleted,
                },
            )),
            Subject::Device(name) => drop(self.fleet.devices.insert(
                name.to_owned(),
                Stored {
                    revision,
                    content: Content::Deleted,
                },
            )),
        }
    }

    pub(crate) fn repair(&mut self) {
        for (subject, _) in self.fleet.clone().revived() {
            self.delete(subject);
            self.publish(None);
        }
    }

    pub(crate) fn publish(&mut self, only: Option<&str>) {
        for document in Vec::from_iter(
            self.fleet
                .outdated()
                .filter(|new| only.is_none_or(|only| only == new.device)),
        ) {
            let (device, stored) = (
                document.device.clone(),
                self.store(Content::Value(document)),
            );
            self.fleet.documents.insert(device, stored);
        }
    }

    pub(crate) fn back_up(&mut self) {
        self.backups.push((self.fleet.clone(), self.sequence));
    }

    pub(crate) fn restore(&mut self, backup: usize) {
        (self.fleet, self.sequence) = self.backups[backup % self.backups.len()].clone();
    }
}
