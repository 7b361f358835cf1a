//! Converts `devices`, `gpus` and `runtime` to devices of Incus.

use std::path::Path;

use super::app::App;
use super::context::{Context, last_wins};
use super::settings::clean_path;
use super::text::Text;
use crate::hcl::{Attribute, Object};
use crate::report::{Location, Result};
use crate::yaml::{Fields, Node};

/// The devices that each container has.
const BUILT_IN: [&str; 6] = [
    "/dev/net/tun",
    "/dev/fuse",
    "/dev/null",
    "/dev/zero",
    "/dev/random",
    "/dev/urandom",
];

/// The devices that belong to a machine's processor, GPU or kernel, so that equal machines all have them.
const EVERYWHERE: [&str; 7] = [
    "/dev/dri",
    "/dev/kfd",
    "/dev/kvm",
    "/dev/vhost-net",
    "/dev/net/tun",
    "/dev/fuse",
    "/dev/uinput",
];

const EVERYWHERE_GUESS: &str = "Equal machines all have this device, so the app may move to each member that has it. To keep the app on one member, remove the device from `devices_everywhere`, and name that member.";

const DISKS: [&str; 7] = [
    "/dev/sd",
    "/dev/nvme",
    "/dev/sr",
    "/dev/vd",
    "/dev/mmcblk",
    "/dev/disk/",
    "/dev/mapper/",
];

/// The folders with several devices. An Incus device of type `unix-char` is only one.
const FOLDERS: [&str; 7] = [
    "/dev/vfio",
    "/dev",
    "/dev/snd",
    "/dev/dvb",
    "/dev/input",
    "/dev/serial",
    "/dev/serial/by-id",
];

pub(super) fn convert(app: &mut App<'_>, context: &mut Context<'_>) {
    if let Some(list) = app.fields.take("devices") {
        let mut devices = Vec::new();
        context.each(list, |node, context| {
            read(app, node, context).map(|device| devices.extend(device))
        });
        for device in last_wins(devices, |device| {
            context.variables.describe_unknown(&device.target)
        }) {
            let result = add(
                app,
                &device.source,
                &device.target,
                device.is_read_only,
                &device.location,
                context,
            );
            context.report.ok(result);
        }
    }
    app.fields
        .take("gpus")
        .inspect(|node| nvidia(app, node, context));
    app.convert("runtime", context, |app, node, context| {
        match context.value(node)?.as_str() {
            "nvidia" => nvidia(app, node, context),
            "runc" => context.report.ignore(&node.location, "Incus runs containers with LXC."),
            _ => context.report.warn(&node.location, "`runtime` is left out. The workload is a container that shares the kernel of its member."),
        }
        Ok(())
    });
    app.fields.take("device_cgroup_rules").inspect(|node| {
        context.report.warn(&node.location, "`device_cgroup_rules` is left out. The workload gets only the devices in `workload.devices`.");
    });
}

struct Device {
    source: Text,
    target: Text,
    is_read_only: bool,
    location: Location,
}

/// Returns `None` for an NVIDIA GPU, which it adds to the app.
fn read(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) -> Result<Option<Device>> {
    let mut parts = match Fields::of(node) {
        Ok(mut fields) => {
            let parts = ["source", "target", "permissions"]
                .into_iter()
                .filter_map(|key| fields.take(key));
            let parts = parts
                .map(|part| context.text(part))
                .collect::<Result<_>>()?;
            fields.finish(&mut context.report);
            parts
        }
        Err(_) => context.text(node)?.split(|letter| letter == ':'),
    };
    let has_permissions = parts.len() > 1
        && parts
            .last()
            .is_some_and(|last| last.as_str().chars().all(|letter| "rwm".contains(letter)));
    let is_read_only = has_permissions
        && parts
            .pop()
            .is_some_and(|permissions| !permissions.as_str().contains('w'));
    match &parts[..] {
        [name] if name.as_str().starts_with("nvidia.com/gpu") => {
            nvidia(app, node, context);
            Ok(None)
        }
        [source @ target] | [source, target] => Ok(Some(Device {
            source: source.clone(),
            target: target.clone(),
            is_read_only,
            location: node.location.clone(),
        })),
        _ => Err(node.error("Expected a device such as `/dev/ttyUSB0:/dev/ttyUSB0`.")),
    }
}

