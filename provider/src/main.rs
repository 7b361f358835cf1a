//! The OpenTofu provider `homelab`: manages addresses, machines, clusters and apps on Incus.
//!
//! `tfplugin` decodes each request and calls a resource. The resource validates and plans with `domain`, changes the
//! cluster with `reconcile`, and reports errors through [`diagnose`].

mod activity;
mod connection;
mod planned;
mod provider;
mod session;

mod data_sources;
mod ephemeral;
mod functions;
mod resources;

mod given;
mod image_cache;
mod keys;
mod log;
mod owner;
mod spelling;
mod strict;

mod diagnose;

#[cfg(test)]
mod docs;

use std::process::ExitCode;

use tfplugin::ServeOptions;

/// The provider's full address. OpenTofu expands `source = "homelab-ops/homelab"` to it.
const ADDRESS: &str = "registry.opentofu.org/homelab-ops/homelab";

fn main() -> ExitCode {
    log::listen();
    let options = ServeOptions { address: ADDRESS };
    tfplugin::serve_with(provider::Homelab::default(), options)
}
