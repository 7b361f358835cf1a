//! Validates `snapshot_before_upgrade`, `standby` and `backup`, which apps and stacks share.

mod repository;
mod secrets;
mod standby;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::schedule::TimeOfDay;
use super::{Backup, Protection};
use crate::app::declared::{DeclaredShare, parse};
use crate::image::Image;
use crate::value::duration;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};

pub use secrets::{check_share_password, missing_password};
pub use standby::DeclaredStandby;

pub const MIN_INTERVAL: Duration = Duration::from_secs(60);
const DEFAULT_IMAGE: &str = "restic/restic:0.20.0";
const DEFAULT_KEEP: [(&str, u64); 3] = [("daily", 7), ("weekly", 4), ("monthly", 6)];
/// The names of the retention counts in `backup.keep`.
pub const KEEP_RULES: [&str; 6] = ["last", "hourly", "daily", "weekly", "monthly", "yearly"];

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredProtection {
    pub snapshot_before_upgrade: Given<bool>,
    pub standby: Given<DeclaredStandby>,
    #[serde(skip)]
    pub backup: Given<DeclaredBackup>,
    /// The names in `backup_secrets_wo`.
    #[serde(skip)]
    pub secrets: Given<BTreeSet<String>>,
    #[serde(rename = "backup_secrets_wo_version")]
    pub secrets_version: Given<u64>,
    /// The attribute `backup` of each volume that sets it.
    #[serde(skip)]
    pub volumes: BTreeMap<String, Given<bool>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredBackup {
    pub repository: Given<String>,
    pub nfs: Given<DeclaredShare>,
    pub smb: Given<DeclaredShare>,
    pub every: Given<String>,
    pub at: Given<String>,
    pub timezone: Given<String>,
    pub test_every: Given<String>,
    /// The attribute `keep.within`.
    #[serde(skip)]
    pub keep_within: Given<String>,
    /// The counts in `keep` that are set.
    #[serde(skip)]
    pub keep: Given<BTreeMap<String, Given<u64>>>,
    /// The attribute `image.reference`.
    #[serde(skip)]
    pub image: Given<String>,
    /// The names in `secrets_wo`.
    #[serde(skip)]
    pub secrets: Given<BTreeSet<String>>,
    #[serde(rename = "secrets_wo_version")]
    pub secrets_version: Given<u64>,
}

impl DeclaredProtection {
    /// Returns `None` if a value is unknown or invalid. `home` is the declared member of the app or the stack.
    pub fn read(&self, home: Option<&String>, issues: &mut Vec<Issue>) -> Option<Protection> {
        let standby = self.standby.optional(|standby| standby.read(home, issues));
        let backup = self
            .backup
            .optional(|backup| self.read_backup(backup, issues));
        if !self.backup.is_set() && self.secrets.known().is_some() {
            issues.push(Issue::new(
                attribute("backup_secrets_wo"),
                "Backup secrets have no backup",
                "Add `backup`, or remove `backup_secrets_wo`.",
            ));
        }
        let excluded = self
            .volumes
            .iter()
            .filter(|(_, flag)| flag.known() == Some(&false));
        let protection = Protection {
            snapshot_before_upgrade: self.snapshot_before_upgrade.optional(|flag| Some(*flag))?,
            standby: standby?,
            backup: backup?,
            excluded: excluded.map(|(name, _)| name.clone()).collect(),
        };
        (!self.volumes.values().any(Given::is_unknown)).then_some(protection)
    }

    /// Returns the attributes that are known to ask for snapshots, copies or backups.
    pub(crate) fn active(&self) -> impl Iterator<Item = &'static str> {
        let all = [
            (
                "snapshot_before_upgrade",
                self.snapshot_before_upgrade.known() == Some(&true),
            ),
            ("standby", self.standby.known().is_some()),
            ("backup", self.backup.known().is_some()),
        ];
        all.into_iter()
            .filter_map(|(name, is_set)| is_set.then_some(name))
    }

    fn read_backup(&self, backup: &DeclaredBackup, issues: &mut Vec<Issue>) -> Option<Backup> {
        let repository = repository::read(backup, issues);
        let every = backup
            .every
            .known()
            .and_then(|text| interval(at("backup", "every"), text, MIN_INTERVAL, issues));
        let time = TimeOfDay::read(backup, every, issues);
        let test_every = backup
            .test_every
            .optional(|text| interval(at("backup", "test_every"), text, MIN_INTERVAL, issues));
        let keep = keep(backup, issues);
        let within = backup.keep_within.optional(|text| {
            seconds(
                ["backup", "keep", "within"].map(Step::Attribute).into(),
                text,
                issues,
            )
        });
        if !backup.image.is_set()
            && repository
                .as_ref()
                .is_some_and(|(text, nas)| nas.is_none() && text.starts_with("rclone:"))
        {
            issues.push(Issue::new(
                at("backup", "repository"),
                "The image of restic has no rclone",
                "Set `backup.image.reference` to an image with restic and rclone, or choose another kind of repository.",
            ));
        }
        let image = parse::parsed::<Image>(
            &backup.image,
            "The image reference",
            at("backup", "image"),
            issues,
        );
        let secrets_version = secrets::read(self, backup, issues);
        let (repository, nas) = repository?;
        Some(Backup {
            repository,
            nas: nas.map(Box::new),
            every_seconds: every?,
            at: time?,
            test_every_seconds: test_every?,
            keep_within_seconds: within?,
            keep: keep?,
            image: image?.or_else(|| DEFAULT_IMAGE.parse().ok())?,
            secrets_version: secrets_version?,
        })
    }
}

pub fn at(object: &'static str, name: &'static str) -> Vec<Step> {
    vec![Step::Attribute(object), Step::Attribute(name)]
}

fn seconds(path: Vec<Step>, text: &str, issues: &mut Vec<Issue>) -> Option<u64> {
    let time = duration::parse_at(path, text).map_err(|issue| issues.push(issue));
    Some(time.ok()?.as_secs())
}

fn interval(path: Vec<Step>, text: &str, least: Duration, issues: &mut Vec<Issue>) -> Option<u64> {
    let every = seconds(path.clone(), text, issues)?;
    if every < least.as_secs() {
        issues.push(Issue::new(
            path,
            "The interval is too short",
            format!(
                "It is {text:?}. Expected at least {:?}.",
                duration::format(least)
            ),
        ));
    }
    Some(every)
}

fn keep(backup: &DeclaredBackup, issues: &mut Vec<Issue>) -> Option<BTreeMap<String, u64>> {
    let given = &backup.keep;
    if !given.is_set()
        || backup.keep_within.is_set() && given.known().is_some_and(BTreeMap::is_empty)
    {
        return Some(
            DEFAULT_KEEP
                .map(|(rule, count)| (rule.to_owned(), count))
                .into(),
        );
    }
    let mut rules = parse::read_each(given, |_, count| Some(*count))?;
    rules.retain(|_, count| *count > 0);
    if rules.is_empty() {
        issues.push(Issue::new(
            at("backup", "keep"),
            "The retention keeps no backup",
            "Set at least one count above 0, such as `daily = 7`, or leave `keep` out.",
        ));
    }
    Some(rules)
}
