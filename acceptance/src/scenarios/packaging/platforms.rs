//! Tests which archives a release has for macOS and Windows. Scripts stand in for the compilers.

use std::fs;

use anyhow::{Result, ensure};

use super::{names, packaging, source_version};
use crate::process::{run, tool};
use crate::scenario::Context;

/// Writes the target's name into the program of each package.
const CARGO: &str = r#"#!/bin/sh
[ "$1" = zigbuild ] || exit 1
for target; do :; done
case $target in *windows*) ending=.exe ;; esac
mkdir -p "$CARGO_TARGET_DIR/$target/release"
for word; do
    [ "$before" != --package ] || echo "$target" >"$CARGO_TARGET_DIR/$target/release/$word$ending"
    before=$word
done
"#;

pub(super) fn check(context: &Context) -> Result<()> {
    let workspace = context.workspace("packaging-platforms")?;
    let folder = workspace.folder();
    let rustc = "#!/bin/sh\necho /\n";
    for (program, script) in [("cargo", CARGO), ("rustc", rustc), ("cargo-zigbuild", "")] {
        workspace.write(program, script)?;
        run(tool("chmod", &["755", program]).current_dir(folder))?;
    }
    fs::create_dir(folder.join("agent"))?;
    workspace.write("agent/image", "")?;
    let path = std::env::var("PATH").unwrap_or_default();
    run(packaging("release", context)
        .env("TARGETS", "darwin_amd64 darwin_arm64 windows_amd64")
        .env("PREBUILT", folder.join("unused"))
        .env("PATH", format!("{}:{path}", folder.display()))
        .env("CARGO_TARGET_DIR", folder.join("target"))
        .env("DIST", folder.join("dist")))?;

    let archives = |part: &str| -> Result<Vec<String>> {
        let mut files = names(&folder.join("dist").join(part))?;
        files.retain(|file| file.ends_with(".zip"));
        Ok(files)
    };
    let (providers, tools) = (archives("provider")?, archives("homelabctl")?);
    ensure!(
        providers.len() == 2 && tools.len() == 3,
        "{providers:?} and {tools:?} are there"
    );
    let version = source_version()?;
    let program = format!("terraform-provider-homelab_v{version}");
    for (platform, architecture) in [("darwin_amd64", "x86_64"), ("darwin_arm64", "aarch64")] {
        let archive = format!("dist/provider/terraform-provider-homelab_{version}_{platform}.zip");
        let unzip = ["-p", &archive, &program, "agent/image"];
        let content = run(tool("unzip", &unzip).current_dir(folder))?;
        ensure!(
            content.trim() == format!("{architecture}-apple-darwin"),
            "{archive} has the provider for {content}"
        );
    }
    Ok(())
}
