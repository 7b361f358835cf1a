//! Plans and validates a restore or a failover, without changing anything. A restore replaces the data of a unit (an
//! app or a stack) with a restore point, such as a snapshot or a backup. A failover is a restore of the newest standby
//! copy.

use domain_fleet::data::DataRecord;
use domain_fleet::data::point::Point;
use domain_fleet::data::survivors::{Creator, check_may_create};
use domain_fleet::moves::MoveRecord;
use domain_fleet::moves::restore::{Restore, check_entries, count_above};
use domain_fleet::observation::{Member, MemberStatus};
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::report::in_seconds;
use domain_fleet::site::Site;
use domain_fleet::store::history::Author;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::{Source, StoredVolume, VolumeCopy, counter};
use domain_spec::app::{Placement, VolumeClass};
use domain_workloads::rollout::placement::{is_eligible, load};
use domain_workloads::rollout::relocation::ties;

use super::check;
use crate::autostart;

/// The user's options for a restore.
#[derive(Debug, Clone, Default)]
pub struct RestoreOptions {
    /// The name of another app, stack or volume, to which the point belongs.
    pub from: Option<String>,
    /// The only volume to replace, by its name or its key; or the only app whose volumes to replace.
    pub into: Option<String>,
    /// Whether the apps keep their images, instead of getting those of the point.
    pub keeps_images: bool,
    pub skips_space_check: bool,
}

#[derive(Debug, Clone)]
pub struct RestoreRequest {
    pub unit: Unit,
    pub point: Point,
    pub options: RestoreOptions,
    /// The outage for which the user has confirmed that the unit's member is off.
    pub outage: Option<String>,
    pub is_failover: bool,
}

impl RestoreRequest {
    /// Returns the record that begins the restore, or all validation errors. `author.at` must be unique.
    pub fn plan(
        &self,
        site: &Site,
        author: &Author,
        run: Option<String>,
    ) -> Result<MoveRecord, Vec<String>> {
        let Self { unit, point, .. } = self;
        let (live, from) = (site.data_volumes(unit), site.home(unit));
        let to = self.destination(site, &from);
        let kind = if self.is_failover {
            Kind::Failover
        } else {
            Kind::Restore
        };
        let targets = [
            Target::Unit(unit),
            Target::Member(&from),
            Target::Member(&to),
        ];
        let checks = [
            operation::check(&site.fleet, kind, &targets, site.now),
            check_entries(site, unit),
        ];
        let mut reasons = Vec::from_iter(checks.into_iter().filter_map(Result::err));
        reasons.extend(
            site.fleet
                .check_can_start(unit)
                .err()
                .filter(|_| !self.is_failover),
        );
        let (mut volumes, restore) = self.content(site, from != to, &mut reasons);
        let is_emptied = |one: &&StoredVolume| restore.origins.get(&one.name) == Some(&None);
        if let Some(other) = live
            .iter()
            .find(is_emptied)
            .filter(|_| self.options.into.is_some())
        {
            reasons.push(format!("{point} is on {to}, but volume {} must keep its data on {from}. Run `homelabctl move {} {to}` first, or restore a backup", other.name, unit.argument()));
        }
        reasons.extend(self.check_empty_volumes(site, &restore).err());
        reasons.extend(self.check_late_copy(site, &to).err());
        reasons.extend(self.check_whole_set(&site.volumes, &live).err());
        let is_restored =
            |one: &&StoredVolume| volumes.iter().any(|source| source.name == one.name);
        let replaced: Vec<Source> = live.iter().filter(is_restored).map(Source::from).collect();
        let half_moved = site
            .volumes
            .iter()
            .filter(is_restored)
            .filter(|one| site.fleet.moves.contains_key(unit) && !live.contains(one));
        reasons.extend(half_moved.map(|one| {
            format!(
                "an unfinished move is switching volume {}. `homelabctl status` says how to end it",
                one.name
            )
        }));
        let moved = site
            .specs()
            .filter(|(spec, _)| from != to && spec.member() != Some(&to));
        reasons.extend(
            moved
                .flat_map(|(spec, _)| ties(spec))
                .map(|tie| format!("{unit} uses {tie} of its member")),
        );
        self.check_members(site, &from, &to, &volumes, &mut reasons);
        // Skip these checks for an offline member, because its workloads and volumes are left alone until it returns.
        if site.is_reachable(&from) {
            let workloads = site
                .apps
                .iter()
                .flat_map(|(_, observation)| &observation.workloads);
            let users = live
                .iter()
                .filter(|one| replaced.iter().any(|old| old.name == one.name));
            let users = users.flat_map(|volume| check::other_users(site, volume));
            let found = check::protected(site, workloads).into_iter().chain(users);
            reasons.extend(
                found.map(|(summary, advice)| {
                    format!("{summary}. {}", advice.trim_end_matches('.'))
                }),
            );
        }
        if !reasons.is_empty() {
            return Err(reasons);
        }
        let named_alike = site
            .volumes
            .iter()
            .chain(&site.superseded)
            .filter(|one| volumes.iter().any(|source| source.name == one.name));
        let counters: Vec<u64> = named_alike
            .chain(&live)
            .map(|one| counter(&one.config))
            .chain(point.volumes.iter().map(|source| counter(&source.keys)))
            .chain(
                site.fleet
                    .data_of(unit)
                    .into_iter()
                    .flat_map(DataRecord::counters),
            )
            .collect();
        count_above(&mut volumes, counters);
        let reason = if point.is_left_behind() {
            format!("from {point}")
        } else {
            format!(
                "from {point}, which was {} old",
                in_seconds(author.at, point.at)
            )
        };
        let copy = VolumeCopy {
            id: author.at.0.to_string(),
            owner: unit.key(),
            from,
            to,
            volumes,
            rounds: 0,
        };
        // If this restore replaces an unfinished move, that move's old volumes are kept. They may be newer than the
        // point.
        Ok(MoveRecord {
            restore: Some(Restore {
                replaced: (replaced, site.fleet.images_of(unit)),
                ..restore
            }),
            reason,
            ..MoveRecord::new(unit, &site.facts.project, copy, author, run)
        })
    }

