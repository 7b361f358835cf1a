//! Validates the secrets of a backup. restic gets those of `backup.secrets_wo` and of `backup_secrets_wo`.

use super::{DeclaredBackup, DeclaredProtection, at};
use crate::app::declared::parse;
use crate::app::secret::SecretMap;
use crate::app::share::password;
use crate::protection::Backup;
use crate::value::issue::{Issue, Step, attribute, element};

/// Validates the secrets and returns the sum of their two versions. The OpenTofu state has no write-only values, so
/// only a missing version shows that the secrets are missing.
pub(super) fn read(
    outer: &DeclaredProtection,
    backup: &DeclaredBackup,
    issues: &mut Vec<Issue>,
) -> Option<u64> {
    let versions = [&backup.secrets_version, &outer.secrets_version];
    if !versions.iter().any(|version| version.is_set()) {
        issues.push(Issue::new(
            attribute("backup"),
            "The backup has no version of its secrets",
            "Set `secrets_wo = { RESTIC_PASSWORD = … }` and `secrets_wo_version = 1` in `backup`. Change the version whenever you change a secret.",
        ));
    }
    check_names(outer, backup, issues);
    let [first, second] = versions.map(|version| version.optional(|number| Some(*number)));
    first?.into_iter().chain(second?).reduce(u64::wrapping_add)
}

fn check_names(outer: &DeclaredProtection, backup: &DeclaredBackup, issues: &mut Vec<Issue>) {
    for name in backup.secrets.known().into_iter().flatten() {
        check_name(
            name,
            [attribute("backup"), element("secrets_wo", name)].concat(),
            issues,
        );
    }
    for name in outer.secrets.known().into_iter().flatten() {
        check_name(name, element("backup_secrets_wo", name), issues);
    }
    let maps = [&backup.secrets, &outer.secrets];
    if maps.iter().any(|map| map.is_unknown()) || !maps.iter().any(|map| map.is_set()) {
        return;
    }
    let names = Vec::from_iter(maps.iter().filter_map(|map| map.known()).flatten());
    if !names.iter().any(|name| name.starts_with("RESTIC_PASSWORD")) {
        issues.push(missing_password());
    }
    let of_share = backup
        .smb
        .known()
        .and_then(|smb| smb.password_secret.known());
    issues.extend(
        of_share
            .filter(|name| !names.contains(name))
            .map(|_| missing_share_password()),
    );
}

fn check_name(name: &str, path: Vec<Step>, issues: &mut Vec<Issue>) {
    let is_variable = !name.is_empty()
        && name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    if name.starts_with('/') {
        parse::absolute_path(name, path, issues);
    } else if !is_variable || name.starts_with("RESTIC_REPOSITORY") {
        issues.push(Issue::new(
            path,
            "The name of a backup secret is not valid",
            "Expected an environment variable of restic other than its repository, or the absolute path of a file.",
        ));
    }
}

pub fn missing_password() -> Issue {
    Issue::new(
        attribute("backup"),
        "The backup has no password",
        "Set RESTIC_PASSWORD in `backup.secrets_wo`. Keep that password outside the cluster too: no backup opens without it.",
    )
}

/// Checks that `secrets` has the password of the share, and that `mount` can pass it on.
pub fn check_share_password(backup: &Backup, secrets: &SecretMap) -> Option<Issue> {
    let name = backup.share()?.password_secret()?;
    match secrets.get(name) {
        Some(value) => Some(unusable(name, password::fault(value.expose())?)),
        None => Some(missing_share_password()),
    }
}

/// Returns the issue for a `password_secret` that names no secret. It doesn't quote the name, because the user may have
/// typed the password there.
fn missing_share_password() -> Issue {
    Issue::new(
        at("backup", "smb"),
        "The password of a share is missing",
        "`password_secret` names no secret of `backup.secrets_wo`. Write the name of a secret there, and not the password. \
         After you add a secret, change `backup.secrets_wo_version`.",
    )
}

fn unusable(name: &str, fault: &str) -> Issue {
    Issue::new(
        at("backup", "smb"),
        "The password of a share can't be used",
        format!("The secret {name:?} {fault}."),
    )
}
