//! Validates HCL with the mistakes of new users.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::scenario::Context;

const PASSWORD: &str = "hunter2";

/// The type of the resource, its further attributes, the severity, and a part of the message. Empty ones expect no message.
const CASES: &[[&str; 4]] = &[
    [
        "app",
        r#"files = { "/a" = { content = "", reload = { command = ["nginx -s reload"] } } }"#,
        "warning",
        "each word as its own string",
    ],
    [
        "app",
        r#"files = { "/a" = { content = "", reload = { command = ["/opt/my app/reload", "-v"] } } }"#,
        "",
        "",
    ],
    [
        "app",
        r#"files = { "/a" = { content = "", reload = true } }"#,
        "warning",
        "Its settings are: command, signal",
    ],
    [
        "app",
        "volumes = { data = { path = \"/data\" } }\nstandby = { every = \"1m\", failover = \"auto\" }\nservice = { ports = [\"80\"] }",
        "error",
        "a service without an address",
    ],
    [
        "app",
        "volumes = { data = { path = \"/data\" } }\nstandby = { every = \"1m\", failover = \"auto\" }\nservice = { ports = [\"80\"], address = \"10.0.0.9\" }",
        "",
        "",
    ],
    [
        "app",
        r#"mounts = { m = { source = "nas:/volume1/media", path = "/m" } }"#,
        "error",
        r#"nfs = { server = "nas", export = "/volume1/media" }"#,
    ],
    [
        "app",
        r#"mounts = { m = { source = "smb://me:hunter2@nas/media", path = "/m" } }"#,
        "error",
        r#"smb = { server = "nas", share = "media" }"#,
    ],
    [
        "app",
        r#"mounts = { m = { source = "/srv/a:/b", path = "/m" } }"#,
        "",
        "",
    ],
    [
        "app",
        r#"mounts = { m = { smb = { server = "nas", share = "a", username = "me", password_secret = "hunter2" }, path = "/m" } }"#,
        "error",
        "and not the password",
    ],
    [
        "app",
        r#"files = { "/a" = { secret = "hunter2" } }"#,
        "error",
        "and not its value",
    ],
    [
        "job",
        r#"schedule = "* 3 * * *""#,
        "warning",
        "03:00, 03:01, 03:02",
    ],
    ["job", r#"schedule = "0-59 3 * * *""#, "", ""],
    ["job", r#"schedule = "* * * * *""#, "", ""],
    [
        "job",
        "timeout = \"3h\"\ntimeouts = { create = \"30m\" }",
        "warning",
        "`timeouts.create` is shorter",
    ],
    [
        "job",
        "timeout = \"3h\"\ntimeouts = { create = \"4h\" }",
        "",
        "",
    ],
];

pub(super) fn run(context: &Context) -> Result<()> {
    let workspace = context.workspace("docs-mistakes")?;
    for [kind, attributes, severity, part] in CASES {
        let replicas = if *kind == "app" { "replicas = 1" } else { "" };
        workspace.main(&format!(
            "provider \"homelab\" {{ strict = true }}\n\
             resource \"homelab_{kind}\" \"a\" {{\nname = \"a\"\nimage = {{ reference = \"nginx:1\" }}\n{replicas}\n{attributes}\n}}\n"
        ))?;
        let run = workspace.run(&["validate", "-json"])?;
        let json = &run.output[run.output.find('{').context("no JSON")?..];
        let printed: Value = serde_json::from_str(json).with_context(|| run.describe())?;
        let diagnostics = printed["diagnostics"].as_array().into_iter().flatten();
        let messages = Vec::from_iter(
            diagnostics
                .map(|one| {
                    ["severity", "summary", "detail"]
                        .map(|key| one[key].as_str().unwrap_or_default())
                        .join(": ")
                })
                .filter(|message| !message.contains("development overrides")),
        );
        let is_expected =
            |message: &String| message.starts_with(severity) && message.contains(part);
        ensure!(
            messages.iter().any(is_expected) != part.is_empty()
                && !messages.concat().contains(PASSWORD),
            "{attributes}: {messages:#?}"
        );
    }
    Ok(())
}
