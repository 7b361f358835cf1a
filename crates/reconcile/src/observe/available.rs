//! Reads the cluster resources that a plan checks new apps against. Never writes.

use std::sync::Arc;

use domain_fleet::facts::Facts;
use domain_spec::image::ImageReference;
use incus::image::{self, Image};
use incus::metadata;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::observe::facts;

/// The cluster resources that are available to new apps.
#[derive(Debug, Default)]
pub struct AvailableResources {
    /// The cluster's project, profiles, pools, networks and groups.
    pub facts: Arc<Facts>,
    /// The configuration keys of instances; empty if the server doesn't list them.
    pub keys: Vec<String>,
    /// The images of the project.
    pub images: Vec<Image>,
}

impl AvailableResources {
    /// Reads them in a constant number of requests.
    pub async fn read(cluster: &Cluster) -> Result<Self, Error> {
        let server = cluster.server().await?;
        let facts = facts::read(cluster).await?;
        let mut available = Self {
            facts,
            ..Self::default()
        };
        if available.facts.project_config.is_some() {
            available.images = cluster.client.send(image::list(&cluster.project)).await?;
        }
        if server
            .api_extensions
            .iter()
            .any(|name| name == metadata::EXTENSION)
        {
            available.keys = cluster
                .client
                .send(metadata::configuration())
                .await?
                .instance_keys();
        }
        Ok(available)
    }

    /// Whether the project has this image.
    pub fn has_image(&self, reference: &ImageReference) -> bool {
        self.images.iter().any(|image| match reference {
            ImageReference::Alias(name) => image.aliases.iter().any(|alias| alias.name == *name),
            ImageReference::Fingerprint(start) => image.fingerprint.starts_with(start),
        })
    }
}
