//! Builds the status of the devices that operators see in a plan and in `homelabctl status`.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::report::object::Object;
use domain_fleet::report::{Finding, Report};
use domain_spec::value::moment::Moment;

use super::document::{Content, entry_revision};
use super::inventory::Inventory;
use super::status::{Condition, Phase, Status};
use super::unused::UnusedVolume;
use super::volumes::UndeclaredVolume;
use super::wait::Subject;

/// One read of the server.
#[derive(Clone, Default)]
pub struct Snapshot {
    pub fleet: Inventory,

    /// The devices that have answered a ping.
    pub online: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceView {
    pub name: String,
    pub is_online: bool,
    /// The time of the last status, by the server's clock.
    pub last_seen: Option<Moment>,
    pub status: Option<Status>,
    /// The declared apps.
    pub apps: BTreeMap<String, Condition>,
    /// The declared upgrade.
    pub agent: Option<Condition>,
}

impl Snapshot {
    /// Whether an apply still has work to do on the server, even though the record matches the declaration.
    pub fn is_unfinished(&self, subject: Subject<'_>) -> bool {
        let fleet = &self.fleet;
        match subject {
            Subject::App(app) => fleet.is_app_outdated(app),
            Subject::Device(name) => {
                let mut refused = fleet
                    .status(name)
                    .into_iter()
                    .flat_map(|status| status.refused.apps.keys());
                fleet.new_document(name).is_some()
                    || refused.any(|app| fleet.is_revived(name, Subject::App(app)))
                    || self
                        .device(name)
                        .agent
                        .is_some_and(|agent| agent.is_persistent)
            }
        }
    }

    /// Whether an apply must wait for an app again. It must if the app fails on an online device, or if the last apply
    /// gave up waiting and the app still doesn't serve there.
    pub fn is_unsettled(&self, app: &str, was_unfinished: bool) -> bool {
        self.online.iter().any(|device| {
            let entry = self
                .fleet
                .document(device)
                .and_then(|document| document.apps.get(app));
            let report = self
                .fleet
                .status(device)
                .and_then(|status| status.apps.get(app));
            let phase = entry.map_or(Phase::Serving, |entry| {
                Condition::at(report, entry_revision(entry)).phase
            });
            phase == Phase::Failed || was_unfinished && phase != Phase::Serving
        })
    }

    pub fn device(&self, name: &str) -> DeviceView {
        let status = self.fleet.status(name);
        let apps = self.fleet.apps_of(name).map(|(app, revision, _)| {
            (
                app.clone(),
                Condition::at(status.and_then(|status| status.apps.get(app)), revision),
            )
        });
        let agent = status.and_then(|status| status.agent.as_ref());
        DeviceView {
            name: name.to_owned(),
            is_online: self.online.contains(name),
            last_seen: status
                .and(self.fleet.statuses.get(name))
                .map(|stored| stored.revision.stored_at),
            status: status.cloned(),
            apps: apps.collect(),
            agent: self
                .fleet
                .upgrade_of(name)
                .map(|upgrade| Condition::at(agent, upgrade.attempt)),
        }
    }

    /// Clears the refused apps from the statuses, so that an apply doesn't warn about old records that it is about to
    /// replace.
    pub fn forget_refusals(&mut self) {
        for stored in self.fleet.statuses.values_mut() {
            if let Content::Value(status) = &mut stored.content {
                status.refused.apps.clear();
            }
        }
    }

    /// Returns the declared devices.
    pub fn devices(&self) -> impl Iterator<Item = DeviceView> {
        let declared = self
            .fleet
            .devices
            .iter()
            .filter(|(_, stored)| stored.value().is_some());
        declared.map(|(name, _)| self.device(name))
    }
}

/// Adds the devices to the report of a fleet, or why they are unknown.
pub fn add(report: &mut Report, devices: &Result<Vec<DeviceView>, String>) {
    match devices {
        Ok(devices) => {
            devices.iter().for_each(|device| device.add_to(report));
            let volumes =
                BTreeSet::from_iter(devices.iter().flat_map(DeviceView::undeclared_volumes));
            report
                .notes
                .extend(volumes.into_iter().map(UndeclaredVolume::finding));
        }
        Err(error) => report.problems.push(Finding {
            reason: Some(error.clone()),
            ..Finding::new(
                "The state of the devices is unknown",
                "Their apps keep running. Check the NATS server and HOMELAB_NATS_URL.",
            )
        }),
    }
}

impl DeviceView {
    /// Returns `online`, `offline`, or `new` for a device that has never reported.
    pub fn state(&self) -> &'static str {
        match (self.is_online, self.last_seen) {
            (true, _) => "online",
            (false, Some(_)) => "offline",
            (false, None) => "new",
        }
    }

