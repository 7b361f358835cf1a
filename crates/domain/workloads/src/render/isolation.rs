//! Puts a workload of an isolated stack on that stack's bridge, behind its firewall.

use domain_fleet::observation::Link;
use domain_spec::app::{AppSpec, device};

use super::{Rendered, Target};
use crate::stack::isolation;

pub(super) fn render(rendered: &mut Rendered, spec: &AppSpec, target: &Target) {
    let Some(name) = spec.isolated_bridge(&target.project) else {
        return;
    };
    let mut nics = target.profile_devices.clone();
    nics.extend(rendered.devices.clone());
    nics.retain(|device, settings| Link::of(device, settings).is_some());
    for settings in nics.values_mut() {
        device::attach_to_bridge(settings, &name);
    }
    rendered.devices.extend(nics);
    rendered.append_raw_lxc(target, &isolation::hook(&name, &target.api_ports));
    // Turn off `/dev/incus` by default, because it is another way to reach Incus.
    let key = "security.guestapi".to_owned();
    rendered.config.entry(key).or_insert("false".to_owned());
}
