//! Tests that the scripts name everything that is wrong or missing, before they build or install anything.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};

use super::{expect_refusal, names, packaging, platform};
use crate::process::{run, tool};
use crate::scenario::Context;
use crate::tofu::{on_path, repository};
use crate::workspace::Workspace;

pub(super) fn release(context: &Context) -> Result<()> {
    let workspace = context.workspace("packaging-refused")?;
    let own = platform()?;
    let (other, architecture, package) = match own.as_str() {
        "linux_amd64" => ("linux_arm64", "aarch64", "gcc-aarch64-linux-gnu"),
        _ => ("linux_amd64", "x86_64", "gcc-x86-64-linux-gnu"),
    };
    // This script fakes a `rustc` that can compile only for this machine, and a C cross compiler without its library. It
    // also stands in for the programs.
    let arch = std::env::consts::ARCH;
    let stub = format!(
        "#!/bin/sh\ncase \"$*\" in *{arch}-unknown-linux*) echo / ;; *) echo /nowhere ;; esac\n"
    );
    let compiler = format!("{architecture}-linux-gnu-gcc");
    for program in ["rustc", "homelabctl", &compiler] {
        workspace.write(program, &stub)?;
        run(tool("chmod", &["755", program]).current_dir(workspace.folder()))?;
    }
    fs::create_dir(workspace.folder().join("agent"))?;
    workspace.write("agent/image", "")?;
    let path = std::env::var("PATH").unwrap_or_default();
    let path = format!("{}:{path}", workspace.folder().display());
    let dist = workspace.folder().join("dist");
    let releasing = |settings: &[(&str, &str)]| {
        run(packaging("release", context)
            .env("GNUPGHOME", workspace.folder())
            .env("DIST", &dist)
            .env("PREBUILT", workspace.folder().join("rustc"))
            .env("PATH", &path)
            .envs(settings.iter().copied()))
    };

    let target = format!("rustup target add {architecture}-unknown-linux-gnu");
    let tools = [target.as_str(), &format!("apt install {package}")];
    expect_refusal(releasing(&[]), &tools)?;
    expect_refusal(releasing(&[("TARGETS", other)]), &tools)?;
    // The agent is built for both architectures.
    expect_refusal(releasing(&[("TARGETS", &own), ("PREBUILT", "")]), &tools)?;
    let musl = format!("rustup target add {architecture}-unknown-linux-musl");
    expect_refusal(releasing(&[("PREBUILT", "")]), &[&musl])?;
    let wrong = [
        ("VERSION", "99.0.0"),
        ("TARGETS", "plan9_arm darwin_arm64"),
        ("SIGNING_KEY", "nobody"),
    ];
    let reasons = [
        "Cargo.toml has version",
        "There is no platform plan9_arm",
        "rustup target add aarch64-apple-darwin",
        "gpg has no secret key nobody",
    ];
    expect_refusal(releasing(&wrong), &reasons)?;
    ensure!(!dist.exists(), "a refused release leaves something behind");

    releasing(&[("TARGETS", &own)])?;
    let files = [
        names(&dist.join("provider"))?,
        names(&dist.join("homelabctl"))?,
    ]
    .concat();
    let archives = files.iter().filter(|name| name.ends_with(".zip"));
    ensure!(archives.count() == 2, "{files:?}");
    Ok(())
}

pub(super) fn other_system(context: &Context) -> Result<()> {
    let workspace = context.workspace("packaging-other-system")?;
    workspace.write("os-release", "ID=fedora\nVERSION_ID=43\n")?;
    let path = only_programs(&workspace, &["dirname", "env", "id", "ldd", "ls", "ip"])?;
    let script = r#"mount --bind os-release /etc/os-release; PATH=$1 exec "$2""#;
    let told = run(tool("unshare", &["--mount", "sh", "-ec", script, "sh"])
        .arg(path)
        .arg(repository().join("acceptance/prerequisites"))
        .current_dir(workspace.folder()));
    let is_named = |error: &anyhow::Error| error.to_string().contains("iproute2");
    ensure!(!told.as_ref().is_err_and(is_named), "{told:?}");
    expect_refusal(
        told,
        &[
            "exit status: 2",
            "Rust 1.100",
            "Incus 6.0",
            "nft (in Debian: nftables)",
            "chromedriver (in Debian: chromium-driver)",
            "this is fedora 43",
        ],
    )
}

/// Returns a folder that has only these programs, for use as the PATH.
fn only_programs(workspace: &Workspace, programs: &[&str]) -> Result<PathBuf> {
    let folder = workspace.folder().join("bin");
    fs::create_dir(&folder)?;
    for program in programs {
        let found = on_path(program).with_context(|| format!("{program} is missing"))?;
        symlink(found, folder.join(program))?;
    }
    Ok(folder)
}
