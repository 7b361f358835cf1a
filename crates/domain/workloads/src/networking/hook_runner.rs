//! Renders an empty helper instance that runs LXC start hooks on a member, so that no app has to restart for them. Its
//! last hook fails on purpose, which aborts the start.

use domain_fleet::facts::Facts;
use domain_fleet::helper::{Helper, is_helper};
use domain_fleet::observation::{ListedInstance, Power};
use domain_spec::app::oci::raw_lxc;
use domain_spec::hook::{Event, Hook, Script};
use domain_spec::service::stable_hash;

use crate::render::Rendered;

const PREFIX: &str = "homelab-hook-";

/// The exit code of the last hook.
const DONE: &str = "86";

/// Returns the helper instance's name. It is fixed for each member, so the next run deletes an instance that an
/// interrupted run has left.
pub fn name(member: &str) -> String {
    format!("{PREFIX}{:08x}", stable_hash(member))
}

/// Whether an instance is such a helper, and is stopped. A live process may still need it.
pub fn is_idle(instance: &ListedInstance) -> bool {
    instance.name.starts_with(PREFIX)
        && instance.power == Power::Stopped
        && is_helper(&instance.name, &instance.description)
}

pub fn render(member: &str, hooks: &[Hook], facts: &Facts) -> Rendered {
    let last = Hook::new(Event::PreStart)
        .set("code", DONE)
        .run(Script::EXIT);
    let lines = Vec::from_iter(hooks.iter().chain([&last]).map(ToString::to_string)).join("\n");
    let owned = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
    // A project that sets a limit refuses any instance that doesn't set that limit too.
    let is_limited = |key: &str| {
        facts
            .project_config
            .as_ref()
            .is_some_and(|project| project.contains_key(key))
    };
    let limits = [
        ("limits.cpu", "1"),
        ("limits.memory", "16MiB"),
        ("limits.processes", "8"),
    ];
    let config = limits
        .into_iter()
        .filter(|(key, _)| is_limited(key))
        .chain([(raw_lxc::KEY, lines.as_str()), ("boot.autostart", "false")]);
    let root = [
        ("type", "disk"),
        ("path", "/"),
        ("pool", &facts.storage_pool),
    ]
    .into_iter()
    .chain(is_limited("limits.disk").then_some(("size", "16MiB")));
    Rendered {
        description: Helper::Hook.description(member),
        config: config.map(owned).collect(),
        devices: [("root".to_owned(), root.map(owned).collect())].into(),
        profiles: Some(Vec::new()),
        ..Rendered::default()
    }
}

/// Whether LXC's log says that all hooks have succeeded.
pub fn has_finished(log: &str) -> bool {
    log.contains(&format!("exited with status {DONE}"))
}
