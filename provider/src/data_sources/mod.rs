//! The provider's data sources.

mod agents;
mod cluster;
mod recovery;

pub(crate) use agents::AgentsSource;
pub(crate) use cluster::ClusterSource;
pub(crate) use recovery::RecoverySource;
