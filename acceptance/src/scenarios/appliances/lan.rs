//! Puts an appliance on the LAN, where a router has reserved an address for it.

use anyhow::{Context as _, Result, ensure};

use super::{APP, get};
use crate::lab::Lab;
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::scenarios::agent::site::{Site, quick_agent};

pub(super) const SCENARIO: Scenario = Scenario {
    name: "an_appliance_keeps_its_address_on_the_lan",
    proves: "Two generations of a virtual machine without incus-agent get the address that the router has reserved for \
             `lan_mac`. The checks of the provider and of the agent reach it there.",
    group: "vms",
    needs: &[Need::Incus7, Need::X86],
    seconds: 180,
    tier: Tier::Scenarios,
    run,
};

/// The DHCP server gives this address only to the reserved MAC address.
const ADDRESS: &str = "10.99.0.60";

fn apps(image: &str, check: &str) -> String {
    quick_agent()
        + &format!(
            r#"resource "homelab_app" "box" {{
  name     = "box"
  replicas = 1
  image    = {{ alias = "{image}" }}
  workload = {{ kind = "vm", config = {{ "limits.memory" = "384MiB" }} }}
  lan      = {{ address = "{ADDRESS}/24", ports = ["80"] }}
  health   = {{ check = {{ {check} }}, interval = "2s", min_healthy_time = "2s", healthy_deadline = "5m" }}
}}
"#
        )
}

fn run(context: &Context) -> Result<()> {
    let lab = Lab::up_with_guests("boxlan", 1, &["box1", "box2"])?;
    lab.bridge_uplinks()?;
    let mut site = Site::empty(context, lab)?;
    // A check from the member would teach Incus the address.
    site.workspace.inside(site.lab.operator()?);
    let generations = [
        ("box1", "tcp = { port = 7 }"),
        (
            "box2",
            r#"http = { port = 80, path = "/cgi-bin/note?/w/version" }"#,
        ),
    ];
    site.declare(&apps(generations[0].0, generations[0].1))?
        .expect_changes()?;
    let planned = site.workspace.planned_change(APP)?;
    let mac = planned["after"]["lan_mac"]
        .as_str()
        .context("the plan shows no MAC address")?;
    let _router = site
        .lab
        .dhcp_server_with(&format!("static_lease {mac} {ADDRESS}\n"))?;

    let endpoint = format!("{ADDRESS}:80");
    for (image, check) in generations {
        site.deploy(&apps(image, check))?;
        let version = get(&site.lab, &endpoint, "/version")?;
        ensure!(version == image, "{endpoint} runs {version}");
        let endpoints = site.workspace.attributes(APP)?["endpoints"].take();
        ensure!(endpoints[0] == endpoint, "the endpoints are {endpoints}");
    }
    site.wait_until_settled()?;
    site.workspace.expect_empty_plan()?;

    // This overwrites the checked script. Only an agent that reaches the machine can quote the answer.
    get(&site.lab, &endpoint, "/cgi-bin/note?/w/cgi-bin/note=broken")?;
    site.reports(&format!("{endpoint}/cgi-bin/note?/w/version answered 404"))
}
