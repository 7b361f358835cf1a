//! The data sources, one file each, all in the same order: model, schema, read, tests.

mod agents;
mod cluster;

pub(crate) use agents::AgentsSource;
pub(crate) use cluster::ClusterSource;