    /// Fails while an offline standby may still be running a copy. That copy would overwrite the standby's data, which
    /// may be the newest.
    fn check_late_copy(&self, site: &Site, to: &str) -> Result<(), String> {
        let record = site.fleet.data_of(&self.unit);
        let Some(state) = record.and_then(|record| record.standby.as_ref()) else {
            return Ok(());
        };
        let standby = &state.copy.to;
        if self.is_failover
            || !state.is_refreshing
            || state.copy.from != to
            || site.is_reachable(standby)
            || site.fenced.contains_key(standby)
        {
            return Ok(());
        }
        Err(format!(
            "the standby {standby} went offline during a copy, which may still overwrite its data. Wait until {standby} is \
             back, or switch it off and run `homelabctl fence-confirm {standby}`"
        ))
    }

    /// Fails if the restore would recreate a lost volume empty. A failover is exempt because it has no better choice,
    /// and so is a volume with `backup = false`.
    fn check_empty_volumes(&self, site: &Site, restore: &Restore) -> Result<(), String> {
        let Self { unit, point, .. } = self;
        let mut exempt = site.excluded_volumes(unit);
        let live = site.data_volumes(unit).into_iter();
        exempt.extend(
            live.filter(|one| site.is_reachable(&one.member))
                .map(|one| one.name),
        );
        let creator = Creator::Restore(unit, point);
        restore
            .origins
            .iter()
            .filter(|(name, origin)| {
                origin.is_none() && !self.is_failover && !exempt.contains(*name)
            })
            .try_for_each(|(name, _)| check_may_create(&site.fleet, name, &site.volumes, creator))
    }

    /// Returns the command that asks for this restore.
    pub fn command(&self) -> String {
        let flags = [
            ("--from", &self.options.from),
            ("--into", &self.options.into),
        ];
        let flags = flags
            .into_iter()
            .filter_map(|(flag, value)| Some(format!(" {flag} {}", value.as_ref()?)));
        format!(
            "homelabctl restore {} {}{}",
            self.unit.argument(),
            self.point.id,
            String::from_iter(flags)
        )
    }

    /// Returns the member that gets the new volumes. To restore one of its own points in the cluster, the unit moves to
    /// that point's member. Any other data is brought to the unit.
    fn destination(&self, site: &Site, home: &str) -> String {
        let Self { unit, point, .. } = self;
        let record = site.fleet.data_of(unit);
        let is_own =
            record.is_some_and(|record| record.points.iter().any(|one| one.id == point.id));
        if !point.member.is_empty() && (self.is_failover || is_own && self.options.from.is_none()) {
            return point.member.clone();
        }
        let declared = site.fleet.declared_volumes(unit, &site.facts.project);
        let is_shared =
            home.is_empty() && declared.iter().all(|one| one.class != VolumeClass::Local);
        if is_shared || site.members.iter().any(|one| one.name == home) && site.is_reachable(home) {
            return home.to_owned();
        }
        let is_allowed = |member: &&Member| {
            member.status == MemberStatus::Online
                && site.specs().all(|(spec, observation)| {
                    is_eligible(
                        observation,
                        &member.name,
                        spec.group().map(Placement::in_group).as_ref(),
                    )
                })
        };
        let stacks = site.fleet.stacks_by_member();
        let rank = |member: &&Member| {
            let is_declared = site
                .specs()
                .any(|(spec, _)| spec.member() == Some(&member.name));
            (
                !is_declared,
                member.name != point.member,
                !member.schedulable,
                site.apps
                    .first()
                    .map(|(_, observation)| load(observation, &stacks, &member.name)),
            )
        };
        site.members
            .iter()
            .filter(is_allowed)
            .min_by_key(rank)
            .map_or(home, |member| &member.name)
            .to_owned()
    }

    fn check_members(
        &self,
        site: &Site,
        from: &str,
        to: &str,
        volumes: &[Source],
        reasons: &mut Vec<String>,
    ) {
        let apps = site
            .apps
            .iter()
            .map(|(app, observation)| (app, observation));
        if site
            .members
            .iter()
            .any(|member| member.name == to && member.status != MemberStatus::Online)
        {
            reasons.push(format!("member {to} is not online"));
        } else if !site.is_reachable(from)
            && !autostart::record::stays_off(&site.fleet, &self.unit, from, apps)
            && let Err(reason) = autostart::check_off(&site.fleet, &self.unit, from)
        {
            reasons.push(format!(
                "the offline {reason}. Bring it back, or remove it from the cluster"
            ));
        } else if !site.is_reachable(from) && self.outage.is_none() {
            reasons.push(format!("member {from} is offline. If it is really off, run `homelabctl fence-confirm {from}` first"));
        }
        if site
            .superseded
            .iter()
            .any(|one| one.member == to && volumes.iter().any(|source| source.name == one.name))
        {
            reasons.push(format!("member {to} still has the volumes from before a failover. Wait until the agent has renamed them"));
        }
    }
}
