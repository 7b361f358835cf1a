//! Models what is needed before a machine first runs: address plans, machine declarations and IncusOS install seeds.

pub mod conflicts;
pub mod machine;
pub mod network;
pub mod seed;
