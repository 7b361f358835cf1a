//! Describes how maintenance on one member, such as a reboot, an evacuation or a removal, affects its apps and jobs.

use std::collections::BTreeSet;

use domain_fleet::interruption::{address, jobs, list, of_stop};
use domain_fleet::moves::method::Method;
use domain_fleet::observation::{Status, Workload};
use domain_fleet::operation::{self, Kind, State, Target};
use domain_fleet::root_disk;
use domain_fleet::unit::Unit;
use domain_fleet::view::FleetView;
use domain_fleet::volume_copy::StoredVolume;
use domain_protection::moves::{Departure, effects};
use domain_protection::network_lease::outlook::spare_members;
use domain_protection::report::last_copy;
use domain_spec::app::keys::EVACUATE;
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_workloads::rollout::relocation::ties;

use crate::reboot;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberWork {
    Reboot,
    /// IncusOS restarts its network to apply a new setting.
    NetworkRestart,
    Evacuation,
    Removal {
        evacuates: bool,
        is_forced: bool,
    },
}

impl MemberWork {
    /// Returns one line for each effect of the work on `member`. The list is empty if the work interrupts nothing.
    pub fn describe(
        self,
        view: &FleetView<'_>,
        volumes: &[StoredVolume],
        member: &str,
    ) -> Vec<String> {
        let (fleet, units) = (view.fleet, self.moving_units(view, member));
        let moved = Vec::from_iter(units.iter().flat_map(|unit| unit.apps(fleet)));
        let (mut here, alone) = (self.apps_on(view, member), only_on(view, member));
        here.retain(|spec| !moved.contains(&spec.name));
        let is_carried = |spec: &&AppSpec| self.evacuates(view, member) && moves_with_incus(spec);
        let (mut carried, staying): (Vec<_>, Vec<_>) = here.iter().copied().partition(is_carried);
        carried.retain(|spec| !spec.live_migration && alone.contains(&spec.name));
        let is_down = |spec: &&AppSpec| self.is_removal() || alone.contains(&spec.name);
        let down = Vec::from_iter(staying.into_iter().filter(is_down));
        let names = |specs: &[&AppSpec]| Vec::from_iter(specs.iter().map(|spec| spec.name.clone()));

        let mut lines = Vec::from_iter(list(self.heading_of_moved(), moved.clone()));
        lines.extend(list(
            "These apps stop while Incus moves them",
            names(&carried),
        ));
        lines.extend(list(self.heading_of_down(), names(&down)));
        let mut stopped = [moved, names(&carried), names(&down)].concat();
        stopped.retain(|app| alone.contains(app));
        lines.extend(of_stop(fleet, &stopped));
        here.retain(|spec| !stopped.contains(&spec.name) && spec.address().is_none());
        let ports = here.into_iter().filter_map(address);
        lines.extend(list(
            "These addresses close, while their apps run elsewhere",
            ports,
        ));
        lines.extend(self.other_work(view, member, &stopped));
        for unit in &units {
            lines.extend(effects::losses(view, volumes, unit, |from| from == member));
        }
        if matches!(
            self,
            Self::Removal {
                is_forced: true,
                ..
            }
        ) {
            for spec in down {
                let holders = root_disk::holders(spec, &view.apps[spec.name.as_str()]);
                lines.extend(
                    holders
                        .filter(|one| is_on(one, member))
                        .map(root_disk::warning),
                );
            }
        }
        lines
    }

    fn is_removal(self) -> bool {
        matches!(self, Self::Removal { .. })
    }

    fn evacuates(self, view: &FleetView<'_>, member: &str) -> bool {
        matches!(
            self,
            Self::Evacuation
                | Self::Removal {
                    evacuates: true,
                    ..
                }
        ) && !view.outages.contains_key(member)
    }

