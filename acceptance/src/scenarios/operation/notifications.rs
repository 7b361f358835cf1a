//! Tests notifications with a real ntfy server.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use crate::lab::{Incus, Lab, Ntfy};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, agent};

/// The secret part of the receiver's URL.
pub(super) const TOPIC: &str = "topic-7f3a9c";

/// Returns the HCL of an agent app that trusts the lab's authority, and sends to ntfy.
pub(crate) fn notifying_agent(lab: &Lab, more: &str) -> Result<String> {
    let (url, heartbeat, authority) = (
        Ntfy::url(TOPIC),
        Ntfy::url("heartbeat/trigger"),
        lab.authority()?,
    );
    Ok(agent(&format!(
        r#"  health = {{ min_healthy_time = "2s" }}
  files  = {{ "/etc/ssl/certs/lab.crt" = {{ content = {authority:?} }} }}
  notify_wo         = {{ url = {url:?}, heartbeat_url = {heartbeat:?} }}
  notify_wo_version = 1
{more}"#
    )))
}

pub(crate) fn titles(ntfy: &Ntfy) -> Result<Vec<String>> {
    Ok(ntfy
        .messages(TOPIC)?
        .iter()
        .map(|message| message["title"].as_str().unwrap_or_default().to_owned())
        .collect())
}

/// Waits for message number `count`, checks that no later one has come, and returns its title.
pub(crate) fn expect_message(site: &Site, ntfy: &Ntfy, count: usize) -> Result<String> {
    site.until(&format!("ntfy has message {count}"), || {
        Ok(titles(ntfy)?.len() >= count)
    })?;
    let mut titles = titles(ntfy)?;
    ensure!(titles.len() == count, "{titles:#?}\n{}", site.logs());
    titles.pop().context("no message")
}

fn app(name: &str, r#type: &str, more: &str) -> String {
    format!(
        r#"
resource "homelab_app" "{name}" {{
  name     = "{name}"
  type     = "{type}"
  replicas = 1
  image    = {{ alias = "app/v1" }}
  health   = {{ min_healthy_time = "1s" }}
{more}}}
"#
    )
}

pub(super) fn power_cut(context: &Context) -> Result<()> {
    let lab = Lab::up_with("notify-cut", 3, Incus::V7)?;
    let (ntfy, agents) = (lab.ntfy()?, notifying_agent(&lab, "")?);
    let mut site = Site::new(context, lab, &agents)?;
    let acting = site.acting()?;
    let is_acting = |name: &str| acting.starts_with(&format!("agent-{name}-"));
    let (members, other) = (
        site.lab.members(),
        site.lab.members().iter().find(|one| !is_acting(one.name())),
    );
    let member = members
        .iter()
        .find(|one| is_acting(one.name()))
        .context("the acting agent has no member")?;
    let placement = format!("  placement = {{ member = {:?} }}\n", member.name());
    let apps = (0..10).map(|number| {
        app(
            &format!("app{number}"),
            ["generic-exclusive", "generic-stateless"][number % 2],
            &placement,
        )
    });
    site.deploy(&(agents.clone() + &apps.collect::<String>()))?;
    site.observer = other.context("a second member")?.observer();

    let cut_at = Instant::now();
    member.power_off()?;
    let title = expect_message(&site, &ntfy, 1)?;
    eprintln!(
        "After {:.0?}: {:#}",
        cut_at.elapsed(),
        ntfy.messages(TOPIC)?[0]
    );
    ensure!(
        title.starts_with(&format!("Member {} is not online", member.name())),
        "{title}"
    );
    let text = ntfy.messages(TOPIC)?[0]["message"].to_string();
    ensure!(
        (0..10).all(|number| text.contains(&format!("app{number}"))),
        "{text}"
    );
    sleep(Duration::from_secs(100));
    expect_message(&site, &ntfy, 1)?;

    member.start()?;
    site.wait_until_settled()?;
    ensure!(expect_message(&site, &ntfy, 2)? == "Everything is as declared again");
    sleep(Duration::from_secs(100));
    expect_message(&site, &ntfy, 2).map(drop)
}

pub(super) fn silent_receiver(context: &Context) -> Result<()> {
    let lab = Lab::up_with("notify-down", 1, Incus::V7)?;
    let text = notifying_agent(&lab, "")?
        + &app("web", "generic-stateless", "")
        + &app("db", "generic-exclusive", "");
    let site = Site::new(context, lab, &text)?;
    site.incus("stop --force db-g0")?;
    site.reports("A notification has not reached its receiver")?;
    let (has_succeeded, printed) = site.try_ctl("notify-test")?;
    ensure!(
        !has_succeeded && printed.contains("out of reach"),
        "{printed}"
    );
    ensure!(
        !(printed + &site.logs()).contains(TOPIC),
        "the URL is shown"
    );
    site.incus("delete --force web-g0")?;
    site.until("web is repaired", || {
        Ok(site.observer.has_process("web-g1"))
    })?;

    let (ntfy, started_at) = (site.lab.ntfy()?, Instant::now());
    let title = expect_message(&site, &ntfy, 1)?;
    ensure!(
        title.starts_with("Workload db-g0 was stopped") && !title.contains("more"),
        "{title}"
    );
    site.incus("start db-g0")?;
    ensure!(expect_message(&site, &ntfy, 2)? == "Everything is as declared again");
    site.until("two heartbeats have arrived", || {
        Ok(ntfy.messages("heartbeat")?.len() >= 2)
    })?;
    let heartbeats = ntfy.messages("heartbeat")?.len() as u64;
    ensure!(
        heartbeats <= started_at.elapsed().as_secs() / 60 + 1,
        "{heartbeats} heartbeats"
    );
    ensure!(!site.ctl("status")?.contains("receiver"));
    Ok(())
}

pub(super) fn without_cluster(context: &Context) -> Result<()> {
    let lab = Lab::up_with("notify-blind", 1, Incus::Os)?;
    let (ntfy, agents) = (lab.ntfy()?, notifying_agent(&lab, "")?);
    let site = Site::new(context, lab, &agents)?;
    site.until("a heartbeat has arrived", || {
        Ok(!ntfy.messages("heartbeat")?.is_empty())
    })?;
    site.lab.first().kill_daemon()?;
    let title = expect_message(&site, &ntfy, 1)?;
    ensure!(title.ends_with("can't read the cluster"), "{title}");
    ensure!(
        ntfy.messages("heartbeat")?.len() == 1,
        "the heartbeat goes on"
    );
    site.lab.first().start()?;
    expect_message(&site, &ntfy, 2).map(drop)
}
