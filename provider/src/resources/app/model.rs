//! Converts a `homelab_app` configuration or state to the domain's [`Declared`], which validates and normalises it.

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::data::renames::Layout;
use domain_spec::agent::receiver::DeclaredReceiver;
use domain_spec::agent::{AgentSettings, DeclaredAgentSettings};
use domain_spec::app::declared::Declared;
use domain_spec::app::root_disk::ROOT_DISK;
use domain_spec::app::secret::{Secret, SecretMap, Secrets};
use domain_spec::value::given::Given;
use tfplugin::Value;

use crate::given::{fields, given, list, text, whole};

pub(in crate::resources) fn declared(object: &Value) -> Declared {
    Declared {
        secrets: given(object.attr("secrets_wo"), names),
        node_secrets: given(object.attr("node_secrets_wo"), |machines| {
            read_map(machines, names)
        }),
        multiline_secrets: multiline_secrets(object),
        agent_settings: declared_agent_settings(object),
        networking: fields(object),
        protection: crate::resources::protection::declared(object),
        ..fields(object)
    }
}

fn declared_agent_settings(object: &Value) -> DeclaredAgentSettings {
    DeclaredAgentSettings {
        notify: given(object.attr("notify_wo"), declared_receiver),
        status_page: given(object.attr("status_page"), |page| whole(page.attr("port"))),
        status_hosts: given(object.attr("status_page").attr("hosts"), list),
        ..fields(object)
    }
}

pub(super) fn declared_receiver(notify: &Value) -> DeclaredReceiver {
    let secret = |name| {
        given(notify.attr(name), |value| {
            Secret::new(value.as_str().unwrap_or_default())
        })
    };
    DeclaredReceiver {
        url: secret("url"),
        format: text(notify.attr("format")),
        token: secret("token"),
        heartbeat_url: secret("heartbeat_url"),
    }
}

pub(crate) fn agent_settings_with_secrets(config: &Value) -> AgentSettings {
    agent_settings(config)
        .with_joiner_key(config.attr("joiner_key_wo").as_str())
        .with_receiver(declared_receiver(config.attr("notify_wo")).read(&mut Vec::new()))
}

/// Returns the settings of an agent app whose configuration is valid and known.
pub(super) fn agent_settings(object: &Value) -> AgentSettings {
    declared_agent_settings(object)
        .read(&mut Vec::new())
        .unwrap_or_default()
}

/// Reads the elements of a known map. Skips null elements, so that `var.keep ? { … } : null` can omit one.
pub(in crate::resources) fn read_map<T>(
    map: &Value,
    read: fn(&Value) -> T,
) -> BTreeMap<String, Given<T>> {
    let elements = map.as_map().into_iter().flatten();
    let set = elements.filter(|(_, value)| !value.is_null());
    set.map(|(key, value)| (key.clone(), given(value, read)))
        .collect()
}

/// Returns the names in a map of secrets, without the secret values.
fn names(map: &Value) -> BTreeSet<String> {
    let keys = map.as_map().into_iter().flatten();
    keys.map(|(key, _)| key.clone()).collect()
}

/// Returns the secrets with their values. The values must never reach the state or a log.
pub(in crate::resources) fn secrets(config: &Value) -> Secrets {
    let machines = config.attr("node_secrets_wo").as_map();
    let of_machine = |(machine, map): (&String, &Value)| (machine.clone(), read_secrets(map));
    Secrets {
        shared: read_secrets(config.attr("secrets_wo")),
        machines: machines.into_iter().flatten().map(of_machine).collect(),
    }
}

fn read_secrets(map: &Value) -> SecretMap {
    let secret = |(name, value): (&String, &Value)| {
        let value = value.as_str()?;
        Some((name.clone(), Secret::new(value)))
    };
    map.as_map()
        .into_iter()
        .flatten()
        .filter_map(secret)
        .collect()
}

/// Returns the machine and name of each secret that contains a line break or NUL, and so can't be an environment
/// variable. Validation learns nothing else about secret values.
fn multiline_secrets(config: &Value) -> BTreeSet<(Option<String>, String)> {
    let Secrets { shared, machines } = secrets(config);
    let of_machines = machines
        .into_iter()
        .map(|(machine, named)| (Some(machine), named));
    let all = core::iter::once((None, shared)).chain(of_machines);
    let has_many = |secret: &Secret| secret.expose().contains(['\n', '\r', '\0']);
    all.flat_map(|(machine, named)| {
        let long = named.into_iter().filter(|(_, secret)| has_many(secret));
        let long: Vec<_> = long.map(|(name, _)| (machine.clone(), name)).collect();
        long
    })
    .collect()
}

/// Reads the object directly, because other values of a declaration are often unknown. `None` if one of these is.
pub(in crate::resources) fn layout(object: &Value) -> Option<Layout> {
    let text = |value: &Value| (!value.is_unknown()).then(|| value.as_str().map(str::to_owned));
    let volumes = Some(object.attr("volumes")).filter(|volumes| !volumes.is_unknown())?;
    let volume = |(key, volume): (&String, &Value)| {
        Some((
            key.clone(),
            (
                text(volume.attr("path"))??,
                text(volume.attr("from_stack"))?,
            ),
        ))
    };
    let keeps_disk = object.attr(ROOT_DISK).attr("keep").as_bool() == Some(true);
    let disk = keeps_disk.then(|| (ROOT_DISK.to_owned(), ("/".to_owned(), None)));
    Some(Layout {
        app: text(object.attr("name"))??,
        stack: text(object.attr("stack"))?,
        repository: (object.attr("image").attr("reference").as_str())
            .and_then(|reference| {
                reference
                    .parse::<domain_spec::image::Image>()
                    .ok()?
                    .full_name()
            })
            .map(|name| name.repository),
        has_one_replica: object
            .attr("replicas")
            .as_str()
            .is_none_or(|count| count == "1"),
        volumes: volumes
            .as_map()
            .into_iter()
            .flatten()
            .map(volume)
            .chain(disk.map(Some))
            .collect::<Option<_>>()?,
    })
}
