//! Tests that OpenTofu and Terraform install a release from the registry that `packaging/mirror` lays out.

use std::fs;

use anyhow::{Context as _, Result, ensure};

use super::{Keys, NETWORK, expect_agent, packaging, platform, source_version};
use crate::process::{run, tool};
use crate::scenario::Context;
use crate::tofu;

const MODULE: &str = "module \"fleet\" {\n  source = \"homelab-ops/fleet/homelab\"\n}\n";

pub(super) fn both_programs(context: &Context) -> Result<()> {
    let mut workspace = context.workspace("packaging-mirror")?;
    let (version, platform) = (source_version()?, platform()?);
    let folder = workspace.folder().to_owned();
    let (keys, dist) = (Keys::generate(&folder.join("keys"))?, folder.join("dist"));
    context.programs.agent()?;
    context.programs.homelabctl()?;
    run(packaging("release", context)
        .env("TARGETS", &platform)
        .env("DIST", &dist)
        .env("SIGNING_KEY", Keys::OWNER)
        .env("GNUPGHOME", &keys.folder))?;
    run(packaging("mirror", context)
        .arg(Keys::OWNER)
        .arg(&dist)
        .env("GNUPGHOME", &keys.folder))?;
    let listed =
        run(tool("gpg", &["--list-keys", "--with-colons"]).env("GNUPGHOME", &keys.folder))?;
    let key = listed.lines().find(|line| line.starts_with("pub:"));
    let key = key.and_then(|line| line.split(':').nth(4));
    let signed = format!("signed, key ID {}", key.context("gpg lists no key")?);

    workspace.main(NETWORK)?;
    workspace.write("module.tf", MODULE)?;
    let settings = dist.join("mirror/cli.tfrc");
    workspace.set("TF_CLI_CONFIG_FILE", &settings.to_string_lossy());
    workspace.set("TF_CLI_ARGS", "-no-color");
    // Runs a script in a new project, while the mirror serves. The server ends with the process namespace.
    let in_new_project = |script: &str| {
        let start = "ip link set lo up; busybox httpd -p 127.0.0.1:8080 -h dist/mirror\n\
                     rm -rf project; mkdir project; cp *.tf project; cd project";
        workspace.write("steps.sh", &format!("{start}\n{script}\n"))?;
        workspace.shell("unshare --net --pid --fork --kill-child sh -e steps.sh")
    };
    let terraform = tofu::terraform().context("terraform is not installed")?;
    let programs = [
        (context.programs.tofu.display(), "registry.opentofu.org"),
        (terraform.display(), "registry.terraform.io"),
    ];

    let homelabctl = context.programs.homelabctl()?;
    for (program, registry) in &programs {
        // The plan leaves out the module, which needs inputs.
        in_new_project(&format!(
            "{program} init; rm module.tf; {} init --upgrade; {program} plan",
            homelabctl.display()
        ))?
        .succeeded()?
        .says_all(&[&signed, "needs no change", "10.9.0.2"])?;
        let installed = folder.join("project/.terraform");
        expect_agent(&installed.join(format!(
            "providers/{registry}/homelab-ops/homelab/{version}/{platform}"
        )))?;
        let published = dist.join("modules/terraform-homelab-fleet/main.tf");
        ensure!(
            fs::read(installed.join("modules/fleet/main.tf"))? == fs::read(published)?,
            "{program} has installed another module"
        );
    }

    for (ending, refusal) in [
        (format!("{platform}.zip"), "incorrect checksum"),
        ("SHA256SUMS".to_owned(), "signature"),
    ] {
        let file = dist.join(format!(
            "provider/terraform-provider-homelab_{version}_{ending}"
        ));
        let (original, extra) = (fs::read(&file)?, format!("{}  extra.zip\n", "0".repeat(64)));
        fs::write(&file, [&original, extra.as_bytes()].concat())?;
        for (program, _) in &programs {
            in_new_project(&format!("{program} init"))?
                .failed()?
                .says(refusal)?;
        }
        fs::write(&file, original)?;
    }
    Ok(())
}
