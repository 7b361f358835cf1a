//! Reads the true state of a story's cluster without a request: workloads, volumes and stored records.

use std::collections::BTreeMap;

use domain_fleet::data::DataRecord;
use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::moves::MoveRecord;
use domain_fleet::store::record::Record as _;
use judge::{Place, Store, Values};
use simulator::server::{StoredVolume, TrueInstance};

use crate::fleet::FLEET_PROJECT;
use crate::fleet::ROOT_DISK;
use crate::story::{App, Member};
use crate::world::World;

pub(crate) const INSTANCE: &str = "instance";

/// Returns the name of the live volume whose data `volume` holds.
pub(crate) fn origin(volume: &StoredVolume) -> &str {
    volume
        .config
        .get("user.homelab-ops.origin")
        .unwrap_or(&volume.name)
}

/// Returns what a user could read from a volume. The judge knows each live volume as an app of its own.
pub(crate) fn store(volume: &StoredVolume) -> Option<Store> {
    let member = volume.member.clone();
    let role = volume
        .name
        .strip_prefix("homelab.")
        .and_then(|rest| rest.split('.').next());
    let place = match role {
        None => Place::Live { member },
        Some("rescue") => Place::Rescue { member },
        // A value that is only here counts as lost, unless a disk was destroyed.
        Some("retired") => Place::Copy { member },
        Some(_) => return None,
    };
    volume.is_complete.then(|| Store {
        app: origin(volume).to_owned(),
        place,
        values: volume.records.clone(),
    })
}

/// Gives a root disk the name of its volume, as the manual describes it. Only `db` keeps one.
fn name_root_disk(volume: &mut StoredVolume) {
    let name = match Vec::from_iter(volume.name.split('-'))[..] {
        ["db", _] | ["homelab", "disk", _] => ROOT_DISK.to_owned(),
        ["homelab", role, id, index, _] => format!("homelab.{role}.{id}.{index}-root_disk"),
        _ => format!("{}-root_disk", volume.name.replace('-', ".")),
    };
    let instance = std::mem::replace(&mut volume.name, name);
    volume.config = [
        (INSTANCE.to_owned(), instance),
        ("user.homelab-ops.origin".to_owned(), ROOT_DISK.to_owned()),
    ]
    .into();
}

impl World {
    /// Returns the custom volumes and the root disks of `db`. A root disk has the key [`INSTANCE`].
    pub(crate) fn volumes(&self) -> Vec<StoredVolume> {
        let mut all = self.control.stored_volumes();
        all.iter_mut()
            .filter(|one| one.is_root)
            .for_each(name_root_disk);
        all
    }

    pub(crate) fn instances(&self, app: &str) -> Vec<TrueInstance> {
        let mut all = self.control.instances_with("user.homelab-ops.app", app);
        // An interrupted rollout leaves the key on the carrier of a disk.
        all.retain(|one| one.is_running || !one.name.starts_with("homelab-disk-"));
        all
    }

    /// Returns the workloads of the apps that have data.
    pub(crate) fn writers(&self) -> impl Iterator<Item = TrueInstance> {
        App::WITH_DATA
            .into_iter()
            .flat_map(|app| self.instances(app.name()))
    }

    /// Returns the workloads that answer a client.
    pub(crate) fn reachable(&self, app: App) -> Vec<TrueInstance> {
        let mut all = self.instances(app.name());
        all.retain(|workload| self.is_serving(workload) && self.control.answers(&workload.member));
        all
    }

    /// Whether a workload answers at least the clients on its own member.
    pub(crate) fn is_serving(&self, workload: &TrueInstance) -> bool {
        workload.is_running
            && !workload.is_broken
            && !self.lan.is_cut_off(&workload.member, &workload.name)
    }

    /// Returns the revision and the config of the latest profile `<kind>.<unit>.r<N>`, unless it is an end mark.
    pub(crate) fn record(&self, kind: &str, app: App) -> Option<(u64, BTreeMap<String, String>)> {
        let all = self
            .control
            .profiles(FLEET_PROJECT, &format!("{kind}.{}.r", app.unit().key()));
        all.into_iter()
            .filter_map(|(revision, config)| Some((revision.parse().ok()?, config)))
            .max()
            .filter(|(_, config)| !config.contains_key("user.homelab-ops.ended"))
    }

    pub(crate) fn moving(&self, app: App) -> Option<MoveRecord> {
        serde_json::from_str(self.record("move", app)?.1.get(MoveRecord::KEY)?).ok()
    }

    /// Returns the points of `db` that `homelabctl snapshots` knows, oldest first. `None` if their record is unreadable.
    pub(crate) fn points(&self) -> Option<Vec<Point>> {
        Some(self.data()?.points)
    }

    pub(crate) fn data(&self) -> Option<DataRecord> {
        let Some((_, config)) = self.record("data", App::Db) else {
            return Some(DataRecord::default());
        };
        // The user also has the newer release that may have written the record.
        serde_json::from_str(&config.get(DataRecord::KEY)?.replace("newer-", "")).ok()
    }

    pub(crate) fn newest_copy(&self) -> Option<Point> {
        self.points()?
            .into_iter()
            .rfind(|point| point.kind == PointKind::Copy)
    }

