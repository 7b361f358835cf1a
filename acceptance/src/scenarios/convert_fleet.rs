//! Tests that a converted fleet repository takes over a cluster with the instances of homelab-ops.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::adoption::InstanceSnapshot;
use super::{endpoint, expect_serving};
use crate::lab::{Lab, POOL, VERSION_1};
use crate::observer::Observer;
use crate::scenario::{Context, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "a_converted_fleet_repository_replaces_nothing",
    proves: "The HCL of `homelabctl convert` is valid and formatted. Its plan imports the members and the instances of \
             homelab-ops, and warns of a wrong address. The apply restarts nothing, and the next plan is empty.",
    group: "adoption",
    needs: &[],
    seconds: 45,
    tier: Tier::Scenarios,
    run: takes_over,
}];

/// The instances of homelab-ops: the app, the replica or the machine, the generation and the member.
const INSTANCES: [(&str, &str, u32, &str); 5] = [
    ("web", "0", 3, "m2"),
    ("web", "1", 1, "m1"),
    ("probe", "m1", 0, "m1"),
    ("probe", "m2", 2, "m2"),
    ("agent", "m1", 0, "m1"),
];

/// Returns a repository in which homelab-ops assigned the address of m1.
fn repository(lab: &Lab) -> Result<String> {
    let (first, second) = (lab.member("m1")?.address(), lab.member("m2")?.address());
    let (net, _) = first.rsplit_once('.').context("an IPv4 address")?;
    let machine = "kind: Instance\nnetwork: home-lan\ndisk: single\nnic: single\napplications: [incus]\n\
                   security: {tpm: true, secure_boot: true}";
    Ok(format!(
        "\
kind: Network
name: home-lan
cidr: {net}.0/24
gateway: {net}.254
dhcp_excluded_range: {first}-{net}.239
dns: [{net}.254]
---
{machine}
name: m2
mac: 02:00:00:00:00:02
static_ip: {second}
---
{machine}
name: m1
mac: 02:00:00:00:00:01
---
{{kind: App, name: web, type: generic-stateless, replicas: 2, image: {{alias: {VERSION_1}}}, params: {{TZ: UTC}}}}
---
{{kind: App, name: probe, type: prober, replicas: per-node, image: {{alias: {VERSION_1}}}, params: {{TOKEN: hunter2}}}}
---
{{kind: App, name: agent, type: agent, replicas: per-node, image: {{alias: old/agent}}}}
---
{{kind: Designation, primary: m1}}
"
    ))
}

fn takes_over(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up("convert", 2)?;
    let observer = lab.observer();
    let names = INSTANCES.iter().map(|one| launch(&observer, *one));
    let names = names.collect::<Result<Vec<_>>>()?;
    let before =
        InstanceSnapshot::of(&observer, &Vec::from_iter(names.iter().map(String::as_str)))?;
    let workspace = convert(context, &lab)?;

    let machines = fs::read_to_string(workspace.folder().join("machines.tf"))?;
    let address = lab.first().address();
    let (net, _) = address.rsplit_once('.').context("an IPv4 address")?;
    workspace.write(
        "machines.tf",
        &machines.replace(&format!("\"{address}\""), &format!("\"{net}.200\"")),
    )?;
    let warning = ["The address of member m1 cannot change", address];
    workspace.expect_changes()?.says_all(&warning)?;
    workspace.write("machines.tf", &machines)?;

    workspace
        .expect_changes()?
        .says_all(&["4 to import", " 0 to destroy"])?;
    for (app, expected) in [
        (
            "web",
            ["replica 0: adopt web-0-g3", "replica 1: adopt web-1-g1"],
        ),
        (
            "probe",
            [
                "machine m1: adopt probe-m1-g0",
                "machine m2: adopt probe-m2-g2",
            ],
        ),
    ] {
        let steps =
            workspace.planned_change(&format!("homelab_app.{app}"))?["after"]["rollout_steps"]
                .take();
        ensure!(steps == json!(expected), "the plan says {steps}");
    }
    workspace.apply_to_empty_plan()?;
    before.is_untouched(&observer)?;
    expect_serving(&observer, "web", 2, VERSION_1)?;
    for app in ["probe", "homelab-agent"] {
        let workloads = observer.workloads(app)?;
        let running = workloads.iter().filter(|one| one.is_running()).count();
        ensure!(workloads.len() == 2 && running == 2, "{workloads:#?}");
    }
    lab.down()
}

/// Converts the repository, checks the output, and adds what the report asks for.
fn convert(context: &Context, lab: &Lab) -> Result<Workspace> {
    let mut workspace = context.workspace("convert-fleet")?;
    fs::create_dir(workspace.folder().join("fleet"))?;
    workspace.write("fleet/fleet.yaml", &repository(lab)?)?;
    let program = context.programs.homelabctl()?;
    let script = format!(
        "'{}' convert fleet --out .\ntofu fmt -check -diff\ntofu validate",
        program.display()
    );
    workspace
        .shell(&script)?
        .succeeded()?
        .says("TF_VAR_probe_token")?
        .says_not("hunter2")?;

    workspace.set("TF_VAR_probe_token", "hunter2");
    let endpoint = endpoint(&lab.first().socket());
    let provider = format!(
        "provider \"homelab\" {{\n  endpoints = [\"{endpoint}\"]\n  storage_pool = \"{POOL}\"\n}}\n"
    );
    workspace.write("provider.tf", &provider)?;
    // The default health window of the new agents would add half a minute.
    let quick = "resource \"homelab_app\" \"homelab_agent\" {\n  health = { min_healthy_time = \"2s\" }\n}\n";
    workspace.write("override.tf", quick)?;
    Ok(workspace)
}

/// Creates an instance with the name and the config keys that homelab-ops gives it. Returns the name.
fn launch(
    observer: &Observer,
    (app, place, generation, member): (&str, &str, u32, &str),
) -> Result<String> {
    let name = format!("{app}-{place}-g{generation}");
    let mut config = json!({
        "user.homelab-ops.app": app,
        "user.homelab-ops.generation": generation.to_string(),
        "user.homelab-ops.image": json!({ "alias": VERSION_1 }).to_string(),
    });
    if place != member {
        config["user.homelab-ops.member"] = place.into();
    }
    let post = json!({
        "name": name, "type": "container", "start": true, "config": config,
        "source": { "type": "image", "alias": VERSION_1 },
        "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
    });
    observer.post(&format!("/1.0/instances?target={member}"), &post)?;
    Ok(name)
}
