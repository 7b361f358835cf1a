//! Tests that the names of one app don't disturb the start of another one in an isolated stack.

use anyhow::{Result, ensure};

use super::site::{QUICK, Site, web_server};
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;

const APPS: usize = 14;

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::one_server(context, "first-start")?;
    // Each app then gets its name while others start.
    site.workspace.set("TF_CLI_ARGS_apply", "-parallelism=4");
    let (agent, server) = (quick_agent(), web_server("ip route >/routes;"));
    site.deploy(&format!(
        r#"{agent}
resource "homelab_stack" "many" {{
  name       = "many"
  isolated   = true
  depends_on = [homelab_app.agent]
}}

resource "homelab_app" "many" {{
  count  = {APPS}
  name   = "app${{count.index}}"
  stack  = homelab_stack.many.name
  health = {{ {QUICK} }}
  {server}
}}
"#
    ))?;
    for number in 0..APPS {
        let routes = site.sh(&format!("$CTL exec app{number} -- cat /routes"))?;
        ensure!(
            routes.contains("default"),
            "app{number} has started without a route"
        );
        site.sh(&format!("$CTL exec app0 -- nslookup -type=a app{number}."))?;
    }
    Ok(())
}
