//! Tests an upgrade from the real provider and agents of the last release.

use anyhow::{Context as _, Result, ensure};

use crate::lab::{Lab, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::service::address::{WEB, app, client};
use crate::scenarios::service::client::expect_no_loss;
use crate::tofu::earlier;

const FILES: &str = "files = { \"/www/added\" = { content = \"by the upgrade\" } }\n  service =";

pub(super) fn upgraded(context: &Context) -> Result<()> {
    let earlier = Context::new(earlier::programs(&context.programs)?);
    let before = quick_agent() + &app("web", 2, VERSION_1, WEB);
    let mut site = Site::new(&earlier, Lab::up("upgrade", 3)?, &before)?;
    let web = client(&site, WEB)?;
    expect_agents(&site, "0.1.0")?;
    let published = revisions(&site)?;

    site.switch_to(context)?;
    let workspace = site.declare(&before.replace("service =", FILES))?;
    workspace
        .run_targeted("apply", "homelab_app.web")?
        .failed()?
        .says("The agents are too old for app web")?
        .says("needs version 0.2.0 to read `files`")?;
    ensure!(
        revisions(&site)? == published,
        "the refused apply published a revision"
    );

    let attempts = web.load_during(|| {
        workspace
            .apply()?
            .succeeded()
            .and_then(|_| site.wait_until_settled())
    });
    expect_no_loss("the upgrade", &attempts?).with_context(|| site.logs())?;
    expect_agents(&site, env!("CARGO_PKG_VERSION"))?;
    ensure!(web.get("/added")? == "by the upgrade");
    workspace.expect_empty_plan()?;

    // Imitate a colleague who applies the old configuration with the last release. The app must not change.
    let published = revisions(&site)?;
    site.switch_to(&earlier)?;
    site.deploy(&before)?
        .says("The agent is newer than the provider")?
        .says("cannot read app web")?;
    ensure!(
        revisions(&site)? == published,
        "the last release published a revision"
    );
    ensure!(web.get("/added")? == "by the upgrade");
    Ok(())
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
        site.wait_until_settled()?;
        site.until("each agent has a NIC for its checks", || {
            let agents = site.observer.instances("default")?;
            Ok(agents
                .iter()
                .filter(|one| !one["devices"]["homelab-nat"].is_null())
                .count()
                == 3)
        })
    });
    expect_no_loss("the upgrade", &attempts?).with_context(|| site.logs())?;
    expect_agents(&site, env!("CARGO_PKG_VERSION"))
}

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
