//! Indexes the instance list by app, so that observing all apps walks the list only once.

use std::collections::BTreeMap;
use std::sync::Arc;

use domain_spec::app::oci::Config;
use domain_spec::app::{KEY_PREFIX, key};
use domain_spec::stack;

use super::{ListedInstance, Member, Observation, classify};
use crate::store::rollout_record::RolloutRecord;
use crate::unit::{Unit, UnitsByMember};

/// An index of Incus's instance list. Each `usize` in a `Vec` is a position in that list.
#[derive(Debug, Clone, Default)]
pub struct Index {
    /// The instances relevant to each app. For the app `web`, these are the instances whose config names `web` as their
    /// app, and all instances called `web-…`, because their names could collide with a new workload.
    by_app: BTreeMap<String, Vec<usize>>,
    /// The instances on members that don't answer.
    unclear: Vec<usize>,
    /// The number of instances on each member.
    load: BTreeMap<String, usize>,
    units: Arc<UnitsByMember>,
}

impl Index {
    pub fn new(seen: &[ListedInstance]) -> Self {
        let mut by_app: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        let mut load: BTreeMap<&str, usize> = BTreeMap::new();
        let (mut unclear, mut units) = (Vec::new(), UnitsByMember::new());
        for (position, instance) in seen.iter().enumerate() {
            if let Some(member) = &instance.member {
                *load.entry(member).or_default() += 1;
                units
                    .entry(member.clone())
                    .or_default()
                    .extend(unit(instance));
            }
            let Some(config) = &instance.config else {
                unclear.push(position);
                continue;
            };
            let by_name = instance
                .name
                .match_indices('-')
                .map(|(end, _)| &instance.name[..end]);
            let by_key = config.get(key::APP).or(config.get(key::RESCUE_OF));
            for app in by_name.chain(by_key.map(String::as_str)) {
                let positions = by_app.entry(app).or_default();
                if positions.last() != Some(&position) {
                    positions.push(position);
                }
            }
        }
        Self {
            by_app: owned(by_app),
            unclear,
            load: owned(load),
            units: Arc::new(units),
        }
    }

    /// Returns the name and the config of each instance that may be a workload of `app`.
    pub fn configs<'a>(
        &'a self,
        app: &str,
        seen: &'a [ListedInstance],
    ) -> impl Iterator<Item = (&'a String, &'a Config)> {
        let positions = self.by_app.get(app).into_iter().flatten();
        let near = positions.filter_map(|position| seen.get(*position));
        near.filter_map(|one| Some((&one.name, one.config.as_ref()?)))
    }

    /// Returns the observation of `app`. `seen` must be the same list that was passed to [`Index::new`].
    pub fn of_app(
        &self,
        app: &str,
        seen: &[ListedInstance],
        members: &[Member],
        rollout_record: &RolloutRecord,
    ) -> Observation {
        let positions = self
            .by_app
            .get(app)
            .into_iter()
            .flatten()
            .chain(&self.unclear);
        let near: Vec<&ListedInstance> = positions
            .filter_map(|position| seen.get(*position))
            .collect();
        Observation {
            load: self.load.clone(),
            units: Arc::clone(&self.units),
            ..classify::of_app(app, &near, members, rollout_record)
        }
    }
}

/// Returns the observation of `app`. To observe several apps, build one [`Index`] instead.
pub fn of_app(
    app: &str,
    seen: &[ListedInstance],
    members: &[Member],
    rollout_record: &RolloutRecord,
) -> Observation {
    Index::new(seen).of_app(app, seen, members, rollout_record)
}

/// Returns the app or stack that an instance counts as for placement. A user's own instance counts as an app. Our
/// temporary instances, such as restic's, don't count.
fn unit(instance: &ListedInstance) -> Option<Unit> {
    let config = instance.config.as_ref()?;
    let is_ours = || config.keys().any(|key| key.starts_with(KEY_PREFIX));
    match (config.get(stack::KEY), config.get(key::APP)) {
        (Some(stack), _) => Some(Unit::Stack(stack.clone())),
        (None, Some(app)) => Some(Unit::App(app.clone())),
        (None, None) => (!is_ours()).then(|| Unit::App(instance.name.clone())),
    }
}

fn owned<T>(map: BTreeMap<&str, T>) -> BTreeMap<String, T> {
    map.into_iter()
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

/// Returns the configs of the instances of an app.
pub fn configs_of_app<'a>(app: &str, instances: &'a [ListedInstance]) -> Vec<&'a Config> {
    let configs = instances.iter().filter_map(|one| one.config.as_ref());
    configs
        .filter(|config| config.get(key::APP).is_some_and(|name| name == app))
        .collect()
}