    /// Returns the apps with a workload on `member` that the work affects.
    fn apps_on<'a>(self, view: &FleetView<'a>, member: &str) -> Vec<&'a AppSpec> {
        let is_affected = |one: &Workload| {
            is_on(one, member) && (self.is_removal() || one.status == Status::Running)
        };
        let apps = view
            .apps
            .iter()
            .filter(|(_, observation)| observation.workloads.iter().any(is_affected));
        let specs = apps.filter_map(|(app, _)| view.fleet.apps.get(*app)?.spec());
        // A per-node workload is removed together with its member, so a removal doesn't list it.
        specs
            .filter(|spec| {
                spec.r#type != AppType::Agent
                    && !(self.is_removal() && spec.replicas == Replicas::PerNode)
            })
            .collect()
    }

    /// Returns the units that move off `member`, with their data, before the work starts.
    fn moving_units(self, view: &FleetView<'_>, member: &str) -> Vec<Unit> {
        if self == Self::Reboot {
            return reboot::leaving(view, member);
        }
        let leaves = |unit: &Unit| {
            let apps = unit.apps(view.fleet);
            let seen = |app: &str| view.apps.get(app);
            let mut workloads = apps
                .iter()
                .filter_map(|app| seen(app))
                .flat_map(|one| &one.workloads);
            workloads.any(|one| is_on(one, member))
                && Departure::of(view.fleet, unit, seen) != Departure::Stays
        };
        let units = Unit::with_data(view.fleet).into_iter();
        units
            .filter(|unit| self.evacuates(view, member) && leaves(unit))
            .collect()
    }

    fn heading_of_moved(self) -> &'static str {
        if self == Self::Reboot {
            "These apps first move to their standby, and stop briefly"
        } else {
            "These apps first move to another member, and stop briefly"
        }
    }

    fn heading_of_down(self) -> &'static str {
        match self {
            Self::Reboot | Self::NetworkRestart => {
                "These apps run only there, and are down meanwhile"
            }
            Self::Evacuation => {
                "These apps are down until the member is online again, and don't fail over"
            }
            Self::Removal {
                is_forced: true, ..
            } => "These apps lose their workloads and local volumes there",
            Self::Removal { .. } => {
                "The removal fails unless these apps are moved or destroyed first"
            }
        }
    }

    /// Describes the remaining effects: jobs that need `member` but none of the `stopped` apps, running operations, and
    /// the standbys and failovers that depend on `member`.
    fn other_work(self, view: &FleetView<'_>, member: &str, stopped: &[String]) -> Vec<String> {
        let fleet = view.fleet;
        let runs = fleet
            .current_runs()
            .filter(|(_, run)| run.member.as_deref() == Some(member));
        let pinned = fleet.live_jobs().filter(|(_, job)| {
            let scheduled = job.spec().filter(|spec| spec.schedule.is_some());
            scheduled.and_then(|spec| spec.container()?.member()) == Some(member)
        });
        let mut names = BTreeSet::from_iter(pinned.map(|(name, _)| name));
        // A reboot waits for running work, so it interrupts none.
        let is_abrupt = self != Self::Reboot;
        names.extend(runs.map(|(name, _)| name).filter(|_| is_abrupt));
        names.retain(|name| jobs(fleet, stopped).all(|job| job.name != *name));

        let targets = Vec::from_iter(stopped.iter().map(|app| Target::App(app)));
        let running = operation::conflicts(fleet, Kind::MemberReboot, &targets, view.now);
        let running = running.into_iter().map(|(_, one)| one);
        let running =
            running.filter(|one| is_abrupt && !matches!(one.state, State::Job | State::Unreadable));
        let arriving = fleet
            .moves
            .values()
            .filter(|(_, one)| is_abrupt && one.copy.to == member);
        let mut running = BTreeSet::from_iter(running.map(|one| one.name));
        running.extend(arriving.map(|(_, one)| format!("the {} of {}", one.noun(), one.unit)));

        let has_copy =
            |unit: &&Unit| last_copy(fleet, unit).is_some_and(|copy| copy.member == member);
        let standbys = fleet.data.keys().filter(has_copy).map(Unit::to_string);
        let is_too_few = self == Self::Evacuation && spare_members(view, member) == Some(0);
        let mut automatic = fleet.protected_units();
        automatic.retain(|unit| is_too_few && fleet.has_auto_failover(unit));
        let lines = [
            list(
                "These jobs need the member",
                names.into_iter().map(str::to_owned),
            ),
            list("These operations are running, and may fail", running),
            list(
                "These have their standby there, and can't fail over without it",
                standbys,
            ),
            list(
                "These can't fail over automatically until the evacuation ends",
                automatic.iter().map(Unit::to_string),
            ),
        ];
        lines.into_iter().flatten().collect()
    }
}

/// Returns the apps that run on `member`, and nowhere else.
pub fn only_on(view: &FleetView<'_>, member: &str) -> Vec<String> {
    let apps = view.apps.iter().filter(|(_, observation)| {
        let running = || {
            observation
                .workloads
                .iter()
                .filter(|one| one.status == Status::Running)
        };
        running().next().is_some() && running().all(|one| is_on(one, member))
    });
    apps.map(|(app, _)| (*app).to_owned()).collect()
}

/// Names the apps that are down, because the evacuation of `member` has stopped them.
pub fn left_by_evacuation(view: &FleetView<'_>, member: &str) -> Option<String> {
    let apps = view.apps.iter().filter(|(app, observation)| {
        let workloads = || observation.workloads.iter();
        !view.fleet.apps[**app].must_stay_off()
            && workloads().any(|one| one.status == Status::Evacuated && is_on(one, member))
            && workloads().all(|one| one.status != Status::Running)
    });
    list(
        MemberWork::Evacuation.heading_of_down(),
        apps.map(|(app, _)| (*app).to_owned()),
    )
}

/// Whether `workload` is on `member`. On a standalone server, workloads have no member name and always match.
fn is_on(workload: &Workload, member: &str) -> bool {
    workload.member.as_deref().is_none_or(|name| name == member)
}

/// Whether Incus migrates the app's workloads in an evacuation. It leaves behind those that use a resource of their
/// member.
fn moves_with_incus(spec: &AppSpec) -> bool {
    let mode = spec.workload.config.get(EVACUATE);
    let mut kinds = spec
        .workload
        .devices
        .values()
        .filter_map(|device| device.get("type"));
    Method::of(spec) != Method::Copy
        && spec.replicas != Replicas::PerNode
        && !mode.is_some_and(|mode| mode.ends_with("stop"))
        && !kinds.any(|kind| kind == "proxy")
        && spec.mounts.is_empty()
        && spec.devices_everywhere.is_empty()
        && ties(spec).is_empty()
}
