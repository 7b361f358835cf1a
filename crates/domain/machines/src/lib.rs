//! Decides about the machines of a cluster: addresses, install seeds, joins, removals and trusted certificates.

pub mod install;
pub mod member;
pub mod trust;
