//! Looks up the declared data protection of an app or a stack, such as its backup, standby and failover settings.

use std::collections::BTreeSet;

use domain_spec::app::AppSpec;
use domain_spec::protection::{Backup, Protection, Standby};

use crate::store::Fleet;
use crate::unit::Unit;

/// Sets `AppRecord::forbids_autostart`.
pub(crate) fn mark_autostart(fleet: &mut Fleet) {
    let has_agent = fleet.agent().is_some();
    let project = fleet.project_of_spread_agents();
    let project_of_agents = fleet.project_of_equal_agents();
    let is_forbidden = |app: &&String| {
        let unit = fleet.unit_of(app);
        fleet.apps[*app].stopped().is_some()
            || fleet.apps[*app].network_of().is_some()
            || fleet.needed_apps(&fleet.apps[*app]).next().is_some()
                && project_of_agents.is_some_and(|project| fleet.is_in_project(&unit, project))
            || has_agent && fleet.standby(&unit).is_some()
            || fleet.backup(&unit).is_some()
                && project.is_some_and(|project| fleet.is_in_project(&unit, project))
            || fleet
                .moves
                .get(&unit)
                .is_some_and(|(_, record)| record.is_on_trial())
    };
    for app in Vec::from_iter(fleet.apps.keys().filter(is_forbidden).cloned()) {
        fleet.apps.entry(app).or_default().forbids_autostart = true;
    }
}

impl Fleet {
    /// Returns the agents' project, if agents have run on several members and any of them may become the acting one.
    /// Only then do the agents, instead of Incus, start the apps that have just a `backup`. Otherwise Incus's autostart
    /// is safer, and a restore would gain nothing.
    fn project_of_spread_agents(&self) -> Option<&str> {
        let (_, agent) = self.agent()?;
        let slots = agent.rollout_record.slots.values();
        let is_spread = slots.filter(|slot| slot.serving.is_some()).count() > 1;
        self.project_of_equal_agents().filter(|_| is_spread)
    }

    /// Returns the agents' project, if any of them may become the acting one. Only then do the agents start the apps that
    /// have `needs`. With a `primary`, the outage of that member would keep those apps off on all members.
    fn project_of_equal_agents(&self) -> Option<&str> {
        let (_, agent) = self.agent()?;
        let project = agent.entry.as_ref()?.project.as_deref();
        project.filter(|_| agent.spec().is_some_and(|spec| spec.primary.is_none()))
    }

    /// Whether the agent will start the workloads of `spec` because of a `backup`, once `spec` is published in `project`.
    pub fn starts_for_backup(&self, spec: &AppSpec, project: &str) -> bool {
        let backup = match Unit::of(spec) {
            Unit::App(_) => spec.protection.backup.as_ref(),
            stack @ Unit::Stack(_) => self.backup(&stack),
        };
        backup.is_some() && self.project_of_spread_agents() == Some(project)
    }

    /// Whether the agents maintain a network lease for the unit.
    pub fn needs_network_lease(&self, unit: &Unit) -> bool {
        self.has_auto_failover(unit) && self.agent().is_some()
    }

    /// Whether any unit needs a network lease, or any member has yet to release one.
    pub fn uses_network_leases(&self) -> bool {
        let mut units = self.protected_units().into_iter();
        self.lease_members.values().any(|member| member.is_guarding)
            || units.any(|unit| self.needs_network_lease(&unit))
    }

    /// Returns the protection of an app or a stack, unless that is destroyed or unreadable.
    pub fn protection(&self, unit: &Unit) -> Option<&Protection> {
        match unit {
            Unit::App(name) => {
                let record = self
                    .apps
                    .get(name)
                    .filter(|record| !record.is_destroyed())?;
                record
                    .spec()
                    .filter(|spec| spec.stack.is_none())
                    .map(|spec| &spec.protection)
            }
            Unit::Stack(name) => self.stack(name)?.spec.as_ref().map(|spec| &spec.protection),
        }
    }

    pub fn standby(&self, unit: &Unit) -> Option<&Standby> {
        self.protection(unit)?.standby.as_ref()
    }

    pub fn has_auto_failover(&self, unit: &Unit) -> bool {
        self.protection(unit)
            .is_some_and(Protection::has_auto_failover)
    }

    pub fn backup(&self, unit: &Unit) -> Option<&Backup> {
        self.protection(unit)?.backup.as_ref()
    }

    /// Returns the units that declare a protection, or still have a record of one.
    pub fn protected_units(&self) -> BTreeSet<Unit> {
        let apps = self.apps.iter().filter(|(_, record)| {
            record
                .spec()
                .is_some_and(|spec| spec.protection.is_active())
        });
        let apps = apps.map(|(name, _)| Unit::App(name.clone()));
        let stacks = self.stacks.keys().cloned().map(Unit::Stack);
        let declared = apps
            .chain(stacks)
            .filter(|unit| self.protection(unit).is_some_and(Protection::is_active));
        declared.chain(self.data.keys().cloned()).collect()
    }

    /// Returns the published specs of a unit's apps.
    pub fn specs_of<'a>(&'a self, unit: &Unit) -> impl Iterator<Item = &'a AppSpec> + use<'a> {
        unit.apps(self)
            .into_iter()
            .filter_map(|app| self.apps.get(&app)?.spec())
    }
}
