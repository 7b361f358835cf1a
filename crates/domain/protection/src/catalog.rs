//! Lists the restore points of a unit (an app or a stack), and chooses the default for a command that gets no id. A
//! point is a complete earlier state of the data: a snapshot, a copy, rescue volumes or a backup.

use domain_fleet::data::backup::stored::StoredBackup;
use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::report::in_seconds;
use domain_fleet::retired;
use domain_fleet::site::Site;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::Source;
use domain_spec::app::key;

use super::backup::repository::Ownership;
use super::report::last_backup;
use super::{collector, disposal, failed_upgrade, unused};

#[derive(Debug, Clone)]
pub struct Catalog {
    pub site: Site,
    pub unit: Unit,
    /// The name of another app, stack or volume whose points are listed instead of the unit's own (`--from`).
    from: Option<String>,
    /// The snapshots, copies and volumes in the cluster.
    pub local: Vec<Point>,
    /// Oldest first.
    pub backups: Vec<StoredBackup>,
    pub ownership: Ownership,
}

impl Catalog {
    /// Returns a catalog without backups.
    pub fn new(site: Site, unit: &Unit, from: Option<&str>) -> Self {
        let mut catalog = Self {
            site,
            unit: unit.clone(),
            from: from.map(str::to_owned),
            local: Vec::new(),
            backups: Vec::new(),
            ownership: Ownership::default(),
        };
        let site = &catalog.site;
        let recorded =
            site.fleet.data.iter().flat_map(|(owner, (_, record))| {
                record.points.iter().map(move |point| (owner, point))
            });
        // Include the copy of a waiting move. That copy is not recorded as a point until the restore records it.
        let moving = site.fleet.moves.get(unit);
        let orphan = moving
            .and_then(|(_, moving)| moving.surviving_data(site))
            .filter(|orphan| recorded.clone().all(|(_, one)| one.id != orphan.id));
        let selected = recorded
            .chain(orphan.iter().map(|point| (unit, point)))
            .filter_map(|(owner, point)| catalog.select(owner, point))
            .filter(|point| point.exists(&site.volumes));
        let retired = retired::sets(&site.volumes).into_iter().filter_map(|set| {
            let mut point = catalog.select(&set.unit, &set.point)?;
            let is_kept = collector::is_last_holder(&site.fleet, &site.volumes, &set);
            point.expires = point.expires.filter(|_| !is_kept);
            let is_recorded =
                |(volume, _): &(_, _)| disposal::is_rescue(&site.fleet, &set.unit, volume);
            (!set.volumes.iter().any(is_recorded)).then_some(point)
        });
        catalog.local = selected
            .chain(retired)
            .chain(from.and_then(|old| unused::point(site, old)))
            .collect();
        catalog
    }

    /// Adds the backups that belong in this catalog. `all` are all backups in the repository.
    pub fn add_backups(&mut self, all: Vec<StoredBackup>) {
        self.ownership = Ownership::of(&self.site.fleet, &self.unit, &all);
        let select = |one: StoredBackup| {
            Some(StoredBackup {
                point: self.select(&Unit::parse(&one.host)?, &one.point)?,
                ..one
            })
        };
        self.backups = all.into_iter().filter_map(select).collect();
    }

    /// Returns the part of `owner`'s point that belongs in this catalog. An app keeps its points when it joins or
    /// leaves a stack.
    fn select(&self, owner: &Unit, point: &Point) -> Option<Point> {
        if self
            .from
            .as_ref()
            .map_or(*owner == self.unit, |from| owner.name() == from)
        {
            return Some(point.clone());
        }
        let belongs = |source: &&Source| match (&self.from, source.keys.get(key::APP)) {
            (Some(from), app) => source.name == *from || app == Some(from),
            (None, app) => self.site.apps.iter().any(|(own, _)| Some(own) == app),
        };
        let volumes = Vec::from_iter(point.volumes.iter().filter(belongs).cloned());
        volumes.first()?;
        let mut images = point.images.clone();
        images.retain(|app, _| {
            volumes
                .iter()
                .any(|source| source.keys.get(key::APP) == Some(app))
        });
        Some(Point {
            bytes: point.bytes.filter(|_| volumes.len() == point.volumes.len()),
            volumes,
            images,
            ..point.clone()
        })
    }

    pub fn points(&self) -> impl Iterator<Item = &Point> {
        self.local
            .iter()
            .chain(self.backups.iter().map(|one| &one.point))
    }

    /// Whether the choice of a point depends on the backups.
    pub fn needs_backups(&self, id: Option<&str>) -> bool {
        match id {
            Some(_) => self.choose(id).is_err(),
            None => self.preferred().is_none(),
        }
    }

    /// Returns the point with this id, or else the default one.
    pub fn choose(&self, id: Option<&str>) -> Result<&Point, String> {
        if let Some(id) = id {
            let found = self
                .points()
                .find(|point| point.id == id || point.snapshot.as_deref() == Some(id));
            return found.ok_or_else(|| self.lacks(&format!("nothing with the id {id:?}")));
        }
        if let Some(point) = self.preferred() {
            return Ok(point);
        }
        let backup = self.newest_backup()?;
        let is_lost = self.from.is_some() || self.site.check_complete(&self.unit).is_err();
        // A standby copy nearly always has the damage already, so it counts only if the data is lost or `--from` is
        // set. Of the snapshots, only the one in `before_upgrade` counts: after a failed upgrade, a later one may be
        // damaged too.
        let is_useful = |point: &&Point| match point.kind {
            PointKind::Copy => is_lost,
            _ if point.is_incomplete => false,
            _ => self
                .site
                .fleet
                .data
                .values()
                .any(|(_, record)| record.before_upgrade.as_ref() == Some(&point.id)),
        };
        // The snapshot of an app that has started empty must not hide the backups of its data.
        let is_same_data =
            |point: &&Point| backup.is_none_or(|backup| backup.data_id() == point.data_id());
        let newest = self
            .local
            .iter()
            .filter(is_useful)
            .filter(is_same_data)
            .chain(backup)
            .max_by_key(|point| point.at);
        newest.ok_or_else(|| self.lacks("no backup, and no snapshot before an upgrade"))
    }

