//! Renders the host name of an OCI container, and the variables that Docker sets and Incus doesn't.

use domain_spec::app::oci::{home, raw_lxc};
use domain_spec::app::{AppSpec, Owner};

use super::{File, Rendered, Target};
use crate::render::hosts;

pub(super) fn render(rendered: &mut Rendered, spec: &AppSpec, instance: &str, target: &Target) {
    let has_home = rendered.config.contains_key(home::VARIABLE)
        || target.profile_config.contains_key(home::VARIABLE);
    if let Some(path) = spec.image.passed_home().filter(|_| !has_home) {
        rendered.set_variable("HOME", path);
        rendered
            .config
            .insert(home::MARK.to_owned(), "true".to_owned());
    }
    if !hosts::is_managed(spec, target) {
        return;
    }
    // If the app resolves other apps by name, `hosts::mount` has already mounted the hosts file.
    if !spec.has_host_names() {
        mount_over(rendered, target, "hosts");
    }
    if let Some(name) = spec.hostname() {
        rendered.set_lxc(target, raw_lxc::HOSTNAME, name);
        mount_over(rendered, target, "hostname");
        rendered.files.0.push(File {
            path: "/etc/hostname.homelab".to_owned(),
            mode: 0o644,
            owner: Owner::ROOT,
            content: format!("{name}\n").into(),
        });
    }
    let key = "environment.HOSTNAME";
    let is_declared = rendered.config.contains_key(key) || target.profile_config.contains_key(key);
    if !is_declared && spec.image.lacks_variable("HOSTNAME") {
        let name = raw_lxc::get(rendered.raw_lxc(target), raw_lxc::HOSTNAME);
        rendered
            .config
            .insert(key.to_owned(), name.unwrap_or(instance).to_owned());
    }
    // Set empty variables through LXC, because Incus drops a config key with an empty value.
    for (name, value) in &spec.workload.environment {
        if value.is_empty() && !name.contains(char::is_control) {
            rendered.set_lxc(target, "lxc.environment", &format!("{name}="));
        }
    }
}

/// Mounts `/etc/NAME.homelab` over the file that Incus provides. The mount is optional, so that a workload starts
/// without that file.
fn mount_over(rendered: &mut Rendered, target: &Target, name: &str) {
    let entry = format!("etc/{name}.homelab etc/{name} none bind,relative,optional 0 0");
    rendered.set_lxc(target, "lxc.mount.entry", &entry);
}
