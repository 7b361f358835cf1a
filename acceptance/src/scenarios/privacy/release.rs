//! Tests the upgrade of a proxy that the third release has created.

use anyhow::{Result, ensure};

use super::site::Site;
use crate::scenario::Context;
use crate::tofu::earlier;

const HOST: &str = "web.home.arpa";

pub(super) fn run(context: &Context) -> Result<()> {
    let old = Context::new(earlier::programs(earlier::THIRD, &context.programs)?);
    let old_module = earlier::source(earlier::THIRD)?.join("modules/proxy");
    let mut site = Site::one_server(&old, "old-proxy")?;
    let member = site.lab.first().address().to_owned();
    site.workspace.set("PROXY", &member);
    let hcl = |source: &str| {
        format!("module \"proxy\" {{\n  source = {source:?}\n  sites = {{ {HOST:?} = [] }}\n}}\n")
    };
    site.deploy(&hcl(&old_module.to_string_lossy()))?;
    let root = site.save_root()?;
    let certificates = site.certificates(HOST, "root.crt")?;

    site.workspace.use_provider_of(&context.programs)?;
    site.workspace.expect_empty_plan()?;
    site.deploy(&hcl("MODULE"))?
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