    /// Returns what is wrong with the device, apart from its apps.
    pub fn problems(&self) -> Vec<Finding> {
        let name = &self.name;
        if !self.is_online {
            let finding = match self.last_seen {
                Some(at) => {
                    let help = "If it runs, its apps keep running. It gets their newest version when it is back. Check its power, its \
                                network and `journalctl -u homelab-device`.";
                    self.finding(format!("Device {name} is offline"), None, help)
                        .since(at)
                }
                None => self.finding(
                    format!("Device {name} has never connected"),
                    None,
                    "Run `sudo homelabctl device install` on it.",
                ),
            };
            return vec![finding];
        }
        let own = self.status.iter().flat_map(|status| &status.problems).map(|problem| {
            let help = "Run `tofu apply`. If that doesn't help, read `journalctl -u homelab-device` on the device.";
            self.finding(format!("Device {name} has a problem"), Some(problem), help)
        });
        let upgrade = self.agent.iter().filter_map(|agent| agent.last_error.as_ref()).map(|error| {
            let help = "The old version keeps running. Correct `agent.reference`, or run `tofu apply` to try again.";
            self.finding(format!("The upgrade of device {name} has failed"), Some(error), help)
        });
        own.chain(upgrade)
            .chain(self.older_data())
            .chain(self.rival())
            .collect()
    }

    fn older_data(&self) -> Option<Finding> {
        let refused = &self.status.as_ref()?.refused;
        let apps = refused.apps.iter().map(|(app, known)| {
            format!(
                "{}app {app}",
                if known.is_deleted {
                    "the destroyed "
                } else {
                    ""
                }
            )
        });
        let records = Vec::from_iter(
            refused
                .device
                .map(|_| "the device itself".to_owned())
                .into_iter()
                .chain(apps),
        );
        let reason = format!("these records are older or missing: {}", records.join(", "));
        let help = "The device keeps what it runs. Run `tofu apply`. If an app that you no longer declare is still listed \
                afterwards, declare it for one apply, and then remove it.";
        (!records.is_empty()).then(|| {
            self.finding(
                format!("The NATS server has older data than device {}", self.name),
                Some(&reason),
                help,
            )
        })
    }

    fn rival(&self) -> Option<Finding> {
        let help = "Only the machine that came first gets changes and commands. The other one says in `journalctl -u homelab-device` \
                that it waits. Switch that one off, or install it under another name.";
        self.status.as_ref()?.has_rival.then(|| {
            self.finding(
                format!("Two machines use the name of device {}", self.name),
                None,
                help,
            )
        })
    }

    pub fn undeclared_volumes(&self) -> impl Iterator<Item = &UndeclaredVolume> {
        self.status
            .iter()
            .flat_map(|status| &status.undeclared_volumes)
    }

    pub fn unused_volumes(&self) -> impl Iterator<Item = &UnusedVolume> {
        self.status.iter().flat_map(|status| &status.unused_volumes)
    }

    /// Returns the failure of an app. The last report of an offline device doesn't count.
    pub fn app_problem(&self, app: &str) -> Option<Finding> {
        let condition = self
            .apps
            .get(app)
            .filter(|one| self.is_online && one.phase == Phase::Failed)?;
        let help =
            "The device keeps trying. Correct the cause, or change the app and run `tofu apply`.";
        Some(self.finding(
            format!("App {app} fails on device {}", self.name),
            condition.last_error.as_ref(),
            help,
        ))
    }

    fn add_to(&self, report: &mut Report) {
        let apps = Vec::from_iter(
            self.apps
                .iter()
                .map(|(app, one)| format!("{app} {}", one.phase.as_str())),
        );
        let apps = if apps.is_empty() {
            "no apps".to_owned()
        } else {
            apps.join(", ")
        };
        report
            .devices
            .push(format!("Device {} is {}: {apps}.", self.name, self.state()));
        report.notes.extend(
            self.unused_volumes()
                .map(|volume| volume.finding(&self.name)),
        );
        report.problems.extend(self.problems());
        report
            .problems
            .extend(self.apps.keys().filter_map(|app| self.app_problem(app)));
    }

    fn finding(&self, summary: String, reason: Option<&String>, help: &str) -> Finding {
        Finding {
            reason: reason.cloned(),
            ..Finding::new(summary, help).about(Object::Device(self.name.clone()))
        }
    }
}
