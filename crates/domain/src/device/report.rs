//! What operators see of the devices, in a plan and in `homelabctl status`.

use std::collections::{BTreeMap, BTreeSet};

use super::document::Stored;
use super::fleet::Fleet;
use super::status::{Condition, Phase, Status};
use crate::agent::report::{Finding, Object, Report};
use crate::value::moment::Moment;

/// One read of the server.
#[derive(Clone, Default)]
pub struct Snapshot {
    pub fleet: Fleet,
    pub statuses: BTreeMap<String, Stored<Status>>,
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
    pub fn status(&self, device: &str) -> Option<&Status> {
        self.statuses.get(device)?.value()
    }

    pub fn device(&self, name: &str) -> DeviceView {
        let status = self.status(name);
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
                .and(self.statuses.get(name))
                .map(|stored| stored.revision.stored_at),
            status: status.cloned(),
            apps: apps.collect(),
            agent: self
                .fleet
                .upgrade_of(name)
                .map(|upgrade| Condition::at(agent, upgrade.attempt)),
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
        Ok(devices) => devices.iter().for_each(|device| device.add_to(report)),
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
        own.chain(upgrade).collect()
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
