//! Finds the order in which apps start, from their `needs`. They stop in the reverse order.
//!
//! `network_of` counts as a need. In a stack in which no app has `needs`, each app needs the next older one: OpenTofu has
//! created them in the order of their `depends_on`.

mod order;

use std::collections::{BTreeMap, BTreeSet};

use domain_spec::app::{AppSpec, AppType};
use domain_spec::value::issue::{Issue, attribute};

use crate::store::{AppRecord, Fleet};
use crate::unit::Unit;

pub use order::Order;

impl AppRecord {
    /// Returns the app's `needs`, if it has that attribute.
    pub fn declared_needs(&self) -> Option<&BTreeSet<String>> {
        self.resume_info()?.needs.as_ref()
    }

    /// Returns the names in `needs` and `network_of`.
    pub fn needs(&self) -> impl Iterator<Item = &str> {
        let declared = self.declared_needs().into_iter().flatten();
        declared.map(String::as_str).chain(self.network_of())
    }
}

impl Fleet {
    /// Returns the existing apps in the `needs` of `record`. Omits the agent, which Incus starts and stops.
    pub fn needed_apps<'a>(
        &'a self,
        record: &'a AppRecord,
    ) -> impl Iterator<Item = (&'a str, &'a AppRecord)> {
        let names = record.declared_needs().into_iter().flatten();
        names.filter_map(|name| {
            let need = self.apps.get(name).filter(|need| !need.is_destroyed())?;
            (need.spec()?.r#type != AppType::Agent).then_some((name.as_str(), need))
        })
    }

    /// Whether any of `apps` has the attribute `needs`.
    pub fn declares_needs(&self, apps: &[String]) -> bool {
        let mut records = apps.iter().filter_map(|app| self.apps.get(app));
        records.any(|record| record.declared_needs().is_some())
    }

    /// Sorts `apps` by their needs alone.
    pub fn order_by_needs(&self, apps: Vec<String>) -> Order {
        Order::new(apps, |app| self.needs_of(app))
    }

    /// Returns the order in which all apps of `units` start.
    pub fn start_order<'a>(&self, units: impl IntoIterator<Item = &'a Unit>) -> Order {
        let (mut all, mut older) = (Vec::new(), BTreeMap::new());
        for unit in units {
            let mut apps = unit.apps(self);
            // An app that is leaving its stack belongs to two units.
            apps.retain(|app| !all.contains(app));
            if !self.declares_needs(&apps) {
                older.extend(apps.iter().skip(1).cloned().zip(apps.iter().cloned()));
            }
            all.extend(apps);
        }
        Order::new(all, |app| {
            let needs = self.needs_of(app).into_iter();
            needs.chain(older.get(app).cloned()).collect()
        })
    }

    /// Puts each unit after those that have an app which it needs.
    pub fn order_of_units(&self, units: Vec<Unit>) -> Order<Unit> {
        Order::new(units, |unit| {
            let apps = unit.apps(self).into_iter();
            let needs = apps.flat_map(|app| self.needs_of(&app));
            needs.map(|need| self.unit_of(&need)).collect()
        })
    }

    fn needs_of(&self, app: &str) -> BTreeSet<String> {
        let needs = self.apps.get(app).into_iter().flat_map(AppRecord::needs);
        needs.map(str::to_owned).collect()
    }

    /// Refuses a circle, and a new need that is no app. A need that was destroyed later only orders nothing.
    pub fn check_needs(&self, spec: &AppSpec, needs: Option<&BTreeSet<String>>) -> Vec<Issue> {
        let (app, declared) = (&spec.name, needs.into_iter().flatten());
        let (earlier, mut issues) = (self.needs_of(app), Vec::new());
        for need in declared.clone().filter(|need| !earlier.contains(*need)) {
            let record = self.apps.get(need).filter(|one| one.entry.is_some());
            if record.is_some_and(|record| !record.is_destroyed()) {
                continue;
            }
            let detail = if self.has_job(need) {
                format!("{need} is a job. Name it in `depends_on` instead.")
            } else {
                "Write `needs = [homelab_app.NAME.name]`, so that OpenTofu creates that app first."
                    .to_owned()
            };
            let summary = format!("App {app} needs the app {need}, which doesn't exist");
            issues.push(Issue::new(attribute("needs"), summary, detail));
        }
        let owner = spec.networking.network_of.iter();
        let direct = declared.map(|need| ("needs", need));
        for (name, need) in direct.chain(owner.map(|owner| ("network_of", owner))) {
            if let Some(chain) = self.chain(need, app, &mut BTreeSet::new()) {
                issues.push(Issue::new(
                    attribute(name),
                    "The apps need each other in a circle",
                    format!(
                        "App {app} needs {}. Remove one of these from `needs` or `network_of`.",
                        chain.join(", which needs ")
                    ),
                ));
            }
        }
        issues
    }

    /// Returns the apps through which `from` needs `to`, with both ends.
    fn chain<'a>(
        &'a self,
        from: &'a str,
        to: &str,
        visited: &mut BTreeSet<&'a str>,
    ) -> Option<Vec<&'a str>> {
        if from == to {
            return Some(vec![from]);
        }
        let record = self.apps.get(from).filter(|_| visited.insert(from))?;
        let mut needs = record.needs().filter(|_| !record.is_destroyed());
        let rest = needs.find_map(|need| self.chain(need, to, visited))?;
        Some([vec![from], rest].concat())
    }
}
