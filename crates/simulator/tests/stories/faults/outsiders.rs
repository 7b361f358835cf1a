//! The changes that a person makes with `incus`, and what a newer release or another fleet writes.

use domain_fleet::data::DataRecord;
use domain_fleet::moves::MoveRecord;
use domain_fleet::store::record::Record as _;
use serde_json::{Value, json};
use simulator::server::StoredVolume;

use super::tally;
use crate::checks::fail;
use crate::fleet::FLEET_PROJECT;
use crate::seconds;
use crate::story::{App, Member};
use crate::truth::INSTANCE;
use crate::truth::store;
use crate::world::{PendingDelete, World};

const VOLUMES: &str = "/1.0/storage-pools/local/volumes/custom";

impl World {
    pub(crate) async fn set_protection(&self, app: App, is_on: bool) {
        let patch = json!({ "config": { "security.protection.delete": is_on.to_string() } });
        for workload in self
            .instances(app.name())
            .iter()
            .filter(|workload| workload.is_protected != is_on)
        {
            self.control
                .ask(&format!("PATCH /1.0/instances/{}", workload.name), &patch)
                .await;
        }
    }

    /// Returns the request that deletes a volume, or what is `below` it.
    fn deletion(&self, name: &str, member: &str, below: &str) -> String {
        match self
            .volumes()
            .iter()
            .find(|one| one.is_root && one.name == name && one.member == member)
        {
            Some(disk) => format!("DELETE /1.0/instances/{}{below}", disk.config[INSTANCE]),
            None => format!("DELETE {VOLUMES}/{name}{below}?target={member}"),
        }
    }

    /// Deletes a volume as the user.
    pub(crate) async fn delete_volume(&self, name: &str, member: &str) {
        self.require(self.check_stores());
        let is_it = |volume: &StoredVolume| volume.name == name && volume.member == member;
        let (deleted, others): (Vec<_>, Vec<_>) = self.volumes().into_iter().partition(is_it);
        for deleted in deleted
            .iter()
            .filter_map(store)
            .chain(self.rescued_copies(&deleted))
        {
            self.checks
                .borrow_mut()
                .judge
                .delete_store(&deleted, &self.stores(&others));
        }
        let _pending = PendingDelete::new(self);
        self.control
            .ask(&self.deletion(name, member, ""), &Value::Null)
            .await;
    }

    pub(super) async fn delete_last(&self, prefix: &str) {
        let mut volumes = self.volumes().into_iter();
        if let Some(last) = volumes.rfind(|volume| volume.name.starts_with(prefix)) {
            self.delete_volume(&last.name, &last.member).await;
        } else {
            tally::skip("a deletion by the user", "there is no such volume");
        }
    }

    pub(super) async fn delete_copy(&self) {
        let is_refreshing = self
            .data()
            .and_then(|record| record.standby)
            .is_none_or(|state| state.is_refreshing);
        if is_refreshing || self.reachable(App::Db).is_empty() || self.moving(App::Db).is_some() {
            return tally::skip("the deletion of a copy", "it is in use, or the app is down");
        }
        let ids = self.points().into_iter().flatten().map(|point| point.id);
        self.checks.borrow_mut().copies.destroy(ids);
        for volume in self.volumes() {
            // A request to an offline member takes long, and `db` may lose its own volume meanwhile.
            if volume.name.starts_with("homelab.standby.") && !self.reachable(App::Db).is_empty() {
                self.delete_volume(&volume.name, &volume.member).await;
                // A round may have refreshed the copy while the request waited.
                let mut points = self.points().unwrap_or_default();
                points.retain(|point| point.set.iter().any(|set| volume.name.contains(set)));
                let ids = points.into_iter().map(|point| point.id);
                self.checks.borrow_mut().copies.destroy(ids);
            }
        }
    }

    pub(super) fn add_foreign_backups(&self) {
        let first = self.control.backups().remove(0);
        for minutes in 0..3 {
            self.control
                .add_foreign_backup(first.clone(), seconds(7 * 86_400 + 60 * minutes));
        }
        self.require(self.check_stores());
    }

    pub(super) async fn delete_snapshots(&self) {
        let member = self.member(Member::Source(App::Db));
        for point in self.points().unwrap_or_default() {
            let Some(name) = point.snapshot.filter(|name| name.contains("standby")) else {
                continue;
            };
            let line = self.deletion(
                self.setup.first_volume(),
                &member,
                &format!("/snapshots/{name}"),
            );
            self.control.ask(&line, &Value::Null).await;
            // A refresh that has begun repeats the deletion on the standby.
            let standby = self.data().and_then(|record| record.standby);
            if standby.is_some_and(|state| state.is_refreshing) {
                self.checks
                    .borrow_mut()
                    .copies
                    .destroy(std::iter::once(point.id));
            }
        }
    }

    /// Writes the next revision of a record with a variant that this release lacks. Later it becomes readable, as after
    /// an upgrade.
    pub(super) async fn write_newer_record(&self, app: App, time: u64) {
        let (kind, key, field) = match self.record("move", app) {
            Some(_) => ("move", MoveRecord::KEY, "\"phase\":\""),
            None => ("data", DataRecord::KEY, "\"kind\":\""),
        };
        let record = self
            .record(kind, app)
            .filter(|(_, config)| config[key].contains(field) && !config[key].contains("newer-"));
        let Some((revision, mut readable)) = record else {
            return tally::skip(
                "a record of a newer release",
                "there is no record to replace",
            );
        };
        readable.insert(
            "user.homelab-ops.writer".to_owned(),
            "a newer release".to_owned(),
        );
        let (name, mut newer) = (
            format!("{kind}.{}.r{}", app.unit().key(), revision + 1),
            readable.clone(),
        );
        newer.insert(
            key.to_owned(),
            readable[key].replace(field, &format!("{field}newer-")),
        );
        self.control.put_profile(FLEET_PROJECT, &name, newer);
        self.last_for(time).await;
        if !self.control.profiles(FLEET_PROJECT, &name).contains_key("") {
            return self.require(fail("the record of a newer release was replaced", name));
        }
        self.control.put_profile(FLEET_PROJECT, &name, readable);
    }
}
