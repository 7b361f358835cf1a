//! Reads and writes the settings of an instance with a kept root disk. Each write is conditional on the ETag, so one
//! that arrives late changes nothing.

use domain_fleet::volume_config::Config;
use domain_spec::app::Kind;
use domain_workloads::root_disk::{Machine, Settings};
use incus::instance::{self, Instance, InstanceWithEtag};

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::error::Error;

/// How many times a write is tried. It can conflict, because Incus may still change the volatile keys of an instance
/// that has just stopped.
const ATTEMPTS: usize = 5;

pub(crate) async fn read(
    cluster: &Cluster,
    name: &str,
) -> Result<(InstanceWithEtag, Machine), Error> {
    let tagged = cluster
        .client
        .send(instance::get_with_etag(&cluster.project, name))
        .await?;
    let machine = convert(tagged.instance.clone());
    Ok((tagged, machine))
}

pub(super) fn convert(instance: Instance) -> Machine {
    Machine {
        kind: if instance.r#type == Kind::Vm.instance_type() {
            Kind::Vm
        } else {
            Kind::Container
        },
        own: Settings {
            description: instance.description,
            config: instance.config.unwrap_or_default(),
            devices: instance.devices.unwrap_or_default(),
            profiles: instance.profiles.unwrap_or_default(),
        },
        expanded_config: instance.expanded_config.unwrap_or_default(),
        expanded_devices: instance.expanded_devices.unwrap_or_default(),
    }
}

/// Replaces the settings with those that `change` returns. Writes nothing if they are the same.
pub(crate) async fn update(
    fence: &Fence<'_>,
    name: &str,
    change: impl Fn(&Machine) -> Settings,
) -> Result<(), Error> {
    let mut attempts = 1;
    loop {
        let (mut tagged, machine) = read(fence.cluster(), name).await?;
        let new = change(&machine);
        if new == machine.own {
            return Ok(());
        }
        tagged.instance = Instance {
            description: new.description,
            config: Some(new.config),
            devices: Some(new.devices),
            profiles: Some(new.profiles),
            // Incus would delete an ephemeral instance, and with it the disk, at the next stop.
            ephemeral: false,
            ..tagged.instance
        };
        match fence
            .finish(instance::update(&fence.cluster().project, &tagged))
            .await
        {
            Err(Error::Incus(error)) if error.status() == Some(412) && attempts < ATTEMPTS => {
                attempts += 1
            }
            result => return result.map(drop),
        }
    }
}

/// Sets the config keys that `keys` returns. An empty value removes a key.
pub(crate) async fn patch(
    fence: &Fence<'_>,
    name: &str,
    keys: impl Fn(&Machine) -> Config,
) -> Result<(), Error> {
    update(fence, name, |machine| {
        let mut new = machine.own.clone();
        new.config.extend(keys(machine));
        new.config.retain(|_, value| !value.is_empty());
        new
    })
    .await
}
