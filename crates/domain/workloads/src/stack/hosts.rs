//! Computes the host names in a stack, and the edits to each workload's hosts file.
//! The names depend only on the fleet project, so every process writes the same content.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use domain_fleet::store::Fleet;
use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;

use super::apps::StackApp;

/// The workload's config key that holds the path of its hosts file.
pub const KEY: &str = "user.homelab-ops.hosts";

/// Incus mounts its own file over `/etc/hosts` of an OCI container. This `raw.lxc` line mounts homelab's file on top.
pub(crate) const OCI_MOUNT: &str =
    "lxc.mount.entry = etc/hosts.homelab etc/hosts none bind,relative 0 0";

/// The suffix of each line that homelab manages.
const MARK: &str = " # homelab";

/// How often the agent rereads hosts files while nothing changes. The interval is long, because Incus starts a process
/// on the member for each read.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(120);

/// Maps each host name in a stack to its IP address.
pub type Names = BTreeMap<String, Ipv4Addr>;

/// Returns the path at which homelab writes the hosts file in the app's workloads.
pub fn path(spec: &AppSpec) -> &'static str {
    if spec.image.is_oci() {
        "/etc/hosts.homelab"
    } else {
        "/etc/hosts"
    }
}

/// Returns the host names in a stack. Concurrent applies can give two apps the same host name. In that case, the
/// alphabetically first app gets the name.
pub fn names(fleet: &Fleet, stack: &str) -> Names {
    let mut names = Names::new();
    for (_, record) in fleet
        .apps_of(stack)
        .filter(|(_, record)| !record.is_destroyed())
    {
        let part = record
            .spec()
            .and_then(StackApp::of)
            .filter(|part| part.stack == stack);
        let slot = record.work.slots.get(&Place::FIRST);
        if let Some((part, address)) = part.zip(slot.and_then(|slot| slot.address.as_ref())) {
            for name in part.names() {
                names.entry(name.to_owned()).or_insert(address.ipv4);
            }
        }
    }
    names
}

/// A change of a hosts file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Edit {
    /// Append this text to the file. Existing host names keep resolving during the write.
    Append(String),
    /// Replace the content, because a name is gone or has another address. The file is empty for a moment.
    Replace(String),
}

/// Returns the edit that makes homelab's lines in the hosts file `content` match `names`; `None` if they already do.
/// Lines without the suffix `# homelab` are kept.
pub fn edit(content: &str, instance: &str, names: &Names) -> Option<Edit> {
    let line = |(name, address)| format!("{address} {name}{MARK}");
    let wanted: Vec<String> = names.iter().map(line).collect();
    let (ours, others): (Vec<&str>, Vec<&str>) =
        content.lines().partition(|line| line.ends_with(MARK));
    let ours = BTreeSet::from_iter(ours);
    let is_outdated = ours
        .iter()
        .any(|line| !wanted.iter().any(|one| one == line));
    let own_name = format!("127.0.1.1 {instance}");
    let mut lines = match others.as_slice() {
        [] => vec![
            "127.0.0.1 localhost",
            "::1 localhost ip6-localhost ip6-loopback",
            &own_name,
        ],
        _ if is_outdated => others,
        _ => Vec::new(),
    };
    let is_new = !lines.is_empty();
    lines.extend(
        wanted
            .iter()
            .map(String::as_str)
            .filter(|line| is_new || !ours.contains(line)),
    );
    let text: String = lines.iter().flat_map(|line| [line, "\n"]).collect();
    if is_new {
        return Some(Edit::Replace(text));
    }
    let separator = if content.ends_with('\n') { "" } else { "\n" };
    (!text.is_empty()).then(|| Edit::Append(format!("{separator}{text}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DB: &str = "10.0.0.5 db # homelab\n";

    fn edited(content: &str) -> Option<Edit> {
        edit(
            content,
            "web-g0",
            &Names::from([("db".to_owned(), Ipv4Addr::new(10, 0, 0, 5))]),
        )
    }

    #[test]
    fn a_new_file_has_localhost_and_the_names() {
        let expected = format!(
            "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n127.0.1.1 web-g0\n{DB}"
        );
        assert_eq!(edited(""), Some(Edit::Replace(expected.clone())));
        assert_eq!(edited(&expected), None);
    }

    #[test]
    fn a_missing_name_is_appended_on_a_line_of_its_own() {
        assert_eq!(edited("::1 mine\n"), Some(Edit::Append(DB.to_owned())));
        assert_eq!(edited("::1 mine"), Some(Edit::Append(format!("\n{DB}"))));
        // Two processes have appended the same line at the same time.
        assert_eq!(edited(&format!("::1 mine\n{DB}{DB}")), None);
    }

    #[test]
    fn removes_outdated_names_and_keeps_unmanaged_lines() {
        for outdated in ["10.0.0.6 db # homelab", "10.0.0.7 gone # homelab"] {
            let content = format!("::1 mine\n{outdated}\n{DB}10.1.1.1 nas\n");
            assert_eq!(
                edited(&content),
                Some(Edit::Replace(format!("::1 mine\n10.1.1.1 nas\n{DB}")))
            );
        }
    }
}
