//! Lists instances. There can be thousands, so the parser keeps only the fields that `domain` needs.

use std::collections::BTreeMap;
use std::sync::Arc;

use domain_fleet::observation::{ListedInstance, Nics, Power, is_relevant_key};
use domain_fleet::root_disk::carrier::is_carrier;
use domain_spec::app::device::Devices;
use domain_spec::app::key;
use domain_spec::app::keys::{PROTECTION, SHUTDOWN_TIMEOUT};
use domain_spec::app::oci::Container;
use futures_util::future::join_all;
use incus::instance::{self, Instance};
use serde::Deserialize;

use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;

/// The instances' own devices, by instance name.
pub(super) type OwnDevices = BTreeMap<String, Arc<Devices>>;

#[derive(Deserialize)]
#[serde(from = "Instance")]
struct Listed {
    seen: ListedInstance,
    nics: Nics,
    devices: Option<Devices>,
}

impl From<Instance> for Listed {
    fn from(mut instance: Instance) -> Self {
        let mut devices = instance.devices.take();
        // Drop the settings of NICs, because `nics` holds all that we need from them.
        for device in devices.iter_mut().flat_map(Devices::values_mut) {
            if device.get("type").is_some_and(|kind| kind == "nic") {
                device.clear();
            }
        }
        Self {
            devices,
            nics: nics(&instance),
            seen: seen(instance),
        }
    }
}

pub(super) async fn instances(
    cluster: &Cluster,
) -> Result<(Vec<ListedInstance>, BTreeMap<String, Nics>, OwnDevices), Error> {
    let listed: Vec<Listed> = cluster
        .client
        .send(instance::list_as(&cluster.project))
        .await?;
    let (mut seen, mut nics, mut devices) = (
        Vec::with_capacity(listed.len()),
        BTreeMap::new(),
        OwnDevices::new(),
    );
    for one in listed {
        cluster
            .shared::<crate::store::kept_disks::Presence>()
            .note_instance(&one.seen);
        // Skip carriers: such an instance only holds a kept root disk, so it is listed as a volume.
        if is_carrier(&one.seen.name) {
            continue;
        }
        if let Some(own) = one.devices.filter(|_| one.seen.config.is_some()) {
            devices.insert(one.seen.name.clone(), Arc::new(own));
        }
        nics.insert(one.seen.name.clone(), one.nics);
        seen.push(one.seen);
    }
    Ok((seen, nics, devices))
}

/// Reads the instances whose names are `wanted`, one by one.
pub(crate) async fn instances_named(
    cluster: &Cluster,
    wanted: impl Fn(&str) -> bool,
) -> Result<Vec<ListedInstance>, Error> {
    let Cluster {
        client, project, ..
    } = cluster;
    let mut names = client.send(instance::names(project)).await?;
    names.retain(|name| wanted(name));
    let gets = Vec::from_iter(
        names
            .iter()
            .map(|name| client.send(instance::get(project, name))),
    );
    let mut found = Vec::new();
    for answer in join_all(gets).await {
        match answer {
            Err(error) if error.is_not_found() => {}
            answer => found.push(seen(answer?)),
        }
    }
    Ok(found)
}

fn nics(instance: &Instance) -> Nics {
    match (&instance.config, &instance.expanded_devices) {
        (Some(config), Some(devices)) => {
            Nics::of(config, devices, instance.r#type == "virtual-machine")
        }
        _ => Nics::default(),
    }
}

fn seen(mut instance: Instance) -> ListedInstance {
    // Read these keys from the expanded config, because a profile may set them.
    for key in [PROTECTION, SHUTDOWN_TIMEOUT]
        .into_iter()
        .chain(Container::INHERITED_KEYS)
    {
        let expanded = instance
            .expanded_config
            .as_ref()
            .and_then(|config| config.get(key));
        if let (Some(config), Some(value)) = (&mut instance.config, expanded) {
            config.insert(key.to_owned(), value.clone());
        }
    }
    let stamp = instance
        .config
        .as_ref()
        .and_then(|config| config.get(key::HEALTHY_SINCE));
    ListedInstance {
        healthy_since: stamp.and_then(|text| clock::parse(text)),
        started_at: instance.last_used_at.clone(),
        ever_started: clock::parse(&instance.last_used_at).is_some_and(|at| at.0 > 0),
        power: match instance.status.as_str() {
            "Running" | "Ready" => Power::Running,
            "Stopped" => Power::Stopped,
            // Incus also reports "Error", but no config, if the instance's member doesn't answer. So only an instance
            // with a config has really failed.
            "Error" if instance.config.is_some() => Power::Failed,
            _ => Power::Other,
        },
        // A standalone server reports the location "none".
        member: Some(instance.location)
            .filter(|location| !location.is_empty() && location != "none"),
        name: instance.name,
        ephemeral: instance.ephemeral,
        config: instance.config.map(|config| {
            config
                .into_iter()
                .filter(|(key, _)| is_relevant_key(key))
                .collect()
        }),
        description: instance.description,
    }
}
