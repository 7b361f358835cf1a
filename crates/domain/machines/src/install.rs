//! Everything before a machine runs: address plans, machines and IncusOS install seeds.

pub mod conflicts;
pub mod machine;
pub mod network;
pub mod seed;
