//! Renders the NFS and SMB shares of a container.

pub(crate) mod hooks;
#[cfg(test)]
mod tests;

use domain_spec::app::AppSpec;
use domain_spec::app::secret::SecretMap;
use domain_spec::app::share::id_map;

use super::{Rendered, Target};

/// At a boot, Incus starts one instance after another, those with the highest value first. The default is 0.
const BOOT_PRIORITY: &str = "boot.autostart.priority";

pub(super) fn render(
    rendered: &mut Rendered,
    spec: &AppSpec,
    instance: &str,
    secrets: &SecretMap,
    target: &Target,
) {
    if !spec.has_shares() {
        return;
    }
    let mounts = spec.shares().map(|(name, mount, share)| hooks::ShareMount {
        name,
        share,
        path: &mount.path,
        is_read_only: mount.read_only,
        must_wait: !mount.read_only,
    });
    let lines = hooks::share_hooks(mounts.collect(), secrets, &target.project, instance);
    rendered.append_raw_lxc(target, &lines);
    let config = rendered.expanded_config(target);
    let own = config.get(id_map::KEY).map_or("", String::as_str);
    if let Some(map) = id_map::extend(own, spec) {
        rendered.config.insert(id_map::KEY.to_owned(), map);
    }
    // Start this workload last, so that the agent and the other apps don't wait for a NAS that is off.
    if !config.contains_key(BOOT_PRIORITY) {
        let last = "-1".to_owned();
        rendered.config.insert(BOOT_PRIORITY.to_owned(), last);
    }
}
