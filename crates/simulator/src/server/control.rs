//! Lets a test fail members, crash instances and send requests as an administrator.

mod network;
mod repository;
pub(super) mod truth;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use http::{HeaderMap, Method, Uri};
use serde_json::Value;

use super::call::Call;
use super::forward::Forward;
use super::state::{Profile, key};
use super::{Incus, StoredVolume, instance, member, route, trust};

/// A test's handle on the simulated cluster.
#[derive(Clone)]
pub struct Control(pub(super) Arc<Incus>);

impl Control {
    /// Cuts a member off the network. Its instances keep running.
    pub fn cut_off(&self, member: &str) {
        member::cut_off(&self.0, member, true);
    }

    /// Ends an election of the database leader, after which Incus lists all members as Offline for some seconds.
    pub fn elect_leader(&self) {
        self.0.state().election_ends = Some(tokio::time::Instant::now());
    }

    /// Powers a member off, which stops its instances.
    pub fn power_off(&self, member: &str) {
        member::cut_off(&self.0, member, false);
    }

    /// Shuts a member down in order: its instances stop, each with an event, and then the member is off.
    pub fn shut_down(&self, member: &str) {
        member::shut_down(&self.0, member);
    }

    /// Stops an instance of the default project as a power cut does, if Incus then fails to start it at boot.
    pub fn miss_autostart(&self, name: &str) {
        let of = ("default".to_owned(), name.to_owned());
        self.0.state().change(&of, |instance| {
            (instance.power, instance.pid) = (instance::Power::Stopped, 0)
        });
    }

    /// Switches the NAS of all shares on or off. That affects only later starts.
    pub fn set_nas_reachable(&self, is_reachable: bool) {
        self.0.state().is_nas_off = !is_reachable;
    }

    /// Reconnects a member. After a power cut, it starts the instances that have `boot.autostart=true`, and those
    /// without that key that were running.
    pub fn bring_back(&self, member: &str) {
        member::come_back(&self.0, member);
    }

    /// Adds an empty member, as a join does.
    pub fn add_member(&self, name: &str) {
        let mut state = self.0.state();
        state
            .members
            .push(member::Member::new(name.to_owned(), Weak::new()));
        state.trust_member(name, trust::fingerprint(name));
    }

    /// Claims the support for OCI containers that backups need, which Incus 6.0.4 lacks.
    pub fn allow_restic(&self) {
        self.0
            .state()
            .later_extensions
            .push("instance_oci_entrypoint");
    }

    /// Creates or replaces a profile that no instance uses. No request can come in between, and no event is sent.
    pub fn put_profile(&self, project: &str, name: &str, config: BTreeMap<String, String>) {
        let profile = Profile {
            config,
            ..Profile::default()
        };
        self.0.state().profiles.insert(key(project, name), profile);
    }

    /// Hides this member's instances from the next instance list. Real Incus can omit instances while they move.
    pub fn omit_from_next_list(&self, member: &str) {
        self.0.state().omitted = Some(member.to_owned());
    }

    /// Crashes an instance of the default project.
    pub fn crash(&self, name: &str) {
        instance::power::crash(&self.0, &("default".to_owned(), name.to_owned()), "crashed");
    }

    pub fn members(&self) -> Vec<String> {
        let state = self.0.state();
        let members = state.members.iter();
        members.map(|member| member.name.clone()).collect()
    }

    /// Whether a member is reachable.
    pub fn answers(&self, member: &str) -> bool {
        self.0.state().answers(member)
    }

    /// Returns the true state of all instances as a JSON list, including those on unreachable members.
    pub fn instances(&self) -> Bytes {
        instance::list_unfiltered(&self.0)
    }

