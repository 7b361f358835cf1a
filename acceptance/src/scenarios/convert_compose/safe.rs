//! Converts a service that names no volume into a project of `init`, and upgrades it.

use anyhow::Result;
use serde_json::json;

use crate::scenario::Context;
use crate::scenarios::real::site::Site;

const COMPOSE: &str = "name: cache
services:
  redis: { image: 'redis:8.0.1', environment: { API_TOKEN: hunter22 } }
";

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::up(&context.programs, "compose-safe", 1)?;
    site.lab
        .add_pool("data", "btrfs", &json!({ "size": "2GiB" }))?;
    let workspace = &mut site.workspace;
    workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
    workspace.set("TF_VAR_state_key", "correct horse battery staple");
    workspace.write("compose.yaml", COMPOSE)?;
    workspace.write(
        "typo.yaml",
        "name: typo\nservices: { a: { image: 'redis:none', volumes: [/a] } }",
    )?;
    workspace.shell("$CTL init; rm agent.tf")?.succeeded()?;

    for (variable, flag, printed) in [
        (
            "TF_VAR_state_key=",
            "--offline",
            ["secrets become variables", "Wrote typo.tf"],
        ),
        ("", "", ["has not read 1 of 1 images", "Wrote typo.tf"]),
        (
            "HOMELAB_ENDPOINTS=unix://$PWD/missing",
            "",
            ["/missing", "Wrote typo.tf"],
        ),
        ("", "--offline", ["has not read this one", "Wrote typo.tf"]),
    ] {
        workspace
            .shell(&format!(
                "{variable} $CTL convert typo.yaml --out . {flag}; rm typo.tf"
            ))?
            .succeeded()?
            .says_all(&printed)?;
    }

    workspace.set("HOMELAB_STORAGE_POOL", "data");
    workspace.shell("$CTL convert compose.yaml --out .; rm compose.yaml; tofu fmt -check -diff; tofu apply; cat *.tf *.json")?.succeeded()?.says_not("hunter22")?;
    workspace.shell("$CTL exec cache-redis -- sh -c 'echo $API_TOKEN >/data/note'; sed -i s/8.0.1/8.0.2/ cache.tf; tofu apply")?.succeeded()?;
    workspace
        .shell("$CTL exec cache-redis -- cat /data/note /etc/image-tag")?
        .says_all(&["hunter22", "8.0.2"])?;
    workspace
        .shell("$CTL snapshots cache-redis")?
        .succeeded()?
        .says_all(&["upgrade", "8.0.1"])?;
    Ok(())
}
