//! Compiles `crates/launcher` as a static program for each architecture whose standard library is installed.
//! `src/image/launcher.rs` embeds the results. An empty file stands for a missing one.

#![allow(clippy::print_stdout, reason = "cargo reads stdout")]

use std::error::Error;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

const LAUNCHER: &str = "homelab-launcher";

fn main() -> Result<(), Box<dyn Error>> {
    let (host, out) = (env::var("HOST")?, PathBuf::from(env::var("OUT_DIR")?));
    let sysroot = Command::new(env::var("RUSTC")?)
        .arg("--print=sysroot")
        .output()?;
    let installed = PathBuf::from(str::from_utf8(&sysroot.stdout)?.trim()).join("lib/rustlib");
    println!("cargo::rerun-if-changed=../launcher/src");
    println!("cargo::rerun-if-changed={}", installed.display());

    for architecture in ["x86_64", "aarch64"] {
        // Rust links for musl without a C compiler, on any system.
        let musl = format!("{architecture}-unknown-linux-musl");
        let (target, flag) = if installed.join(&musl).join("lib").is_dir() {
            (&musl, "-Clinker=rust-lld")
        } else if host.starts_with(&format!("{architecture}-unknown-linux-")) {
            (&host, "-Ctarget-feature=+crt-static")
        } else {
            fs::write(out.join(architecture), [])?;
            continue;
        };
        let status = Command::new(env::var("CARGO")?)
            .args([
                "rustc",
                "--locked",
                "--profile=launcher",
                "--package",
                LAUNCHER,
            ])
            .args(["--target", target, "--target-dir"])
            .arg(out.join("target"))
            .args(["--", flag])
            .env("CARGO_BUILD_BUILD_DIR", out.join("target"))
            // Clippy is such a wrapper.
            .env_remove("RUSTC_WORKSPACE_WRAPPER")
            .status()?;
        if !status.success() {
            return Err(format!("can't compile the launcher for {target}").into());
        }
        let built = out.join("target").join(target).join("launcher");
        fs::copy(built.join(LAUNCHER), out.join(architecture))?;
    }
    Ok(())
}
