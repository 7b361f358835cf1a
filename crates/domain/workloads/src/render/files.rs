//! Renders the files that a workload gets before it starts.
//!
//! A file goes to its path in the root disk. If a volume or another mount would hide that path, the file is stored in
//! `BOUND_FILES` and LXC bind-mounts it. Either way the file is on the root disk. So each generation has its own
//! copy, and a rollback restores the old content. A file that reloads is always mounted.
//! A file with `write_once` is stored there too, and a hook copies it into its volume.

use core::fmt;
use std::collections::BTreeSet;

use domain_spec::app::device::disk_path;
use domain_spec::app::file::{bound_path, original_path};
use domain_spec::app::mount::is_within;
use domain_spec::app::secret::SecretMap;
use domain_spec::app::{AppSpec, Owner, reload};
use domain_spec::hook::{Event, Hook, Script};

use super::{Rendered, Target};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Files(pub Vec<File>);

impl Files {
    /// Returns the parent folders of all files, with parents before their children.
    pub fn folders(&self) -> BTreeSet<&str> {
        self.0.iter().flat_map(|file| parents(&file.path)).collect()
    }
}

/// Returns the ancestors of a path, outermost first, without `/`.
pub fn parents(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').skip(1).map(|(end, _)| &path[..end])
}

/// A file in the root disk of a workload. `Debug` prints no content, which may be a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct File {
    /// The absolute path.
    pub path: String,
    pub mode: u32,
    pub owner: Owner,
    pub content: Vec<u8>,
}

impl fmt::Debug for File {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{} ({:04o}, {})",
            self.path, self.mode, self.owner
        )
    }
}

/// Returns the paths of the declared files that a mount would hide.
pub(crate) fn hidden_files<'a>(spec: &'a AppSpec, target: &Target) -> BTreeSet<&'a str> {
    let mut mounted = spec.mount_points();
    mounted.extend(target.profile_devices.values().filter_map(disk_path));
    // Treat `/run` as a mount point: Incus 7.0.1 and older always mount a tmpfs there in an OCI container.
    if spec.image.is_oci() && !target.forbids_low_level {
        mounted.insert("/run");
    }
    let paths = spec.files.keys().map(String::as_str);
    paths
        .filter(|path| mounted.iter().any(|point| is_within(path, point)))
        .collect()
}

/// Returns the path on the root disk at which each declared file is stored, in the order of `spec.files`.
pub(crate) fn stored_paths(spec: &AppSpec, target: &Target) -> Vec<String> {
    let hidden = hidden_files(spec, target);
    let files = spec.files.iter().enumerate();
    files
        .map(|(index, (path, file))| {
            let reloads = file.reload.is_some() && !target.forbids_low_level;
            if file.write_once || reloads || hidden.contains(path.as_str()) {
                bound_path(index)
            } else {
                path.clone()
            }
        })
        .collect()
}

/// Returns the paths on a kept root disk at which `before` stored a file and `spec` stores none.
pub fn undeclared_files(spec: &AppSpec, before: &AppSpec, target: &Target) -> Vec<String> {
    let declared = BTreeSet::from_iter(stored_paths(spec, target));
    let mut paths = stored_paths(before, target);
    paths.retain(|path| spec.keeps_root_disk() && !declared.contains(path));
    paths
}

pub(super) fn declared(
    rendered: &mut Rendered,
    spec: &AppSpec,
    secrets: &SecretMap,
    target: &Target,
) {
    // An in-place reload needs bind mounts in `raw.lxc` and the key with the hashes. Without them, a changed file
    // starts a new generation.
    let may_reload = !target.forbids_low_level;
    if spec.has_reloads() && may_reload {
        let key = reload::HASHES_KEY.to_owned();
        rendered.config.insert(key, spec.file_hashes());
    }
    let files = spec.files.iter().zip(stored_paths(spec, target));
    for (index, ((path, file), stored)) in files.enumerate() {
        // Skip a file whose secret is missing. A machine that joined after the last apply may have no secrets yet.
        let Some(content) = file.source.bytes(secrets) else {
            continue;
        };
        let mut mount = |source: &str, option: &str| {
            let (source, path) = (fstab_path(source), fstab_path(path));
            let entry =
                format!("lxc.mount.entry = {source} {path} none bind,relative,{option} 0 0");
            rendered.append_raw_lxc(target, &entry);
        };
        if !file.write_once && stored != *path {
            mount(&stored, "create=file");
        }
        if file.reload.is_some() && may_reload {
            mount(&reload::previous_path(&stored), "optional");
        }
        if file.write_once {
            rendered.append_raw_lxc(target, &copy_once(index, path, file.owner).to_string());
        }
        // A declared file replaces a file that the app type has rendered at the same path.
        rendered.files.0.retain(|other| other.path != stored);
        rendered.files.0.push(File {
            path: stored,
            mode: file.mode.0,
            owner: file.owner,
            content,
        });
    }
}

fn copy_once(index: usize, to: &str, owner: Owner) -> Hook {
    let (uid, gid) = owner.ids();
    Hook::new(Event::Mount)
        .set("from", &bound_path(index))
        .set("original", &original_path(index))
        .set("to", to)
        .set("owner", &format!("{uid}:{gid}"))
        .run(Script::WRITE_ONCE)
}

/// Returns the path relative to the container's root, escaped as in `/etc/fstab`.
pub(crate) fn fstab_path(path: &str) -> String {
    path.trim_start_matches('/')
        .replace('\\', r"\134")
        .replace(' ', r"\040")
}
