//! Tests connections over HTTPS: client certificates, server pinning, and the cluster data source.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::{App, expect_serving};
use crate::lab::{Lab, VERSION_1};
use crate::observer::Observer;
use crate::pair::ClientCertificate;
use crate::scenario::{Context, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "members_are_reached_over_https_and_another_cluster_is_never_used",
        proves: "An apply works over HTTPS with a client certificate, an Incus remote or environment variables. The \
                 provider reports and pins the server's certificate on first use, and never uses an endpoint of \
                 another cluster. Errors explain wrong client certificates.",
        group: "https",
        needs: &[],
        seconds: 50,
        tier: Tier::Test,
        run: over_https,
    },
    Scenario {
        name: "the_cluster_is_shown",
        proves: "The data source lists three members with their versions, and a fault tolerance of one.",
        group: "https",
        needs: &[],
        seconds: 5,
        tier: Tier::Test,
        run: shown,
    },
];

const CLUSTER: &str = "data \"homelab_cluster\" \"this\" {}\noutput \"cluster\" {\n  value = data.homelab_cluster.this\n}\n";

fn write(pair: &ClientCertificate, workspace: &Workspace) -> Result<()> {
    workspace.write("client.crt", &pair.certificate)?;
    workspace.write("client.key", &pair.key)
}

fn block(endpoints: &[String], more: &str) -> String {
    format!(
        "provider \"homelab\" {{\n  endpoints          = {endpoints:?}\n  client_certificate = file(\"client.crt\")\n  client_key \
         = file(\"client.key\")\n{more}}}\n"
    )
}

fn over_https(context: &Context) -> Result<()> {
    let lab = Lab::up_with_second_cluster("https", 2)?;
    let stranger = lab.member("m3")?;
    let mut workspace = context.workspace("https")?;
    workspace.inside(lab.first().namespace());
    let pair = ClientCertificate::new(2200)?;
    pair.add_to(&lab.observer())?;
    pair.add_to(&stranger.observer())?;
    write(&pair, &workspace)?;

    let members = [lab.first().https(), lab.member("m2")?.https()];
    let app = App::new("web", 1, VERSION_1).hcl();
    let seen = lab.observer().server_info("certificate_fingerprint")?;
    workspace
        .deploy(&format!("{}{app}", block(&members, "")))?
        .says("was trusted on first use")?
        .says(&seen)?;
    expect_serving(&lab.observer(), "web", 1, VERSION_1)?;
    workspace.expect_empty_plan()?.says_not("first use")?;
    let key = pair.key.lines().nth(1).context("a key")?;
    let state = fs::read_to_string(workspace.folder().join("terraform.tfstate"))?;
    for (file, text) in [("the state", state), ("the plan", workspace.plan_file()?)] {
        ensure!(
            text.contains("homelab_app"),
            "{file} should mention homelab_app"
        );
        ensure!(!text.contains(key), "{file} holds the client key");
    }

    another_cluster(&lab, &workspace, &app)?;
    wrong_certificates(&lab, &workspace, &members, &pair, &app)?;
    other_ways(&lab, &mut workspace, &pair, &members, &app)?;

    let pin = format!("  server_fingerprints = [\"{seen}\"]\n");
    workspace
        .deploy(&block(&members, &pin))?
        .says_not("first use")?;
    ensure!(
        lab.observer().workloads("web")?.is_empty(),
        "the app is still there"
    );
    lab.down()
}

/// Checks that the provider never uses another cluster, even one that trusts the client and is the first endpoint.
fn another_cluster(lab: &Lab, workspace: &Workspace, app: &str) -> Result<()> {
    let stranger = lab.member("m3")?;
    let (own, other) = (
        lab.observer().server_info("certificate_fingerprint")?,
        stranger.observer().server_info("certificate_fingerprint")?,
    );
    workspace.main(&format!(
        "{}{app}",
        block(&[stranger.https(), lab.first().https()], "")
    ))?;
    workspace.expect_empty_plan()?;
    let more = App::new("web", 2, VERSION_1).hcl();
    let list = block(&[stranger.https(), lab.first().https()], "");
    workspace.deploy(&format!("{list}{more}"))?;
    expect_serving(&lab.observer(), "web", 2, VERSION_1)?;
    workspace.deploy(&format!("{list}{app}"))?;
    expect_serving(&lab.observer(), "web", 1, VERSION_1)?;
    workspace.main(&format!("{}{app}", block(&[stranger.https()], "")))?;
    let before = fs::read(workspace.folder().join("terraform.tfstate"))?;
    workspace
        .plan_fails_with("another cluster")?
        .says(&other)?
        .says(&own)?
        .says("server_fingerprints")?;
    let after = fs::read(workspace.folder().join("terraform.tfstate"))?;
    ensure!(before == after, "the state was changed");
    let pins = format!("  server_fingerprints = [\"{own}\"]\n");
    workspace.main(&format!("{}{app}", block(&[stranger.https()], &pins)))?;
    workspace.plan_fails_with(&other)?.says(&own)?;
    let projects = stranger.observer().list("/1.0/projects")?;
    ensure!(
        projects == ["/1.0/projects/default"],
        "the provider used the other cluster: {projects:?}"
    );
    Ok(())
}

