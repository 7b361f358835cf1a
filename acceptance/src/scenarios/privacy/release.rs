//! Tests the upgrade of a proxy that the module of the third release has declared.

use anyhow::{Context as _, Result, ensure};

use super::site::Site;
use crate::scenario::Context;
use crate::scenarios::releases::THIRD;

const HOST: &str = "web.home.arpa";

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::one_server(context, "old-proxy")?;
    let member = site.lab.first().address().to_owned();
    site.workspace.set("PROXY", &member);
    site.deploy(&old_proxy()?)?;
    let root = site.save_root()?;
    let certificates = site.certificates(HOST, "root.crt")?;

    site.deploy(&format!(
        r#"
module "proxy" {{
  source = "MODULE"
  sites  = {{ {HOST:?} = [] }}
}}

moved {{
  from = homelab_app.proxy
  to   = module.proxy.homelab_app.this
}}
"#
    ))?
    .says("1 added, 1 changed, 0 destroyed")?;
    ensure!(
        site.certificates(HOST, "root.crt")? == certificates,
        "the site has another certificate"
    );
    ensure!(
        site.save_root()? == root,
        "the proxy has another root certificate"
    );
    site.workspace.expect_empty_plan().map(drop)
}

/// Returns the HCL of the fixture's proxy, with a real Caddy in place of the fixture's image.
fn old_proxy() -> Result<String> {
    let all = THIRD.json("declarations.json")?;
    let mut declarations = all
        .as_array()
        .into_iter()
        .flatten()
        .map(|one| &one["declared"]);
    let proxy = declarations.find(|one| one["name"] == "proxy");
    let proxy = proxy.context("the fixture has no proxy")?;
    // JSON values are also HCL expressions.
    let attributes = [
        "name", "type", "replicas", "files", "health", "service", "volumes",
    ]
    .map(|name| format!("  {name} = {}\n", proxy[name]))
    .concat();
    Ok(format!(
        "resource \"homelab_app\" \"proxy\" {{\n  image = {{ reference = \"caddy:2.10\" }}\n{attributes}}}\n"
    ))
}
