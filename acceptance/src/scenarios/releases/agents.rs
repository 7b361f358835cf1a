//! Tests upgrades from the real provider and agents of the last release.

use anyhow::{Context as _, Result, ensure};

use super::LAST;
use crate::lab::{Incus, Lab, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::adoption::InstanceSnapshot;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::service::address::{WEB, app, client};
use crate::scenarios::service::client::expect_no_loss;
use crate::tofu::earlier;

const FILES: &str = "files = { \"/www/added\" = { content = \"by the upgrade\" } }\n  service =";

/// A stack with an exclusive and a stateless app of an OCI image.
const STACK: &str = r#"
resource "homelab_stack" "wiki" {
  name                    = "wiki"
  member                  = "m2"
  snapshot_before_upgrade = true
}

resource "homelab_app" "wiki" {
  for_each = { db = "generic-exclusive", front = "generic-stateless" }
  name     = each.key
  type     = each.value
  replicas = 1
  stack    = homelab_stack.wiki.name
  image    = { reference = "http://10.99.0.254:5000/wiki:v1" }
  volumes  = each.key == "db" ? { data = { path = "/data" } } : null
  health   = { min_healthy_time = "1s" }
}
"#;

pub(super) fn from_the_last_release(context: &Context) -> Result<()> {
    let earlier = Context::new(earlier::programs(&context.programs)?);
    let lab = Lab::up_with("upgrade-last", 3, Incus::V7)?.through_first();
    lab.connect_default_profile()?;
    let registry = lab.registry()?;
    registry.push("wiki", "v1", "v1", "started")?;
    let fleet = quick_agent() + &app("web", 2, VERSION_1, WEB) + STACK;
    let mut site = Site::new(&earlier, lab, &fleet)?;
    let web = client(&site, WEB)?;
    expect_agents(&site, LAST.version)?;
    let workloads = ["web-0-g0", "web-1-g0", "db-g0", "front-g0"];
    let before = InstanceSnapshot::of(&site.observer, &workloads)?;

    site.switch_to(context)?;
    let attempts = web.load_during(|| {
        site.deploy(&fleet)?.says("0 added, 1 changed")?;
        site.wait_until_settled()
    });
    expect_no_loss("the upgrade", &attempts?).with_context(|| site.logs())?;
    expect_agents(&site, env!("CARGO_PKG_VERSION"))?;
    site.workspace.expect_empty_plan()?;
    before.is_untouched(&site.observer)?;

    // Imitate a colleague who still has that release.
    let published = revisions(&site)?;
    site.switch_to(&earlier)?;
    site.deploy(&fleet)?
        .says("The agent is newer than the provider")?;
    ensure!(
        revisions(&site)? == published,
        "the earlier release published a revision"
    );
    before.is_untouched(&site.observer)
}

pub(super) fn upgraded_with_a_change(context: &Context) -> Result<()> {
    let earlier = Context::new(earlier::programs(&context.programs)?);
    let before = quick_agent() + &app("web", 2, VERSION_1, WEB);
    let mut site = Site::new(&earlier, Lab::up("upgrade", 3)?, &before)?;
    let web = client(&site, WEB)?;
    expect_agents(&site, LAST.version)?;

    site.switch_to(context)?;
    let workspace = site.declare(&before.replace("service =", FILES))?;
    let attempts = web.load_during(|| {
        workspace
            .apply()?
            .succeeded()
            .and_then(|_| site.wait_until_settled())
    });
    expect_no_loss("the upgrade", &attempts?).with_context(|| site.logs())?;
    expect_agents(&site, env!("CARGO_PKG_VERSION"))?;
    ensure!(web.get("/added")? == "by the upgrade");
    workspace.expect_empty_plan().map(drop)
}

pub(crate) fn upgraded_without_a_member(context: &Context) -> Result<()> {
    let earlier = Context::new(earlier::programs(&context.programs)?);
    let fleet = quick_agent() + &app("web", 2, VERSION_1, WEB);
    let mut site = Site::new(&earlier, Lab::up("upgrade-off", 3)?, &fleet)?;
    let web = client(&site, WEB)?;
    site.lab.member("m3")?.power_off()?;
    site.lab
        .member("m3")?
        .wait_listed(&site.observer, "Offline")?;
    site.until("two replicas serve", || {
        let replicas = site.observer.workloads("web")?;
        Ok(replicas.iter().filter(|one| one.is_running()).count() == 2
            && site.ctl("status web").is_ok()
            && web.answers_at_once())
    })?;
    site.switch_to(context)?;
    let attempts = web.load_during(|| {
        site.deploy(&fleet)?;
        site.reports("Member m3 is not online")?;
        site.lab.member("m3")?.start()?;
        site.wait_until_settled()
    });
    expect_no_loss("the upgrade", &attempts?).with_context(|| site.logs())?;
    expect_agents(&site, env!("CARGO_PKG_VERSION"))
}

/// Call this once for each set of agents, because a read empties the console log.
fn expect_agents(site: &Site, version: &str) -> Result<()> {
    let agents = site.observer.workloads("agent")?;
    ensure!(agents.len() == 3, "{agents:#?}");
    for agent in agents {
        let log = site.log(&agent.name)?;
        ensure!(
            log.contains(&format!("homelab-agent {version} has started")),
            "{log}"
        );
    }
    Ok(())
}

/// Returns the names of the published revisions of all apps.
fn revisions(site: &Site) -> Result<Vec<String>> {
    let mut names = site.observer.profile_names("homelab")?;
    names.retain(|name| name.starts_with("app."));
    names.sort();
    Ok(names)
}