    /// Whether the cluster has lost the live data of `db` and its copies.
    pub(crate) fn has_only_backups(&self) -> bool {
        let is_left = |volume: &StoredVolume| {
            volume.name == self.setup.first_volume() || volume.name.starts_with("homelab.standby.")
        };
        self.moving(App::Db).is_none()
            && !self.control.backups().is_empty()
            && !self.volumes().iter().any(is_left)
    }

    /// Returns the live volumes that have had data and are gone. A plan sees none while a move switches the volumes.
    pub(crate) fn lost_volumes(&self, app: App) -> Vec<String> {
        let (mut names, volumes) = (self.setup.volumes(app), self.volumes());
        let is_switching = self.moving(app).is_some_and(|record| record.owns_apps());
        let judge = &self.checks.borrow().judge;
        names.retain(|name| {
            !is_switching
                && volumes.iter().all(|one| one.name != *name)
                && !judge.held_at(name, self.began.elapsed()).is_empty()
        });
        names
    }

    /// Returns what a point holds of the live volume `name`. `None` if that is missing or torn.
    pub(crate) fn content(
        &self,
        point: &Point,
        name: &str,
        volumes: &[StoredVolume],
    ) -> Option<Values> {
        if point.kind == PointKind::Backup {
            let mut backups = self.control.backups().into_iter();
            let mut backup =
                backups.find(|backup| backup.id.starts_with(&point.id) && backup.is_complete)?;
            return backup.paths.remove(&format!("/data/{name}"));
        }
        let is_in_set = |volume: &StoredVolume| {
            point.kind == PointKind::Upgrade
                || point.set.iter().all(|set| volume.name.contains(set))
        };
        let mut holders = volumes.iter().filter(|volume| {
            volume.member == point.member && origin(volume) == name && is_in_set(volume)
        });
        let records = match &point.snapshot {
            None => {
                let is_whole = |volume: &&StoredVolume| {
                    store(volume).is_some()
                        || volume.is_complete && volume.name.starts_with("homelab.copy.")
                };
                &holders.find(is_whole)?.records
            }
            Some(name) => {
                let mut snapshots = holders.flat_map(|volume| &volume.snapshots);
                &snapshots
                    .find(|snapshot| snapshot.name == *name && snapshot.is_complete)?
                    .records
            }
        };
        Some(records.clone())
    }

    /// Returns the listed snapshots of the copies that have become rescue volumes. A refresh may have torn the rest.
    pub(crate) fn rescued_copies(&self, volumes: &[StoredVolume]) -> Vec<Store> {
        let mut stores = Vec::new();
        for point in self.points().unwrap_or_default() {
            if point.kind == PointKind::Rescue && point.snapshot.is_some() {
                stores.extend(point.volumes.iter().filter_map(|source| {
                    Some(Store {
                        app: source.name.clone(),
                        place: Place::Copy {
                            member: point.member.clone(),
                        },
                        values: self.content(&point, &source.name, volumes)?,
                    })
                }));
            }
        }
        stores
    }

    /// Returns the live volumes and rescue volumes among `volumes`, the listed copies, and the backups.
    pub(crate) fn stores(&self, volumes: &[StoredVolume]) -> Vec<Store> {
        let mut stores: Vec<Store> = volumes.iter().filter_map(store).collect();
        stores.extend(self.rescued_copies(volumes));
        for backup in self
            .control
            .backups()
            .into_iter()
            .filter(|backup| backup.is_complete)
        {
            stores.extend(backup.paths.into_iter().map(|(path, values)| Store {
                app: path.trim_start_matches("/data/").to_owned(),
                place: Place::Backup,
                values,
            }));
        }
        for volume in volumes
            .iter()
            .filter(|volume| volume.name.starts_with("homelab.standby."))
        {
            let complete = volume
                .snapshots
                .iter()
                .filter(|snapshot| snapshot.is_complete);
            stores.extend(complete.map(|snapshot| Store {
                app: origin(volume).to_owned(),
                place: Place::Copy {
                    member: volume.member.clone(),
                },
                values: snapshot.records.clone(),
            }));
        }
        stores
    }

    /// Returns the name of the member that has a role now.
    pub(crate) fn member(&self, role: Member) -> String {
        let mut candidates = Vec::new();
        let (app, index) = match role {
            Member::Source(app) => (app, 0),
            Member::Target(app) => (app, 1),
            Member::Third(app) => (app, 2),
            Member::Acting => {
                candidates.push(self.traffic.clocks().acting.clone());
                (App::Db, 0)
            }
        };
        candidates.extend(
            self.moving(app)
                .into_iter()
                .flat_map(|record| [record.copy.from, record.copy.to]),
        );
        let newest = self
            .instances(app.name())
            .into_iter()
            .max_by_key(|workload| workload.started_at.clone());
        candidates.extend(newest.map(|workload| workload.member));
        candidates.extend(
            self.newest_copy()
                .filter(|_| app == App::Db)
                .map(|point| point.member),
        );
        let mut members = self.control.members();
        members.sort_by_key(|member| {
            candidates
                .iter()
                .position(|name| name == member)
                .unwrap_or(usize::MAX)
        });
        members.swap_remove(index.min(members.len() - 1))
    }
}
