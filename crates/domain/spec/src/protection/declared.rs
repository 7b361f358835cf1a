//! Validates `snapshot_before_upgrade`, `standby` and `backup`, which apps and stacks share.

mod standby;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use super::schedule::TimeOfDay;
use super::{Backup, Protection};
use crate::app::declared::parse;
use crate::image::Image;
use crate::value::duration;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute, element};

pub use standby::DeclaredStandby;

pub const MIN_INTERVAL: Duration = Duration::from_secs(60);
const DEFAULT_IMAGE: &str = "restic/restic:0.18.0";
const DEFAULT_KEEP: [(&str, u64); 3] = [("daily", 7), ("weekly", 4), ("monthly", 6)];
/// The counts in `backup.keep`.
pub const KEEP_RULES: [&str; 6] = ["last", "hourly", "daily", "weekly", "monthly", "yearly"];
/// The prefixes of restic's remote repositories.
const BACKENDS: [&str; 8] = ["s3", "rest", "sftp", "b2", "azure", "gs", "swift", "rclone"];
const SECRETS: &str = "backup_secrets_wo";
const VERSION: &str = "backup_secrets_wo_version";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredProtection {
    pub snapshot_before_upgrade: Given<bool>,
    pub standby: Given<DeclaredStandby>,
    pub backup: Given<DeclaredBackup>,
    /// The names in `backup_secrets_wo`.
    pub secrets: Given<BTreeSet<String>>,
    pub secrets_version: Given<u64>,
    /// The attribute `backup` of each volume that sets it.
    pub volumes: BTreeMap<String, Given<bool>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredBackup {
    pub repository: Given<String>,
    pub every: Given<String>,
    pub at: Given<String>,
    pub timezone: Given<String>,
    pub test_every: Given<String>,
    /// The attribute `keep.within`.
    pub keep_within: Given<String>,
    /// The counts in `keep` that are set.
    pub keep: Given<BTreeMap<String, Given<u64>>>,
    /// The attribute `image.reference`.
    pub image: Given<String>,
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
                attribute(SECRETS),
                "Backup secrets have no backup",
                "Add `backup`, or remove `backup_secrets_wo`.",
            ));
        }
        let excluded = self
            .volumes
            .iter()
            .filter(|(_, flag)| flag.known() == Some(&false));
        let protection = Protection {
            snapshot_before_upgrade: parse::flag(&self.snapshot_before_upgrade)?,
            standby: standby?,
            backup: backup?,
            excluded: excluded.map(|(name, _)| name.clone()).collect(),
            has_stale_twin: false,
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
        let repository = backup
            .repository
            .known()
            .and_then(|text| repository(text, issues));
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
                .is_some_and(|text| text.starts_with("rclone:"))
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
        self.check_secrets(issues);
        Some(Backup {
            repository: repository?,
            every_seconds: every?,
            at: time?,
            test_every_seconds: test_every?,
            keep_within_seconds: within?,
            keep: keep?,
            image: image?.or_else(|| DEFAULT_IMAGE.parse().ok())?,
            secrets_version: *self.secrets_version.known()?,
        })
    }

    /// The state has no write-only values, so only a missing version shows that the secrets are missing.
    fn check_secrets(&self, issues: &mut Vec<Issue>) {
        if !self.secrets_version.is_set() {
            let detail = format!(
                "Set `{SECRETS} = {{ RESTIC_PASSWORD = … }}` and `{VERSION} = 1`. Raise the version whenever you change a secret."
            );
            issues.push(Issue::new(
                attribute(VERSION),
                "The backup has no version of its secrets",
                detail,
            ));
        }
        let Some(names) = self.secrets.known() else {
            return;
        };
        if !names.iter().any(|name| name.starts_with("RESTIC_PASSWORD")) {
            issues.push(missing_password());
        }
        for name in names {
            let is_variable = !name.is_empty()
                && name
                    .chars()
                    .all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
            if name.starts_with('/') {
                parse::absolute_path(name, element(SECRETS, name), issues);
            } else if !is_variable || name.starts_with("RESTIC_REPOSITORY") {
                let detail = "Expected an environment variable of restic other than its repository, or the absolute path of a file.";
                issues.push(Issue::new(
                    element(SECRETS, name),
                    "The name of a backup secret is not valid",
                    detail,
                ));
            }
        }
    }
}

pub fn missing_password() -> Issue {
    let detail = format!(
        "Set RESTIC_PASSWORD in `{SECRETS}`. Keep that password outside the cluster too: no backup opens without it."
    );
    Issue::new(attribute(SECRETS), "The backup has no password", detail)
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

/// The issues never quote the repository, which may contain a password.
fn repository(text: &str, issues: &mut Vec<Issue>) -> Option<String> {
    let location = text
        .split_once(':')
        .filter(|(backend, rest)| BACKENDS.contains(backend) && !rest.is_empty());
    let has_password = |rest: &str| {
        let rest = rest.split_once("//").map_or(rest, |(_, after)| after);
        rest.split_once('@')
            .is_some_and(|(user, _)| user.contains(':') && !user.contains(":/"))
    };
    let (summary, detail) = match location {
        None => (
            "The repository is not remote",
            format!("A local path would vanish with restic's container. Expected a repository that begins with one of {} and a colon, such as \"s3:https://s3.example.net/homelab\".", BACKENDS.join(", ")),
        ),
        Some((_, rest)) if has_password(rest) => (
            "The repository contains a password",
            format!("Plans and the state show `repository`. Put the login into `{SECRETS}`, for example as RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD."),
        ),
        Some(_) if text.contains(char::is_control) => ("The repository is not valid", "It contains a line break or another control character. Remove that, for example with `trimspace`.".to_owned()),
        Some(_) => return Some(text.to_owned()),
    };
    issues.push(Issue::new(at("backup", "repository"), summary, detail));
    None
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