    /// Writes `records` to all volumes of a running instance of the default project. Returns false if the instance has
    /// no volume, or is stopped or frozen.
    pub fn write(&self, name: &str, records: impl IntoIterator<Item = u64> + Clone) -> bool {
        let state = &mut *self.0.state();
        let instance = state
            .instances
            .get_mut(&("default".to_owned(), name.to_owned()));
        let Some(instance) = instance.filter(|one| one.power == instance::Power::Running) else {
            return false;
        };
        if instance.root_volume.is_none() {
            instance.records.extend(records.clone());
        }
        let attached = state
            .volumes
            .iter_mut()
            .filter(|volume| volume.is_attached_to(instance));
        attached
            .map(|volume| volume.head.records.extend(records.clone()))
            .count()
            > 0
    }

    /// Returns the records in each volume of an instance of the default project.
    pub fn read(&self, name: &str) -> Vec<BTreeSet<u64>> {
        let state = self.0.state();
        let instance = state
            .instances
            .get(&("default".to_owned(), name.to_owned()));
        let attached = state
            .volumes
            .iter()
            .filter(|volume| instance.is_some_and(|one| volume.is_attached_to(one)));
        attached.map(|volume| volume.head.records.clone()).collect()
    }

    /// Returns the network forwards of all members, as Incus lists them.
    pub fn forwards(&self) -> Value {
        self.0.state().forwards.iter().map(Forward::shown).collect()
    }

    /// Deletes all network forwards. No event is sent.
    pub fn lose_forwards(&self) {
        self.0.state().forwards.clear();
    }

    /// Returns the custom volumes of all pools and members, as Incus lists them.
    pub fn volumes(&self) -> Value {
        let state = self.0.state();
        state.volumes.iter().map(|one| one.shown(&state)).collect()
    }

    /// Returns what each custom volume and its snapshots really hold, also on unreachable members.
    pub fn stored_volumes(&self) -> Vec<StoredVolume> {
        let state = self.0.state();
        state.volumes.iter().map(StoredVolume::of).collect()
    }

    /// Counts a torn snapshot of the volumes of a set as complete, because a user has accepted its files as they are.
    pub fn accept_snapshot(&self, set: &str, snapshot: &str) {
        let mut state = self.0.state();
        for volume in state
            .volumes
            .iter_mut()
            .filter(|one| one.name.contains(set))
        {
            volume.accept_snapshot(snapshot);
        }
    }

    /// Fills a member's local pools, so that snapshots and copies there fail. Writes still succeed.
    pub fn fill_pool(&self, member: &str) {
        self.0.state().set_full(member, true);
    }

    /// Gives a member a GPU. All members then list their hardware.
    pub fn add_gpu(&self, member: &str) {
        let mut state = self.0.state();
        let named = state.members.iter_mut().filter(|one| one.name == member);
        named.for_each(|one| one.has_gpu = true);
    }

    /// Undoes [`Self::fill_pool`].
    pub fn free_pool(&self, member: &str) {
        self.0.state().set_full(member, false);
    }

    /// Sends a request such as `DELETE /1.0/instances/web` and waits for its operation, if any. Returns `Null` if
    /// `line` cannot be parsed.
    pub async fn ask(&self, line: &str, body: &Value) -> Value {
        let (method, address) = line.split_once(' ').unwrap_or_default();
        let answer = self.answer(method, address, body).await;
        match answer["operation"].as_str().unwrap_or_default() {
            "" => answer,
            operation => {
                let path = operation.split('?').next().unwrap_or_default();
                let wait = format!("{path}/wait");
                self.answer("GET", &wait, &Value::Null).await
            }
        }
    }

    async fn answer(&self, method: &str, address: &str, body: &Value) -> Value {
        let (Ok(method), Ok(uri)) = (method.parse::<Method>(), address.parse::<Uri>()) else {
            return Value::Null;
        };
        let call = Call::new(&method, &uri, HeaderMap::new(), body.to_string().into());
        let answer = route::answer(&self.0, &call).await;
        serde_json::from_slice(&answer.body).unwrap_or_default()
    }
}
