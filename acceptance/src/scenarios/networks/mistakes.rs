//! Makes ordinary mistakes with networks on a single server, and reads what the plan, the proxy and `ps` say.

use anyhow::{Result, ensure};

use super::household::ON_NETWORK;
use super::site::{QUICK, Site, eventually, workload};
use crate::lab::{Incus, Lab};
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;
use crate::tofu::repository;

const ALIAS: &str = r#"private_aliases = { home = ["docs"] }"#;

const CROWD: &str = r#"
resource "homelab_app" "crowd" {
  name             = "crowd"
  replicas         = 20
  image            = { reference = "caddy:2.11" }
  private_networks = [homelab_private_network.home.name]
}
"#;

/// Returns an app of the stack that listens on port 81, and whose check connects to `checked_port`.
fn app(resource: &str, name: &str, checked_port: u16, more: &str) -> String {
    let idle = workload("sleep 1d");
    format!(
        r#"
resource "homelab_app" "{resource}" {{
  name   = "{name}"
  stack  = homelab_stack.house.name
  image  = {{ reference = "caddy:2.11" }}
  health = {{ check = {{ tcp = {{ port = {checked_port} }} }}, healthy_deadline = "30s", {QUICK} }}
  {idle}
  {more}
}}
"#
    )
}

/// Returns the proxy, and an app with the alias `docs`.
fn hcl(name: &str, checked_port: u16) -> String {
    let module = repository().join("modules/proxy");
    let docs = app(
        "docs",
        name,
        checked_port,
        &format!("{ON_NETWORK}\n{ALIAS}"),
    );
    format!(
        r#"{docs}
resource "homelab_private_network" "home" {{
  name = "home"
  cidr = "10.200.7.0/28"
}}

resource "homelab_stack" "house" {{
  name = "house"
}}

module "proxy" {{
  source = {module:?}
  image  = "caddy:2.11"
  sites  = {{ "docs.home.arpa" = ["docs:81"], "name.home.arpa" = ["dosc:81"], "port.home.arpa" = ["docs:82"] }}
  {ON_NETWORK}
}}
"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    Site::on(
        context,
        "net-wrong",
        Lab::up_with("net-wrong", 1, Incus::V7)?,
    )?
    .play(|site| {
        site.workspace.main(&hcl("wiki", 81))?;
        site.sh("tofu init; tofu apply")?;
        site.check("the proxy explains a wrong name", open_sites(site));
        site.check("the plan refuses all mistakes at once", plan_mistakes(site));
        site.workspace.deploy(&hcl("pages", 81))?;
        site.check("a renamed app keeps its alias", expect_new_name(site));
        site.check("a rollback without an agent", roll_back(site, ""));
        site.workspace
            .deploy(&(hcl("pages", 81) + &quick_agent()))?;
        site.check("a rollback with an agent", roll_back(site, &quick_agent()));
        Ok(())
    })
}

fn open_sites(site: &Site) -> Result<()> {
    let address = site.lab.first().address();
    let open = |name: &str| {
        site.sh(&format!(
            "curl -ks -m 60 --noproxy '*' --resolve {name}.home.arpa:443:{address} -w 'status %{{http_code}}' https://{name}.home.arpa/id"
        ))
    };
    eventually("the site answers", || open("docs")?.says("status 200"))?;
    let hint = "The proxy can't find the app of this site";
    open("name")?.says_all(&[hint, "status 502"])?;
    open("port")?.says("status 502")?.says_not(hint)?;
    eventually("the log has the cause", || {
        site.sh("$CTL logs proxy")?.says(":82: connect")
    })
    .map(drop)
}

fn plan_mistakes(site: &Site) -> Result<()> {
    let mistakes = [
        (
            "rival",
            &*format!("{ON_NETWORK}\n{ALIAS}"),
            "both claim the name docs",
        ),
        (
            "lost",
            r#"private_networks = ["hoem"]"#,
            "There is no private network hoem",
        ),
        (
            "client",
            r#"network_of = "vpn""#,
            "App client can't use the network of app vpn",
        ),
    ];
    let apps = mistakes.map(|(name, more, _)| app(name, name, 81, more));
    site.workspace
        .main(&(hcl("wiki", 81) + &apps.concat() + CROWD))?;
    let errors = mistakes.map(|(.., error)| error);
    let plan = site.workspace.plan()?.failed()?.says_all(&errors)?;
    plan.says("is too small for app crowd").map(drop)
}

fn expect_new_name(site: &Site) -> Result<()> {
    let script = "for name in pages docs; do wget -q -O - $name:81/id; done; cat /etc/hosts";
    let hosts = site.app("proxy")?.sh(script)?;
    ensure!(!hosts.contains("wiki"), "the old name stays:\n{hosts}");
    Ok(())
}

/// Gives the check a wrong port. The old workload serves again, so the app is not down.
fn roll_back(site: &Site, agent: &str) -> Result<()> {
    site.workspace.main(&(hcl("pages", 82) + agent))?;
    site.workspace.apply_fails_with("82")?;
    eventually("`ps` counts the old workload", || {
        site.sh("$CTL ps --stack house")?.says("degraded")
    })
    .map(drop)
}