    /// Like [`choose`](Self::choose), but the default is always a backup.
    pub fn choose_backup(&self, id: Option<&str>) -> Result<&Point, String> {
        match id {
            Some(_) => self.choose(id),
            None => self.newest_backup()?.ok_or_else(|| self.lacks("no backup")),
        }
    }

    /// Returns the local point that takes priority over all backups as the default, if there is one.
    fn preferred(&self) -> Option<&Point> {
        match &self.from {
            Some(_) => {
                // Retired volumes count only if no live volume has their name, as after a destroy with
                // `delete_volumes`.
                let is_destroyed = |point: &&Point| {
                    let is_live =
                        |old: &Source| self.site.volumes.iter().any(|one| one.name == old.name);
                    point.is_retired
                        && !point.may_be_torn
                        && point.snapshot.is_none()
                        && !point.volumes.iter().any(is_live)
                };
                let retired = self.local.iter().filter(is_destroyed);
                let unused = self.local.iter().find(|point| point.is_left_behind());
                unused.or(retired.max_by_key(|point| point.at))
            }
            None => {
                let id = &failed_upgrade::unrepaired(&self.site)?.id;
                self.local.iter().find(|point| point.id == *id)
            }
        }
    }

    /// Returns the newest backup of this fleet, or else of the fleet that it replaces.
    pub fn newest_backup(&self) -> Result<Option<&Point>, String> {
        let last = last_backup(&self.site.fleet, &self.unit).filter(|_| self.from.is_none());
        // A backup dated in the future comes from a wrong clock. It must not outrank the backups that were made after
        // it.
        let is_postdated = |point: &Point| {
            point.at > self.site.now && last.is_some_and(|last| last.id != point.id)
        };
        let rank = |one: &&StoredBackup| {
            (
                self.ownership.owns(one),
                one.host == self.unit.key(),
                !is_postdated(&one.point),
                one.point.at,
            )
        };
        let Some(newest) = self.backups.iter().max_by_key(rank) else {
            return Ok(None);
        };
        let is_doubtful = newest.is_fork && !self.ownership.owns(newest);
        match self
            .backups
            .iter()
            .rfind(|one| is_doubtful && one.fleet != newest.fleet)
        {
            None => Ok(Some(&newest.point)),
            Some(other) => {
                let [first, second] = [other, newest].map(|one| {
                    format!(
                        "{} ({} old)",
                        one.point.id,
                        in_seconds(self.site.now, one.point.at)
                    )
                });
                Err(format!(
                    "two fleets have backed up {}. The newest backup of the first is {first}. The second has restored that data, perhaps for a drill, and its newest is {second}. Name the id that you want",
                    self.unit
                ))
            }
        }
    }

    /// Whether any backup has the same data id as the unit's current volumes. On a new cluster, none does until the
    /// restore.
    pub fn has_backup_of_current_data(&self) -> bool {
        let Self { site, unit, .. } = self;
        let (mut volumes, excluded) = (site.data_volumes(unit), site.excluded_volumes(unit));
        volumes.retain(|volume| !excluded.contains(&volume.name));
        let record = site.fleet.data_of(unit).cloned().unwrap_or_default();
        let current = record.data_id(&volumes);
        self.backups.iter().any(|one| one.data_id == current)
    }

    /// Returns `app` if only that app gets the data of `point`. That is so if the user has named `app` as the
    /// destination and a single other app as the origin.
    pub fn recipient(&self, point: &Point, app: &str) -> Option<String> {
        let mut owners =
            Vec::from_iter(point.volumes.iter().map(|source| source.keys.get(key::APP)));
        owners.dedup();
        let has_volumes = self
            .site
            .specs()
            .any(|(spec, _)| spec.name == app && spec.has_data());
        (self.from.is_some()
            && self.site.apps.len() > 1
            && has_volumes
            && matches!(owners[..], [Some(_)]))
        .then(|| app.to_owned())
    }

    /// Returns the backups under the unit's name that other fleets have made.
    pub fn foreign_backups(&self) -> impl Iterator<Item = &Point> {
        self.backups
            .iter()
            .filter(|one| one.host == self.unit.key() && !self.ownership.owns(one))
            .map(|one| &one.point)
    }

    fn lacks(&self, what: &str) -> String {
        let (unit, name) = (&self.unit, self.unit.argument());
        match &self.from {
            None => format!("{unit} has {what}. `homelabctl snapshots {name}` lists the ids"),
            Some(from) if self.points().next().is_none() => format!(
                "{from:?} has left no unused volume, no snapshot, and no backup in a repository of {unit}. `homelabctl status` lists the unused volumes"
            ),
            Some(from) => format!(
                "{from} has {what}. `homelabctl snapshots {name} --from {from}` lists the ids"
            ),
        }
    }
}