fn wrong_certificates(
    lab: &Lab,
    workspace: &Workspace,
    members: &[String],
    pair: &ClientCertificate,
    app: &str,
) -> Result<()> {
    let unknown = ClientCertificate::new(2200)?;
    workspace.main(&format!("{}{app}", block(members, "")))?;
    write(&unknown, workspace)?;
    workspace
        .plan_fails_with("does not trust this client")?
        .says("incus config trust add-certificate")?;
    let expired = ClientCertificate::new(2021)?;
    expired.add_to(&lab.observer()).ok();
    write(&expired, workspace)?;
    workspace.plan_fails_with("expired")?;
    workspace.write("client.crt", &pair.certificate)?;
    workspace
        .plan_fails_with("does not fit")?
        .says_not(unknown.key.lines().nth(1).context("a key")?)?;
    let alone = format!(
        "provider \"homelab\" {{\n  endpoints          = {members:?}\n  client_certificate = file(\"client.crt\")\n}}\n{app}"
    );
    workspace.main(&alone)?;
    workspace
        .plan_fails_with("without its private key")?
        .says("client_key")?;
    write(pair, workspace)
}

/// Tests two more ways to configure the provider: a remote of the `incus` CLI, and environment variables. Also checks
/// the warnings of the cluster data source.
fn other_ways(
    lab: &Lab,
    workspace: &mut Workspace,
    pair: &ClientCertificate,
    members: &[String],
    app: &str,
) -> Result<()> {
    let incus = workspace.folder().join("home/.config/incus");
    fs::create_dir_all(incus.join("servercerts"))?;
    let certificate = |observer: Observer| observer.server_info("certificate");
    let stranger = lab.member("m3")?;
    for (file, text) in [
        ("client.crt", pair.certificate.as_str()),
        ("client.key", &pair.key),
        ("servercerts/lab.crt", &certificate(lab.observer())?),
        ("servercerts/other.crt", &certificate(stranger.observer())?),
        (
            "config.yml",
            &format!(
                "default-remote: lab\nremotes:\n  lab:\n    addr: {}\n    auth_type: tls\n    project: default\n    protocol: incus\n    public: false\n  other:\n    addr: {}\n",
                members[0],
                stranger.https()
            ),
        ),
    ] {
        fs::write(incus.join(file), text)?;
    }
    let remote = |name: &str| format!("provider \"homelab\" {{\n  remote = \"{name}\"\n}}\n");
    workspace.main(&format!("{}{app}", remote("lab")))?;
    workspace.expect_empty_plan()?;
    // The remote `other` is trusted, but it is not the cluster that the OpenTofu state records.
    workspace.main(&format!("{}{app}", remote("other")))?;
    workspace.plan_fails_with("The provider's settings name two clusters")?;
    workspace.main(&format!("{}{app}", remote("elsewhere")))?;
    workspace
        .plan_fails_with("has no remote \"elsewhere\"")?
        .says("lab")?;

    let healing = |value: &str| {
        let body = json!({ "config": { "cluster.healing_threshold": value } });
        lab.observer()
            .request("PATCH", "/1.0", Some(&body))
            .map(drop)
    };
    healing("600")?;
    workspace.set("HOMELAB_REMOTE", "lab");
    workspace.main(&format!("{app}{CLUSTER}"))?;
    let plan = workspace.expect_changes()?;
    plan.says_not("has two members")?
        .says("cluster.healing_threshold is 600")?;
    let planned = workspace.planned()?;
    let cluster = &planned["planned_values"]["outputs"]["cluster"]["value"];
    ensure!(
        cluster["fault_tolerance"] == 0 && cluster["clustered"] == true,
        "{cluster}"
    );
    healing("0")?;
    workspace.set("HOMELAB_REMOTE", "");
    Ok(())
}

fn shown(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let workspace = context.workspace_on(&lab, "cluster-shown", "homelab")?;
    workspace.main(CLUSTER)?;
    workspace
        .expect_changes()?
        .says_not("Warning: The cluster")?;
    let planned = workspace.planned()?;
    let cluster = &planned["planned_values"]["outputs"]["cluster"]["value"];
    let names = cluster["members"].as_array().context("members")?;
    let expected: Vec<Value> = lab
        .members()
        .iter()
        .map(|member| {
            json!([
                member.name(),
                format!("{}:8443", member.address()),
                "Online",
                true
            ])
        })
        .collect();
    let seen: Vec<Value> = names
        .iter()
        .map(|member| {
            let version = member["server_version"].as_str();
            json!([
                member["name"],
                member["address"],
                member["status"],
                version == cluster["server_version"].as_str() && version.is_some()
            ])
        })
        .collect();
    ensure!(seen == expected, "{seen:?} is not {expected:?}");
    ensure!(cluster["fault_tolerance"] == 1, "{cluster}");
    Ok(())
}
