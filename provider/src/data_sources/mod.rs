//! The provider's data sources.

mod agents;
mod cluster;

pub(crate) use agents::AgentsSource;
pub(crate) use cluster::ClusterSource;
