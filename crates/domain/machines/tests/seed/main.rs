//! Tests the validation and rendering of seeds through the public interface.

mod accepted;
mod accepted_network;
mod fixtures;
mod golden;
mod invariants;
mod properties;
mod refused;
mod refused_files;
mod refused_networks;
mod refused_updates;
mod secrets;
mod unknown;
