//! Makes Incus unpack a new image while the old workload still serves, by creating and deleting a temporary instance.
//! `domain_workloads::unpack` decides on which members.
//!
//! A failure is only logged: the rollout works without this, and reports a bad image or a full pool itself.

use std::collections::BTreeMap;

use domain_fleet::helper::Helper;
use domain_workloads::rollout::policy::Scope;
use domain_workloads::unpack;
use incus::instance::{self, InstancePost, Source};

use super::{Rollout, Target};
use crate::cluster::on;
use crate::error::Error;
use crate::observe;

impl Rollout<'_> {
    pub(super) async fn unpack_image(&self, target: &Target) {
        let name = unpack::instance_name(&self.spec.name);
        // An interrupted rollout may have left the instance behind.
        if target.facts.instances.iter().any(|one| one.name == name) {
            self.delete_unpacker().await;
        }
        if self.scope == Scope::Declared
            && let Err(error) = self.try_unpack(target, &name).await
        {
            tracing::warn!("Incus has not unpacked the image before the rollout: {error}");
        }
    }

    async fn try_unpack(&self, target: &Target, name: &str) -> Result<(), Error> {
        let (spec, fingerprint) = (self.spec, &target.create.fingerprint);
        let Some(root) = unpack::root_disk(spec, &target.create.render, &target.facts) else {
            return Ok(());
        };
        let listing = observe::known_list(self.cluster()).await?;
        let observation = listing.of_app(&spec.name, &self.rollout_record);
        let post = InstancePost {
            description: Helper::Unpack.description(&spec.name),
            r#type: spec.workload.kind.instance_type().to_owned(),
            devices: BTreeMap::from([("root".to_owned(), root.clone())]),
            profiles: Some(Vec::new()),
            ..InstancePost::new(name, Source::Fingerprint(fingerprint.clone()))
        };
        for member in unpack::members(spec, &observation) {
            let create = instance::create(&self.cluster().project, &post);
            let created = self
                .fence()
                .finish(on(create, &member.unwrap_or_default()))
                .await;
            self.delete_unpacker().await;
            created?;
        }
        Ok(())
    }

    pub(super) async fn delete_unpacker(&self) {
        let name = unpack::instance_name(&self.spec.name);
        match self
            .fence()
            .finish(instance::delete(&self.cluster().project, &name))
            .await
        {
            Ok(_) => {}
            Err(Error::Incus(error)) if error.is_not_found() => {}
            Err(error) => {
                tracing::warn!("the instance {name} stays until the next rollout: {error}")
            }
        }
    }
}
