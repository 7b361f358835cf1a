//! Validates `mounts`, `workload.tmpfs` and `workload.shm_size`.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::health::attribute_path;
use super::parse::{absolute_path, at, flag, read_each, size};
use super::share::{DeclaredShare, Reader};
use super::{Declared, DeclaredWorkload};
use crate::app::share::Protocol;
use crate::app::{Mount, MountSource, SHM, Tmpfs};
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, element};
use crate::value::name;

/// An element of `mounts`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredMount {
    pub source: Given<String>,
    pub nfs: Given<DeclaredShare>,
    pub smb: Given<DeclaredShare>,
    pub path: Given<String>,
    pub owner: Given<String>,
    pub read_only: Given<bool>,
    pub shift: Given<bool>,
    pub same_everywhere: Given<bool>,
}

/// An element of `workload.tmpfs`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredTmpfs {
    pub size: Given<String>,
}

pub fn read(declared: &Declared, issues: &mut Vec<Issue>) -> Option<BTreeMap<String, Mount>> {
    read_each(&declared.mounts, |name, mount| {
        issues.extend(name::issue(element("mounts", name), "mount", name));
        let source = read_source(declared, name, mount, issues);
        let path = mount
            .path
            .known()
            .and_then(|text| absolute_path(text, at("mounts", name, "path"), issues));
        let (read_only, same_everywhere) = (flag(&mount.read_only)?, flag(&mount.same_everywhere)?);
        // `shift` defaults to true for a writable mount, because a container can't write to the host folder without it.
        // The exception is `same_everywhere`, which usually means a network file system that can't shift IDs.
        let shift = mount.shift.optional(|shift| Some(*shift))?;
        let source = source?;
        let same_everywhere = same_everywhere || source.share().is_some();
        Some(Mount {
            source,
            path: path?,
            read_only,
            shift: shift.unwrap_or(!read_only && !same_everywhere),
            same_everywhere,
        })
    })
}

/// Returns the `nfs` or `smb` attribute to suggest if `source` names a network share, written as for `mount`, as a
/// Windows path or as a URL. Any login in `source` is left out.
fn as_share(source: &str) -> Option<String> {
    let source = match source.strip_prefix("\\\\") {
        Some(rest) => format!("//{}", rest.replace('\\', "/")),
        None => source.to_owned(),
    };
    let without_login = |server: &str| server.rsplit('@').next().unwrap_or_default().to_owned();
    let smb = ["//", "smb://", "cifs://"]
        .iter()
        .find_map(|start| source.strip_prefix(start));
    if let Some(rest) = smb {
        let (server, share) = rest.split_once('/')?;
        return Some(format!(
            "smb = {{ server = {:?}, share = {share:?} }}",
            without_login(server)
        ));
    }
    let (server, export) = match source.strip_prefix("nfs://") {
        Some(rest) => rest.split_once('/')?,
        None => source
            .split_once(":/")
            .filter(|(server, _)| server.len() > 1 && !server.contains('/'))?,
    };
    Some(format!(
        "nfs = {{ server = {:?}, export = \"/{export}\" }}",
        without_login(server)
    ))
}

fn read_source(
    declared: &Declared,
    name: &str,
    mount: &DeclaredMount,
    issues: &mut Vec<Issue>,
) -> Option<MountSource> {
    let mut sources = Vec::new();
    if let Some(text) = mount.source.known() {
        let folder = match (text.as_str(), as_share(text)) {
            ("/", _) => Some(text.clone()),
            (_, Some(share)) => {
                let detail = format!(
                    "`source` is a folder of the member. For a NAS, write `{share}` instead."
                );
                issues.push(Issue::new(
                    at("mounts", name, "source"),
                    "The source of a mount names a NAS",
                    detail,
                ));
                None
            }
            _ => absolute_path(text, at("mounts", name, "source"), issues),
        };
        sources.push(folder.map(MountSource::Folder));
    }
    for (protocol, share) in [(Protocol::Nfs, &mount.nfs), (Protocol::Smb, &mount.smb)] {
        if let Some(share) = share.known() {
            let reader = Reader {
                declared,
                name,
                protocol,
                issues,
            };
            sources.push(reader.read(mount, share).map(MountSource::Share));
        }
    }
    let is_unknown = mount.source.is_unknown() || mount.nfs.is_unknown() || mount.smb.is_unknown();
    if sources.len() > 1 || sources.is_empty() && !is_unknown {
        issues.push(Issue::new(
            element("mounts", name),
            "Set exactly one of `source`, `nfs` and `smb`",
            format!("The mount {name:?} has {} of them.", sources.len()),
        ));
        return None;
    }
    if mount.source.known().is_some() && mount.owner.known().is_some() {
        issues.push(Issue::new(
            at("mounts", name, "owner"),
            "Only a share can have an `owner`",
            "A folder of the member keeps its own owners. Remove `owner`, and run `chown` on the member.",
        ));
    }
    sources
        .pop()?
        .filter(|_| !is_unknown && !mount.owner.is_unknown())
}

/// Returns the attribute path of the tmpfs at `path`.
pub(super) fn tmpfs_at(path: &str) -> Vec<Step> {
    let mut at = attribute_path(&["workload", "tmpfs"]);
    at.push(Step::Key(path.to_owned()));
    at
}

/// Parses `workload.tmpfs`. If `shm_size` is set, adds a tmpfs of that size at `/dev/shm`.
pub(super) fn read_tmpfs(
    workload: &DeclaredWorkload,
    is_vm: bool,
    issues: &mut Vec<Issue>,
) -> Option<BTreeMap<String, Tmpfs>> {
    let has_tmpfs = workload.tmpfs.known().is_some_and(|all| !all.is_empty());
    for (name, is_set) in [
        ("tmpfs", has_tmpfs),
        ("shm_size", workload.shm_size.is_set()),
    ] {
        if is_set && is_vm {
            issues.push(Issue::new(
                attribute_path(&["workload", name]),
                format!("A virtual machine can't have `{name}`"),
                "Incus mounts a tmpfs only in containers. Mount the tmpfs from inside the guest instead.",
            ));
        }
    }
    let all = read_each(&workload.tmpfs, |path, tmpfs| {
        absolute_path(path, tmpfs_at(path), issues);
        let mut at = tmpfs_at(path);
        at.push(Step::Attribute("size"));
        Some(Tmpfs {
            size: size(&tmpfs.size, at, issues)?,
        })
    });
    let shm = size(
        &workload.shm_size,
        attribute_path(&["workload", "shm_size"]),
        issues,
    );
    let mut all = all?;
    all.extend(shm?.map(|size| (SHM.to_owned(), Tmpfs { size: Some(size) })));
    Some(all)
}
