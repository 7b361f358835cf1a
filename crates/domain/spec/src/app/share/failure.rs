//! Reads LXC's log to explain why an NFS or SMB share has kept a container from starting. Incus only says that the
//! start has failed.

use super::{Protocol, Share, id_map};
use crate::app::AppSpec;

/// The start of the line that `mount.sh` appends to the log. The name of the mount and the cause follow.
const MARK: &str = "homelab-share ";

/// The prefix of each explanation, by which other functions recognise it.
const SUBJECT: &str = "the share ";

/// The prefix of a rollout's failure message if a share is the cause.
const NOT_STARTED: &str = "it could not be started, because ";

/// Returns the rollout's failure message for a start error that came from [`explain`]; `None` for any other error.
pub fn of_rollout(error: &str) -> Option<String> {
    error
        .starts_with(SUBJECT)
        .then(|| format!("{NOT_STARTED}{error}"))
}

/// Whether a share has caused a failure, such as the last error in the status of an app.
pub fn is_cause_of(failure: &str) -> bool {
    failure.contains(&format!("{NOT_STARTED}{SUBJECT}"))
}

/// Whether an error of Incus says that LXC has failed. After any other error, the log may be that of an earlier start.
pub fn is_of_lxc(error: &str) -> bool {
    // The name of the subcommand depends on the version of Incus.
    error.contains("forkstart") || error.contains("forklxc")
}

/// Returns a message with the share, the cause and the remedy; `None` if no share caused the failed start.
pub fn explain(spec: &AppSpec, log: &str) -> Option<String> {
    let Some((name, report)) = report(log) else {
        return refused_ids(spec, log);
    };
    // After a rollback, the workload may have a mount that `spec` lacks.
    let share = spec.mounts.get(name).and_then(|mount| mount.source.share());
    Some(match share {
        Some(share) => format!(
            "{SUBJECT}{name} ({share}) can't be mounted: {}",
            cause(share, report)
        ),
        None => format!("{SUBJECT}{name} can't be mounted: {report}"),
    })
}

/// Like [`explain`], for a container that mounts only `share`.
pub fn explain_one(share: &Share, log: &str) -> Option<String> {
    let cause = cause(share, report(log)?.1);
    Some(format!("{SUBJECT}{share} can't be mounted: {cause}"))
}

fn report(log: &str) -> Option<(&str, &str)> {
    let line = log.lines().find_map(|line| line.strip_prefix(MARK))?;
    line.split_once(' ')
}

/// Returns the cause and the remedy. `report` has a keyword from `mount.sh`, followed by the output of `mount` for each
/// protocol version that it tried.
fn cause(share: &Share, report: &str) -> String {
    let (word, said) = report.split_once(' ').unwrap_or((report, ""));
    let (server, lowercase) = (&share.server, said.to_lowercase());
    let says = |phrases: &[&str]| phrases.iter().any(|phrase| lowercase.contains(phrase));
    let (protocol, folder) = match share.protocol {
        Protocol::Nfs => ("NFS", "export"),
        Protocol::Smb => ("SMB", "share"),
    };
    if word == "unresolved" {
        format!(
            "the member can't resolve the name {server}. Correct `server`, or use the IP address"
        )
    } else if word == "old-mount" {
        "the member's `mount` is too old for a password with a comma or in quotes. Upgrade to Debian 13, or choose another password".to_owned()
    } else if says(&["unknown filesystem type"]) {
        format!("the member's kernel lacks {protocol}. Install a kernel that has it")
    } else if says(&DENIED) {
        let advice = match (share.protocol, &share.login) {
            (Protocol::Nfs, _) => {
                "Check `export`, and allow the addresses of all members on the NAS"
            }
            (Protocol::Smb, Some(_)) => {
                "Check `username`, the password and `domain`, and the account's rights on the NAS"
            }
            (Protocol::Smb, None) => {
                "Set `username` and `password_secret`, or allow guests on the NAS"
            }
        };
        format!("{server} denies access. {advice}")
    } else if says(&MISSING) {
        format!("{server} has no such folder for this member. Check `{folder}`")
    } else if word == "timeout" || says(&UNREACHABLE) {
        format!("{server} doesn't answer. Check that the NAS is on, and that it serves {protocol}")
    } else if says(&UNSUPPORTED) {
        format!("{server} refuses this version of {protocol}. Change or remove `version`")
    } else {
        let said = said.trim().trim_end_matches('.');
        format!("`mount` says: {said}. Run `dmesg` on the member for details")
    }
}

const DENIED: [&str; 4] = [
    "permission denied",
    "operation not permitted",
    "read-only",
    "write-protected",
];
const MISSING: [&str; 2] = ["no such file", "does not exist"];
const UNREACHABLE: [&str; 6] = [
    "connection refused",
    "no route",
    "unreachable",
    "timed out",
    "now in progress",
    "host is down",
];
const UNSUPPORTED: [&str; 1] = ["not supported"];

/// Explains that the member doesn't let Incus map the `owner` of an NFS share.
fn refused_ids(spec: &AppSpec, log: &str) -> Option<String> {
    let is_refusal = |line: &str| line.contains("idmap") && line.contains("not allowed");
    let commands = id_map::ids(spec)
        .into_iter()
        .rev()
        .map(|(kind, id)| format!("echo root:{id}:1 >>/etc/sub{kind}"));
    let commands = Vec::from_iter(commands).join("; ");
    let (name, _, share) = spec
        .shares()
        .find(|(.., share)| share.protocol == Protocol::Nfs && share.owner.is_some())?;
    log.lines().any(is_refusal).then(|| {
        format!(
            "{SUBJECT}{name} ({share}) can't be used: the member doesn't let Incus use the ids of its `owner`. \
             Run `{commands}` as root on each member"
        )
    })
}
