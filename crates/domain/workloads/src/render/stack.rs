//! Renders the config keys and shared volumes of a workload in a stack.

use domain_spec::app::AppSpec;
use domain_spec::app::device::join_source;
use domain_spec::app::keys::EVACUATE;
use domain_spec::stack;

use super::disks::disk;
use super::{RenderContext, Rendered};

pub(super) fn render(rendered: &mut Rendered, spec: &AppSpec, render_context: &RenderContext) {
    let Some(name) = &spec.stack else {
        return;
    };
    let keys = [
        (stack::KEY, name.as_str()),
        // Stop the workload in an evacuation. If Incus moved the stack's apps apart, they couldn't reach each other.
        (EVACUATE, "stop"),
    ];
    rendered
        .config
        .extend(keys.map(|(key, value)| (key.to_owned(), value.to_owned())));
    for (device, mount) in &spec.stack_volumes {
        // If the stack lacks this volume, `pool` stays unset. Incus then refuses the disk, so the workload can't start.
        let shared = render_context
            .stack
            .as_ref()
            .and_then(|stack| stack.volumes.get(&mount.volume));
        let settings = [
            ("pool", shared.and_then(|shared| shared.pool.as_deref())),
            ("readonly", mount.read_only.then_some("true")),
        ];
        let source = join_source(
            &stack::volume_name(name, &mount.volume),
            mount.subpath.as_deref(),
        );
        rendered
            .devices
            .insert(device.clone(), disk(&source, &mount.path, settings));
    }
}