/// Passes the member's device `source` to the workload.
pub(super) fn add(
    app: &mut App<'_>,
    source: &Text,
    target: &Text,
    is_read_only: bool,
    location: &Location,
    context: &mut Context<'_>,
) -> Result<()> {
    let (source, target) = (clean_path(source), clean_path(target));
    let path = source.as_str();
    if BUILT_IN.contains(&path) && path == target.as_str() {
        context
            .report
            .ignore(location, "Each container of Incus has this device.");
        return Ok(());
    }
    if FOLDERS.contains(&path) {
        return Err(app.refuse(
            location,
            &format!("uses all of {path}, but Incus passes single devices"),
            "List those that it needs under `devices`",
        ));
    }
    if is_read_only {
        context.report.warn(
            location,
            "Root in the workload can write to this device. Incus can't pass it read-only.",
        );
    }
    let is_everywhere = EVERYWHERE
        .iter()
        .any(|known| Path::new(path).starts_with(known));
    // The process has no supplementary groups such as `video` or `dialout`.
    let device = |r#type: &str| {
        Object::default()
            .with("type", r#type)
            .with("mode", if is_read_only { "0444" } else { "0666" })
    };
    if path.starts_with("/dev/dri") {
        context.report.todo(location, "On IncusOS, a GPU needs the firmware of the application `gpu-support`. See \"Seeds\" in the reference page \"Machines and members\".");
    }
    let whole = [
        ("/dev/dri", "gpu", "GPUs"),
        ("/dev/bus/usb", "usb", "USB devices"),
    ]
    .into_iter()
    .find(|(folder, ..)| path == *folder);
    if let Some((_, r#type, what)) = whole {
        attach(
            app,
            r#type,
            device(r#type),
            is_everywhere,
            location,
            context,
        )
        .comment(format!(
            "This passes all {what} of the member. Add `vendorid` and `productid` to choose one."
        ));
        return Ok(());
    }
    let r#type = if DISKS.iter().any(|prefix| path.starts_with(prefix)) {
        "unix-block"
    } else {
        "unix-char"
    };
    let device = device(r#type)
        .with("source", context.public(&source, location)?)
        .with("path", context.public(&target, location)?);
    let name = target.as_str().rsplit('/').next().unwrap_or_default();
    attach(app, name, device, is_everywhere, location, context);
    Ok(())
}

/// Adds a device that every member has, or one that ties the app to its member.
fn attach<'app>(
    app: &'app mut App<'_>,
    name: &str,
    device: Object,
    is_everywhere: bool,
    location: &Location,
    context: &mut Context<'_>,
) -> &'app mut Attribute {
    if is_everywhere {
        context.report.guess(location, EVERYWHERE_GUESS);
        app.device_everywhere(name, device)
            .comment(EVERYWHERE_GUESS)
    } else {
        app.bind_to_member(location);
        app.device(name, device)
    }
}

pub(super) fn nvidia(app: &mut App<'_>, node: &Node, context: &mut Context<'_>) {
    let guess = "The workload gets all NVIDIA GPUs. Each member that runs it needs the NVIDIA driver and the container toolkit.";
    context.report.warn(&node.location, guess);
    if app
        .workload()
        .child("config")
        .get("nvidia.runtime")
        .is_none()
    {
        app.config("nvidia.runtime", "true");
        app.config("nvidia.driver.capabilities", "all");
        let gpu = Object::default()
            .with("type", "gpu")
            .with("vendorid", "10de");
        attach(app, "nvidia", gpu, true, &node.location, context).comment(guess);
    }
}
