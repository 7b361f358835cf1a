//! A complete example provider. It manages boxes, each of which is a file in a folder.
//!
//! # How to read it
//!
//! Read the modules in this order:
//!
//! 1. [`provider`]: the provider block, and how resources get its settings.
//! 2. [`boxes`]: a resource with every attribute type and nesting mode, cancellable operations, import by name and by
//!    identity, a state upgrade, and a state move from its former name `toy_crate`.
//! 3. [`count`]: a data source.
//! 4. [`keys`]: an ephemeral resource. Together with the box's write-only `key`, it passes a secret from one system to
//!    another without storing it in the state.
//! 5. [`label`]: a function.
//!
//! # How to try it
//!
//! Run `cargo build -p tfplugin --bin tfplugin-toy --features testing`. Copy `target/debug/tfplugin-toy` into a folder
//! as `terraform-provider-toy`. List that folder in `dev_overrides` for `registry.opentofu.org/example/toy`, as the
//! `tfplugin` documentation shows. Run `mkdir /tmp/boxes`. This configuration then works without `tofu init`:
//!
//! ```hcl
//! terraform {
//!   required_providers {
//!     toy = { source = "registry.opentofu.org/example/toy" }
//!   }
//! }
//! provider "toy" { folder = "/tmp/boxes" }
//! ephemeral "toy_key" "front" {}
//! resource "toy_box" "cups" {
//!   name        = "cups"
//!   note        = provider::toy::label("kitchen", null, "cups", "plates")
//!   key         = ephemeral.toy_key.front.value
//!   key_version = 1
//! }
//! ```
//!
//! With `--debug`, the provider prints a line that makes OpenTofu attach to the running process. This crate's socket
//! tests and the acceptance scenarios run it too, and special values such as `note = "panic"` exist for them.

mod boxes;
mod count;
mod keys;
mod label;
mod provider;

use std::process::ExitCode;

use tfplugin::ServeOptions;

fn main() -> ExitCode {
    let options = ServeOptions {
        address: "registry.opentofu.org/example/toy",
    };
    tfplugin::serve_with(provider::Toy::default(), options)
}
