//! Tests automatic updates and `homelabctl outdated` with the lab's registry.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::notifications::{TOPIC, expect_message, notifying_agent, titles};
use crate::lab::{Incus, Kind, Lab, NETWORK};
use crate::scenario::Context;
use crate::scenarios::agent::site::Site;
use crate::scenarios::service::client::{Client, expect_no_loss};
use crate::scenarios::wait_until;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);

const PORT: u16 = 8120;

fn web(server: &str) -> String {
    format!(
        r#"
resource "homelab_app" "web" {{
  name     = "web"
  type     = "generic-stateless"
  replicas = 1
  image    = {{ server = "{server}", protocol = "oci", alias = "app:stable", track = "auto" }}
  workload = {{ devices = {{ eth0 = {{ type = "nic", network = "{NETWORK}" }} }} }}
  health   = {{ check = {{ http = {{ port = 80, path = "/version" }} }}, min_healthy_time = "2s" }}
  service  = {{ ports = ["{PORT}:80"] }}
}}
"#
    )
}

pub(super) fn moving_tag(context: &Context) -> Result<()> {
    let lab = Lab::up_with("updates", 1, Incus::Os)?;
    let (ntfy, registry) = (lab.ntfy()?, lab.registry()?);
    registry.push("app", "stable", "v1", "app v1")?;
    let agent = notifying_agent(
        &lab,
        &format!(
            "  image_check_interval = \"{}s\"\n",
            CHECK_INTERVAL.as_secs()
        ),
    )?;
    let site = Site::new(context, lab, &(agent + &web(&registry.server())))?;
    site.until("a test message is sent", || {
        Ok(site.try_ctl("notify-test")?.0)
    })?;
    ensure!(expect_message(&site, &ntfy, 1)? == "Notifications from homelab work");

    // Plans one after the other, until the agent has sent message number `count`.
    let plan_until = |count: usize| {
        wait_until("the update has ended", Duration::from_secs(300), || {
            site.workspace.expect_empty_plan()?;
            Ok(titles(&ntfy)?.len() >= count)
        })
        .map_err(|error| error.context(site.logs()))?;
        expect_message(&site, &ntfy, count)
    };
    let client = Client::new(&site.lab, &format!("{}:{PORT}", site.lab.first().address()))?;
    let mut good = String::new();
    let attempts = client.load_during(|| {
        good = registry.push("app", "stable", "v2", "app v2")?;
        ensure!(plan_until(2)? == format!("App web was updated to image {}", &good[7..19]));
        client.expect("app/v2")?;

        registry.push_as("app", "stable", Kind::Broken, "v3")?;
        ensure!(plan_until(3)?.starts_with("App web keeps its image"));
        site.until("the status names the failed update", || {
            Ok(site.ctl("status")?.contains("allow-image web"))
        })?;
        ensure!(site.ctl_json("outdated")?[0]["has_moved"] == true);
        sleep(CHECK_INTERVAL);
        site.workspace.expect_empty_plan()?;

        registry.push("app", "stable", "v2", "app v2")?;
        site.until("the agent has seen the tag return", || {
            Ok(!site.ctl("status")?.contains("allow-image"))
        })?;
        site.workspace.expect_empty_plan().map(drop)
    })?;
    expect_no_loss("updates", &attempts)?;
    client.expect("app/v2")?;
    let history = site.ctl("history web")?;
    ensure!(history.matches("create web-g").count() == 3, "{history}");
    expect_message(&site, &ntfy, 3)?;
    let messages = format!("{:?}", ntfy.messages(TOPIC)?);
    ensure!(
        site.ctl("status web").is_ok() && !messages.contains("broken on purpose"),
        "{messages}"
    );
    ensure!(
        !ntfy.messages("heartbeat")?.is_empty(),
        "no heartbeat has arrived"
    );

    site.workspace.apply()?.succeeded()?;
    ensure!(site.workspace.attributes("homelab_app.web")?["image_digest"] == good);
    let state = fs::read_to_string(site.workspace.folder().join("terraform.tfstate"))?;
    ensure!(
        !(state + &site.logs()).contains(TOPIC),
        "the receiver's URL is in the state or in a log"
    );
    Ok(())
}

pub(super) fn outdated(context: &Context) -> Result<()> {
    let lab = Lab::up_with("outdated", 1, Incus::Os)?;
    let mut registry = lab.registry()?;
    let digest = registry.push("app", "1.9", "v1", "app v1")?;
    // `migrate` writes the digest beside the tag.
    let pinned = format!("app:1.9@{digest}\"");
    let hcl = web(&registry.server()).replace("app:stable\", track = \"auto\"", &pinned);
    let site = Site::empty(context, lab)?;
    site.deploy(&hcl)?;
    let printed = site.ctl("outdated")?;
    ensure!(printed.contains("No app has a newer image"), "{printed}");

    for tag in ["1.9", "1.8", "1.10", "2.0", "2.1-rc1", "3"] {
        registry.push("app", tag, "v2", "app v2")?;
    }
    let printed = site.ctl("outdated")?;
    let row = printed
        .lines()
        .nth(1)
        .unwrap_or_default()
        .split_whitespace();
    ensure!(
        row.eq("web app:1.9 new image 1.10 2.0".split(' ')),
        "{printed}"
    );
    site.workspace.expect_empty_plan()?;

    registry.stop()?;
    let (has_succeeded, printed) = site.try_ctl("outdated")?;
    ensure!(
        !has_succeeded && printed.contains("can't check the image of app web"),
        "{printed}"
    );
    Ok(())
}
