//! Tests applies in which one app takes the port or the name of another.

use anyhow::{Result, ensure};

use super::client::Client;
use crate::lab::{NETWORK, VERSION_1, VERSION_2};
use crate::scenario::Context;
use crate::scenarios::App;

/// Declares the app `name` as the resource `label`, with a service on `port`.
fn app(label: &str, name: &str, image: &'static str, port: u16) -> String {
    let app = App {
        min_healthy_time: "0s",
        more: format!(
            "  workload = {{ devices = {{ eth0 = {{ type = \"nic\", network = \"{NETWORK}\" }} }} }}\n  service = {{ ports = [\"{port}:80\"] }}\n"
        ),
        ..App::new(name, 1, image)
    };
    app.hcl()
        .replacen(&format!("\"{name}\" {{"), &format!("\"{label}\" {{"), 1)
}

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let mut workspace = context.workspace_on(&lab, "takeover", "validate-takeover")?;
    workspace.inside(lab.operator()?);
    let client = Client::new(&lab, &format!("{}:8120", lab.first().address()))?;
    workspace.deploy(&app("old", "shop", VERSION_1, 8120))?;

    let renamed = app("new", "shop", VERSION_2, 8120);
    workspace
        .deploy(&renamed)?
        .says("This plan destroys app shop, and creates it again")?
        .says("moved {")?;
    client.expect(VERSION_2)?;

    let both = |shop, store| {
        app("new", "shop", VERSION_2, shop) + &app("store", "store", VERSION_1, store)
    };
    workspace.deploy(&both(8121, 8120))?;
    client.expect(VERSION_1)?;
    workspace.main(&both(8120, 8121))?;
    workspace.plan_fails_with("two applies to swap their ports")?;

    workspace.deploy(&app("new", "shop", VERSION_2, 8120))?;
    client.expect(VERSION_2)?;

    // With one slot, OpenTofu may try the create first. The old app must then stay.
    workspace.main(&app("again", "shop", VERSION_2, 8120))?;
    let apply = workspace.run(&["apply", "-auto-approve", "-no-color", "-parallelism=1"])?;
    ensure!(
        client.expect(VERSION_2).is_ok(),
        "no app runs: {}",
        apply.describe()
    );
    workspace.destroy()?.succeeded().map(drop)
}
