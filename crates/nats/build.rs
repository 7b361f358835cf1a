//! Lets a Linux host link for macOS without Apple's SDK.
//!
//! async-nats always reads the keychain, through two frameworks that every Mac has. The linker needs only the names of
//! their symbols, and the folder `macos` lists those. If the linker misses a symbol, add it to its framework there.

#![allow(clippy::print_stdout, reason = "cargo reads stdout")]

use std::env::{self, VarError};

fn main() -> Result<(), VarError> {
    println!("cargo::rerun-if-changed=macos");
    if env::var("CARGO_CFG_TARGET_OS")? == "macos" && !cfg!(target_os = "macos") {
        let folder = env::var("CARGO_MANIFEST_DIR")?;
        println!("cargo::rustc-link-search=framework={folder}/macos");
    }
    Ok(())
}
