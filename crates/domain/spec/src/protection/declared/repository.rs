//! Validates where the backups go: to a remote repository of restic, or into a folder of a share.

use super::{DeclaredBackup, at};
use crate::app::share::Protocol;
use crate::protection::NasFolder;
use crate::value::issue::Issue;

/// The prefixes of restic's remote repositories.
const BACKENDS: [&str; 8] = ["s3", "rest", "sftp", "b2", "azure", "gs", "swift", "rclone"];

/// Returns the name of the repository, and its share and folder if it is on a NAS.
pub(super) fn read(
    backup: &DeclaredBackup,
    issues: &mut Vec<Issue>,
) -> Option<(String, Option<NasFolder>)> {
    let shares = [(Protocol::Nfs, &backup.nfs), (Protocol::Smb, &backup.smb)];
    let count = shares.iter().filter_map(|(_, share)| share.known()).count();
    let [nfs, smb] = shares.map(|(protocol, share)| {
        share.optional(|share| share.read(protocol, at("backup", protocol.attribute()), issues))
    });
    if count > 1 {
        issues.push(Issue::new(
            at("backup", "smb"),
            "The backup has two shares",
            "Remove `nfs` or `smb`.",
        ));
    }
    let text = backup.repository.known()?;
    let folder = (count > 0).then(|| folder(text, issues)).flatten();
    let Some(share) = nfs?.or(smb?) else {
        return Some((remote(text, issues)?, None));
    };
    let folder = folder?;
    let name = match folder.as_str() {
        "." => share.to_string(),
        _ => format!("{}/{folder}", share.to_string().trim_end_matches('/')),
    };
    Some((name, Some(NasFolder { share, folder })))
}

/// Validates the repository's folder, which must be inside the share. A folder outside it would be deleted with
/// restic's container.
fn folder(text: &str, issues: &mut Vec<Issue>) -> Option<String> {
    let is_name = |name: &str| !matches!(name, "" | "." | "..");
    let is_odd = |letter: char| letter.is_control() || ":\\".contains(letter);
    if text == "." || text.split('/').all(is_name) && !text.contains(is_odd) {
        return Some(text.to_owned());
    }
    issues.push(Issue::new(
        at("backup", "repository"),
        "The repository is not a folder in the share",
        "Expected a relative path such as \"homelab\", or \".\" for the whole share. It can't have \"..\", a colon, a backslash, or a slash at either end.",
    ));
    None
}

/// Validates a remote repository. The issues never quote it, because it may contain a password.
fn remote(text: &str, issues: &mut Vec<Issue>) -> Option<String> {
    let location = text
        .split_once(':')
        .filter(|(backend, rest)| BACKENDS.contains(backend) && !rest.is_empty());
    let has_password = |rest: &str| {
        let rest = rest.split_once("//").map_or(rest, |(_, after)| after);
        rest.split_once('@')
            .is_some_and(|(user, _)| user.contains(':') && !user.contains(":/"))
    };
    let (summary, detail) = match location {
        None if text.starts_with("http://") || text.starts_with("https://") => (
            "The repository names no backend",
            "Put \"s3:\" before the URL of a bucket, or \"rest:\" before the URL of restic's REST server.".to_owned(),
        ),
        None => (
            "The repository is not remote",
            format!("A local path would vanish with restic's container. Expected a repository that begins with one of {} and a colon, such as \"s3:https://s3.example.net/homelab\". For a folder of a NAS, add `nfs` or `smb`.", BACKENDS.join(", ")),
        ),
        Some((_, rest)) if has_password(rest) => (
            "The repository contains a password",
            "Plans and the state show `repository`. Put the login into `backup.secrets_wo`, for example as RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD.".to_owned(),
        ),
        Some(_) if text.contains(char::is_control) => ("The repository is not valid", "It contains a line break or another control character. Remove that, for example with `trimspace`.".to_owned()),
        Some(_) => return Some(text.to_owned()),
    };
    issues.push(Issue::new(at("backup", "repository"), summary, detail));
    None
}
