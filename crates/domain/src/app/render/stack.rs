//! Renders the config keys, hosts file mount and shared volumes of a workload in a stack.

use super::{EVACUATE, RenderContext, Rendered, disk};
use crate::app::spec::AppSpec;
use crate::stack::{self, hosts};

pub(super) fn render(rendered: &mut Rendered, spec: &AppSpec, render_context: &RenderContext) {
    let Some(name) = &spec.stack else {
        return;
    };
    let keys = [
        (stack::KEY, name.as_str()),
        (hosts::KEY, hosts::path(spec)),
        // An evacuation would scatter the apps over members that don't reach each other's bridges.
        (EVACUATE, "stop"),
    ];
    rendered
        .config
        .extend(keys.map(|(key, value)| (key.to_owned(), value.to_owned())));
    if spec.image.is_oci() {
        rendered.append_raw_lxc(&render_context.target, hosts::OCI_MOUNT);
    }
    for (device, mount) in &spec.stack_volumes {
        // Without a pool Incus refuses the device, so no workload starts without its data.
        let shared = render_context
            .stack
            .as_ref()
            .and_then(|stack| stack.volumes.get(&mount.volume));
        let settings = [
            ("pool", shared.and_then(|shared| shared.pool.as_deref())),
            ("readonly", mount.read_only.then_some("true")),
        ];
        let source = stack::volume_name(name, &mount.volume);
        rendered
            .devices
            .insert(device.clone(), disk(&source, &mount.path, settings));
    }
}
