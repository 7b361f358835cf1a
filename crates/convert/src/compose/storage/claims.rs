//! Tells the run what an app mounts, and puts each mount into the shared volume that the run has chosen for it.

use super::classify::{Purpose, is_media};
use super::content::{Content, has_word, is_named_config};
use super::parse::{Mount, Source};
use super::places::place;
use super::{flags, last_name, viewers};
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::facts::mounts::{BACKUP_TOOLS, FOLDER};
use crate::compose::grouping::{MountKind, VolumeClaim};
use crate::compose::text::Text;
use crate::report::Severity;

/// Where Linux and NAS systems mount further disks. A whole disk, or media on one, are rarely meant to move into the storage pool.
const DISKS: [&str; 6] = [
    "/mnt/",
    "/media/",
    "/share/",
    "/srv/dev-disk",
    "/tank/",
    "/volume",
];

pub(super) fn settle(
    app: &App<'_>,
    purpose: &mut Purpose,
    mount: &mut Mount,
    context: &mut Context<'_>,
) {
    // A migration fills each volume before the first start. So a reader needs no copy of files that another app writes.
    let is_filled = context.options.running().is_some();
    let (key, mut kind) = match (&mount.source, &*purpose) {
        (Source::Named(_), Purpose::Volume { key, name, .. }) if mount.volume.is_some() => {
            (key.clone(), MountKind::Data(name.clone()))
        }
        (Source::Path(source), _) if purpose.is_of_user() && !purpose.is_copy() => (
            format!("{FOLDER}{}", place(source, context)),
            kind(source, purpose, mount, context),
        ),
        (Source::Path(source), Purpose::ConfigFolder(_))
            if mount.is_read_only && (is_filled || !is_named_config(source, mount)) =>
        {
            (
                format!("{FOLDER}{}", place(source, context)),
                MountKind::Copy,
            )
        }
        _ => return,
    };
    let has_config = !is_filled
        && matches!(
            purpose,
            Purpose::Volume {
                content: Content::Config(_),
                ..
            }
        );
    let can_fill = !mount.is_read_only && !app.is_job() && mount.subpath.is_none();
    // Such an app joins no stack.
    if !app.is_job()
        && app
            .node
            .get("network_mode")
            .is_some_and(|node| context.value(node).is_ok_and(|mode| mode == "none"))
    {
        if kind == MountKind::Copy {
            return;
        }
        kind = MountKind::Fixed;
    }
    mount.is_own =
        matches!(kind, MountKind::Data(_)) && viewers::is_own_folder(app, mount, context);
    if let Some(volume) = context
        .neighbours
        .grouping
        .volume(&context.project.name, &key)
        .filter(|_| kind != MountKind::Fixed)
    {
        if let Some(subpath) = key[volume.root.len()..].strip_prefix('/') {
            mount.subpath = Some(subpath.to_owned());
        }
        if let Purpose::Volume { key, .. } = purpose {
            key.clone_from(&volume.root);
        } else {
            *purpose = Purpose::Volume {
                key: volume.root.clone(),
                name: last_name(&key).to_owned(),
                content: Content::OfOtherMount,
            };
        }
        if kind == MountKind::Media {
            let [folder, root] = [&key, &volume.root].map(|key| key.trim_start_matches(FOLDER));
            let effect = context.options.running().map_or(
                "The app sees no files there until you copy them.",
                |_| "The storage pool needs room for them.",
            );
            context.report.add_urgent(Severity::Warning, &mount.location, format!("{folder} seems to hold media, but it is a part of {root}, which a volume replaces. {effect} To leave them on the member, convert with `--mount '{root}'`."));
        }
        mount.shared = Some(volume.clone());
    }
    context.output.exports.needs.claims.push(VolumeClaim {
        key,
        service: app.service.to_owned(),
        kind,
        has_config,
        can_fill,
        is_own: mount.is_own,
        is_backup_tool: [app.service, app.raw_image()]
            .iter()
            .any(|text| has_word(text, &BACKUP_TOOLS)),
    });
}

fn kind(source: &Text, purpose: &Purpose, mount: &Mount, context: &Context<'_>) -> MountKind {
    let place = place(source, context);
    let flag = flags::stays_on_member(source, context);
    // The converter must know a subpath.
    if place
        .split_once('/')
        .is_some_and(|(_, rest)| rest.contains("${"))
        || flag == Some(true)
    {
        return MountKind::Fixed;
    }
    let on_disk = DISKS.iter().find_map(|disk| place.strip_prefix(disk));
    let is_whole_disk = on_disk.is_some_and(|rest| !rest.contains('/'));
    match purpose {
        Purpose::Volume { .. } if is_whole_disk && flag.is_none() => MountKind::Fixed,
        Purpose::Volume { name, .. } => MountKind::Data(name.clone()),
        Purpose::HostFolder { .. } if !is_media(source, mount, context) => MountKind::Reader,
        Purpose::HostFolder { .. } if on_disk.is_none() => MountKind::Media,
        _ => MountKind::Fixed,
    }
}
