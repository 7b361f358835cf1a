//! The decision logic for the machines of a cluster: their addresses, their seeds (the files that IncusOS reads at
//! first boot), joins, removals and trusted certificates.

pub mod install;
pub mod member;
pub mod trust;
