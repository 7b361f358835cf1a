//! A model of a device: the agent's pass on a Podman that never fails.

use std::collections::{BTreeMap, BTreeSet};

use domain_devices::checkpoint::Checkpoint;
use domain_devices::desired::{Cause, Desired};
use domain_devices::document::Content;
use domain_devices::pass::{self, Observed, State, Step};
use domain_devices::progress::Progress;
use domain_devices::status::Status;
use domain_spec::value::moment::Moment;

use crate::server::Server;

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) is_offline: bool,
    desired: Desired,
    saved: Checkpoint,
    containers: Vec<Observed>,
}

impl Machine {
    pub(crate) fn reboot(&mut self) {
        self.desired = Desired::default();
        self.desired.checkpoint = self.saved.clone();
    }

    /// Returns the version of each app that runs.
    pub(crate) fn running(&self) -> BTreeMap<&str, u64> {
        let version = |one: &Observed| one.image_id.rsplit(':').next()?.parse().ok();
        self.containers
            .iter()
            .filter_map(|one| one.app.as_deref().zip(version(one)))
            .collect()
    }

    pub(crate) fn pass(&mut self, name: &str, server: &mut Server) {
        if self.is_offline {
            return self.desired.record_failed_read();
        }
        self.desired
            .update(name, server.fleet.documents.get(name), Cause::Snapshot);
        self.saved = self.desired.checkpoint.clone();
        let (desired, before) = (self.desired.clone(), self.containers.clone());
        for app in pass::leftovers(&desired, &before) {
            self.execute(app, pass::removal(app, &before));
        }
        let mut progress = Progress::default();
        for app in desired.apps.keys() {
            let (spec, before) = (
                desired.spec(app).expect("a valid spec"),
                self.containers.clone(),
            );
            self.execute(
                app,
                pass::converge(app, spec, &desired, &before).expect("no conflict"),
            );
            for container in self.containers.iter().filter(|one| one.belongs_to(app)) {
                for now in [Moment(0), Moment(60_000)] {
                    progress.observe(container, &spec.containers[app].health, Ok(()), now);
                }
            }
        }
        let status = Status {
            apps: progress.reports(&desired, &self.containers),
            revision: desired.revision,
            problems: desired.problems,
            refused: desired.refused,
            ..Status::default()
        };
        let stored = server.store(Content::Value(status));
        server.fleet.statuses.insert(name.to_owned(), stored);
    }

    fn execute(&mut self, app: &str, steps: Vec<Step<'_>>) {
        for step in steps {
            match step {
                Step::Remove(old) => self.containers.retain(|one| one != old),
                Step::Create(name, container) => self.containers.push(Observed {
                    id: name.to_owned(),
                    name: name.to_owned(),
                    app: Some(app.to_owned()),
                    hash: Some(container.hash()),
                    state: State::Running,
                    started_at: 1,
                    restarts: 0,
                    ports: BTreeSet::new(),
                    image_id: container.image.name.clone(),
                    mount_points: BTreeSet::new(),
                }),
                Step::Stop(_) | Step::Start(_) | Step::Inspect(_) => {}
            }
        }
    }
}
