//! Checks the password of an SMB share, and writes it as an option of `mount`.

use super::MAX_VALUE;
use crate::app::AppSpec;
use crate::app::declared::parse::at;
use crate::app::secret::{Secret, Secrets};
use crate::value::issue::{Issue, Step};

/// Checks that each workload gets the passwords of its shares, and that `mount` can pass them on.
pub fn check(spec: &AppSpec, secrets: &Secrets) -> Vec<Issue> {
    let check_share = |mount: &str, name: &str| {
        let shared = secrets.shared.get(name);
        let machines = secrets.machines.values();
        let mut values = Vec::from_iter(machines.map(|own| own.get(name).or(shared)));
        if values.is_empty() {
            values.push(shared);
        }
        values.into_iter().find_map(|value| match value {
            None => Some(missing(mount)),
            Some(value) => fault(value.expose()).map(|fault| unusable(mount, name, fault)),
        })
    };
    spec.shares()
        .filter_map(|(mount, _, share)| check_share(mount, share.password_secret()?))
        .collect()
}

pub(crate) const LINE_BREAK: &str =
    "has a line break or a NUL. If it comes from a file, use `chomp(file(\"…\"))`";

pub(crate) fn fault(password: &str) -> Option<&'static str> {
    if password.is_empty() {
        Some("is empty. Set it, or remove `password_secret`")
    } else if password.contains(['\n', '\r', '\0']) {
        Some(LINE_BREAK)
    } else if password.len() > MAX_VALUE {
        Some("is longer than 255 bytes. Choose a shorter password on the NAS")
    } else if password.matches('"').count() % 2 == 1 {
        Some(
            "has an odd number of double quotes, which `mount` can't pass on. Choose another password on the NAS",
        )
    } else {
        None
    }
}

/// Escapes a password for `mount`, which splits options at commas and removes one pair of quotes around a value.
pub fn option_value(password: &Secret) -> String {
    let value = password.expose().replace(',', "\\,");
    if value.starts_with('"') && value.ends_with('"') {
        format!("\"{value}\"")
    } else {
        value
    }
}

/// Returns the issue for a `password_secret` that names no secret. It doesn't quote the name, because the user may have
/// typed the password there.
pub(crate) fn missing(mount: &str) -> Issue {
    Issue::new(
        path(mount),
        "The password of a share is missing",
        format!(
            "`password_secret` of the mount {mount:?} names no secret of `secrets_wo`. Write the name of a secret there, and not the password. After you add a secret, change `secrets_wo_version`."
        ),
    )
}

pub(crate) fn unusable(mount: &str, name: &str, fault: &str) -> Issue {
    Issue::new(
        path(mount),
        "The password of a share can't be used",
        format!("The secret {name:?} {fault}."),
    )
}

fn path(mount: &str) -> Vec<Step> {
    let mut path = at("mounts", mount, "smb");
    path.push(Step::Attribute("password_secret"));
    path
}
