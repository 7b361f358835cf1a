//! The spec hash, which decides whether a change starts a new generation. A provider upgrade must not change a spec's
//! hash, or the app's workloads are replaced. So a new field must be left out of the hashed text while it is unset. The
//! struct patterns here have no `..`, so a new field is a compile error until you decide whether to hash it.

use std::collections::BTreeMap;

use serde::Serialize;
use sha2::{Digest as _, Sha256};

use super::{
    AppSpec, Destination, File, FileSource, Health, Mount, MountSource, Placement, Process,
    StackMount, Template, Tmpfs, Volume,
};
use crate::app::networking::Networking;
use crate::app::reload::Reload;
use crate::app::root_disk::RootDisk;
use crate::app::share::{Login, Share};
use crate::image::{Image, Track};
use crate::value::hex::hex;

impl AppSpec {
    /// Returns a hash of all fields whose change must start a new generation.
    pub fn hash(&self) -> String {
        let AppSpec {
            r#type,
            image,
            workload,
            health,
            volumes,
            placement,
            live_migration,
            secrets,
            node_secrets,
            params,
            destinations,
            primary,
            files,
            mounts,
            stack,
            stack_volumes,
            has_own_bridge,
            is_isolated,
            networking,
            root_disk,
            // A change of these fields starts no new generation.
            name: _,
            replicas: _,
            service: _,
            aliases: _,
            secrets_revision: _,
            adopts: _,
            protection: _,
            devices_everywhere: _,
        } = self;
        // The image is not hashed for an app that keeps its root disk, because the image is used only to create that
        // disk.
        let image = root_disk.is_none().then(|| hashed_image(image));
        let required = (r#type, image, workload, hashed_health(health));
        let optional = Optional {
            volumes,
            placement: placement.as_ref().and_then(hashed_placement),
            live_migration: *live_migration,
            secrets: *secrets,
            node_secrets: *node_secrets,
            params,
            destinations,
            primary: primary.as_deref(),
            files,
            mounts: mounts
                .iter()
                .map(|(name, mount)| (name, hashed_mount(mount)))
                .collect(),
            stack: stack.as_deref(),
            stack_volumes,
            has_own_bridge: *has_own_bridge,
            is_isolated: *is_isolated,
            networking: networking.hashed(),
            root_disk: *root_disk,
        };
        // Serialising maps with string keys can't fail, and a BTreeMap has the same order on every machine.
        let mut text = serde_json::to_string(&required).unwrap_or_default();
        let optional = serde_json::to_string(&optional).unwrap_or_default();
        if optional != "{}" {
            text.push_str(&optional);
        }
        hex(&Sha256::digest(text.as_bytes())[..16])
    }

    /// Returns the hash without what can change in a running workload: the sizes of volumes, and the content and the
    /// `reload` action of each file that has one.
    pub fn unsized_hash(&self) -> String {
        let mut spec = self.clone();
        spec.volumes
            .values_mut()
            .for_each(|volume| volume.size = None);
        for file in spec.files.values_mut().filter(|one| one.reload.is_some()) {
            file.source = FileSource::Text(String::new());
            file.reload = Some(Reload::Command(Vec::new()));
        }
        spec.hash()
    }
}

/// The fields that are hashed only when set. Every field needs `skip_serializing_if`, and new ones go at the end.
#[derive(Serialize)]
struct Optional<'a> {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    volumes: &'a BTreeMap<String, Volume>,
    #[serde(skip_serializing_if = "Option::is_none")]
    placement: Option<Placement>,
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    live_migration: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    secrets: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    node_secrets: Option<u64>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    params: &'a BTreeMap<String, String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    destinations: &'a BTreeMap<String, Destination>,
    #[serde(skip_serializing_if = "Option::is_none")]
    primary: Option<&'a str>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    files: &'a BTreeMap<String, File>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    mounts: BTreeMap<&'a String, (&'a MountSource, &'a str, bool, bool)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stack: Option<&'a str>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    stack_volumes: &'a BTreeMap<String, StackMount>,
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    has_own_bridge: bool,
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    is_isolated: bool,
    #[serde(skip_serializing_if = "Networking::is_default")]
    networking: Networking,
    #[serde(skip_serializing_if = "Option::is_none")]
    root_disk: Option<RootDisk>,
}

fn hashed_image(image: &Image) -> Image {
    // The image's `config` is not hashed, because the digest determines it.
    let Image {
        reference,
        server,
        digest,
        track: _,
        min_age_seconds: _,
        config: _,
        process_model: _,
        passes_home: _,
        has_launcher: _,
    } = image;
    Image {
        server: server.clone(),
        digest: digest.clone(),
        track: Track::Pinned,
        ..Image::local(reference.clone())
    }
}

fn hashed_health(health: &Health) -> Health {
    // `interval` and `on_failure` are not hashed, because they apply only after the rollout.
    let Health {
        check,
        min_healthy_time,
        healthy_deadline,
        interval: _,
        on_failure: _,
        // `address` is not hashed, because a router can give the same workload another address.
        address: _,
        is_implied: _,
        is_time_declared: _,
    } = health.declared();
    Health {
        check,
        min_healthy_time,
        healthy_deadline,
        ..Health::default()
    }
}

fn hashed_placement(placement: &Placement) -> Option<Placement> {
    // The other fields are not hashed, because a move replaces only the workloads that are on another member.
    let Placement {
        group,
        member: _,
        moved_from: _,
        allow_stop: _,
    } = placement;
    group.as_deref().map(Placement::in_group)
}

fn hashed_mount(mount: &Mount) -> (&MountSource, &str, bool, bool) {
    let Mount {
        source,
        path,
        read_only,
        shift,
        same_everywhere: _,
    } = mount;
    (source, path, *read_only, *shift)
}

/// Destructures the structs whose fields are all hashed, so that adding a field causes a compile error here. If
/// changing the new field should start a new generation, list the field here and give it `skip_serializing_if`.
/// Otherwise hash a copy of the struct without the field, as [`hashed_placement`] does.
#[expect(dead_code, reason = "the compiler checks the patterns")]
fn hashed_whole(
    Template {
        kind: _,
        config: _,
        devices: _,
        profiles: _,
        environment: _,
        process: _,
        stop_grace_seconds: _,
        logs: _,
        tmpfs: _,
    }: Template,
    Process {
        entrypoint: _,
        command: _,
        user: _,
        working_dir: _,
        stop_signal: _,
        init: _,
        hostname: _,
        extra_hosts: _,
        groups: _,
        tty: _,
    }: Process,
    Volume {
        class: _,
        pool: _,
        path: _,
        size: _,
        owner: _,
    }: Volume,
    (
        File {
            source: _,
            mode: _,
            owner: _,
            reload: _,
            write_once: _,
        },
        Tmpfs { size: _ },
    ): (File, Tmpfs),
    (
        StackMount {
            volume: _,
            path: _,
            read_only: _,
            subpath: _,
        },
        Share {
            protocol: _,
            server: _,
            folder: _,
            version: _,
            owner: _,
            login: _,
            ignores_server_inodes: _,
        },
        Login {
            username: _,
            password_secret: _,
            domain: _,
        },
    ): (StackMount, Share, Login),
    Destination {
        loki_url: _,
        prometheus_url: _,
        username: _,
        password_secret: _,
    }: Destination,
) {
}
