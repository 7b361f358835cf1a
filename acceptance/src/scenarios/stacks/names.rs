//! Tests names in stacks and the addresses of exclusive apps, with system containers on Incus 6.0.

use std::net::Ipv4Addr;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::super::{endpoint, exec_in, provider_for};
use super::{app, stack};
use crate::lab::{BROKEN, NETWORK, VERSION_1, VERSION_2};
use crate::observer::Observer;
use crate::process::{combined_output, tool, wait_until};
use crate::scenario::Context;

const FLEET: &str = "validate-stack-names";

/// The timeout for a container to get its address.
const LONGEST_START: std::time::Duration = std::time::Duration::from_secs(30);

/// Returns the HCL of an app with a system container and a NIC on the bridge.
fn container(name: &str, r#type: &str, image: &str, more: &str) -> String {
    let card = format!("eth0 = {{ type = \"nic\", network = \"{NETWORK}\" }}");
    app(
        name,
        r#type,
        &format!(
            "image = {{ alias = \"{image}\" }}\n  workload = {{ devices = {{ {card} }} }}\n  {more}"
        ),
    )
}

fn in_stack(stack: &str, aliases: &[&str]) -> String {
    format!("stack = homelab_stack.{stack}.name\n  aliases = {aliases:?}")
}

/// Checks from inside the app `from` that the host `name` serves `version`.
fn expect_answer(observer: &Observer, from: &str, name: &str, version: &str) -> Result<()> {
    let command = format!("test \"$(timeout 3 wget -qO- http://{name}/version)\" = {version}");
    let workload = observer.only_workload(from)?.name;
    let what = format!("{name} answers {version} in {workload}");
    wait_until(&what, LONGEST_START, || {
        Ok(exec_in(observer, &workload, &command).is_ok())
    })
}

pub(super) fn names(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let observer = lab.observer();
    let workspace = context.workspace("stack-names")?;
    let base = [
        provider_for(&lab, FLEET),
        stack("news", ""),
        stack("wiki", ""),
        container(
            "news",
            "stateless",
            VERSION_1,
            "stack = homelab_stack.news.name",
        ),
        container(
            "wiki-db",
            "exclusive",
            VERSION_2,
            &in_stack("wiki", &["db"]),
        ),
    ]
    .concat();
    let database = |aliases| {
        container(
            "news-db",
            "exclusive",
            VERSION_1,
            &in_stack("news", aliases),
        )
    };
    workspace.deploy(&(base.clone() + &database(&["db"])))?;
    let reader = observer.only_workload("news")?;
    ensure!(
        reader.location == observer.only_workload("news-db")?.location,
        "the apps are on two members"
    );
    expect_answer(&observer, "news", "db", "v1")?;
    expect_answer(&observer, "wiki-db", "db", "v2")?;

    let wrong = [
        container("twice", "exclusive", VERSION_1, &in_stack("news", &["db"])),
        container("lost", "exclusive", VERSION_1, "stack = \"nowhere\""),
        container(
            "reader",
            "exclusive",
            VERSION_1,
            &(in_stack("news", &[])
                + "\n  volumes = { a = { from_stack = \"b\", path = \"/a\" } }"),
        ),
    ];
    workspace.main(&(base.clone() + &database(&["db"]) + &wrong.concat()))?;
    let refused = workspace.plan_fails_with("Stack news has the name db twice")?;
    refused
        .says("Stack nowhere does not exist")?
        .says("Stack news has no volume b")?;

    workspace.deploy(&(base + &database(&["db", "postgres"])))?;
    expect_answer(&observer, "news", "postgres", "v1")?;
    ensure!(
        observer.only_workload("news")? == reader,
        "the new name has replaced a workload"
    );
    workspace.expect_empty_plan()?;
    commands(context, &observer)?;
    workspace.destroy()?.succeeded().map(drop)
}

/// Checks that `homelabctl --stack news` affects the stack's two apps, and not `wiki-db`.
fn commands(context: &Context, observer: &Observer) -> Result<()> {
    let program = context.programs.homelabctl()?;
    let expect = |line: &str, code: i32, text: &str| {
        let words: Vec<&str> = line.split(' ').collect();
        let connection = [
            "--endpoint",
            &endpoint(observer.socket()),
            "--fleet-project",
            FLEET,
        ];
        let output = tool(&program.to_string_lossy(), &words)
            .args(connection)
            .output()?;
        let printed = combined_output(&output);
        ensure!(
            output.status.code() == Some(code) && printed.contains(text),
            "{line}: {}: {printed}",
            output.status
        );
        Ok(())
    };
    let holds = || -> Result<usize> {
        Ok(observer
            .profile_names(FLEET)?
            .iter()
            .filter(|name| name.starts_with("act."))
            .count())
    };
    observer.stop(&observer.only_workload("wiki-db")?.name)?;
    expect("status --stack news", 0, "Stack news is as declared")?;
    expect("status --stack wiki", 2, "wiki-db-g0")?;
    expect("status --stack old", 1, "Its stacks are: news, wiki")?;
    expect("hold wiki-db", 0, "app wiki-db")?;
    expect("hold --stack news", 0, "the apps news, news-db")?;
    ensure!(holds()? == 3, "three apps should be on hold");
    expect("unhold --stack news", 0, "No app of stack news")?;
    ensure!(holds()? == 1, "only wiki-db should be on hold");
    Ok(())
}

pub(super) fn kept_address(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "kept-address", "validate-kept-address")?;
    let hcl = |image| container("keeper", "exclusive", image, "");
    workspace.deploy(&hcl(VERSION_1))?;
    // Imitate a workload from an earlier provider release, which let Incus choose the IP and MAC addresses.
    let card = json!({ "devices": { "eth0": { "type": "nic", "network": NETWORK } } });
    observer.stop("keeper-g0")?;
    observer.request_and_wait("PATCH", "/1.0/instances/keeper-g0", Some(&card))?;
    observer.change_state("keeper-g0", &json!({ "action": "start" }))?;
    let first = addresses(&observer)?;

    workspace.main(&hcl(BROKEN))?;
    workspace.apply_fails_with("cannot open /etc/app.conf")?;
    ensure!(
        addresses(&observer)? == first,
        "the rollback has changed {first:?}"
    );

    workspace.main(&hcl(VERSION_2))?;
    let copy =
        json!({ "name": "keeper-backup", "source": { "type": "copy", "source": "keeper-g0" } });
    observer.post("/1.0/instances", &copy)?;
    workspace.apply_fails_with("incus config device remove keeper-backup eth0")?;
    observer.delete("keeper-backup")?;
    workspace.apply()?.succeeded()?;
    ensure!(
        observer.only_workload("keeper")?.generation == 2,
        "there was no upgrade"
    );
    ensure!(
        addresses(&observer)? == first,
        "the upgrade has changed {first:?}"
    );
    workspace.destroy_after_empty_plan()
}

/// Returns the IPv4 and MAC addresses that the running workload has.
fn addresses(observer: &Observer) -> Result<(Ipv4Addr, Value)> {
    let name = observer.only_workload("keeper")?.name;
    wait_until("the workload has an address", LONGEST_START, || {
        Ok(observer.instance_address(&name).is_ok())
    })?;
    let mac = observer.instance_state(&name)?["network"]["eth0"]["hwaddr"].take();
    Ok((observer.instance_address(&name)?, mac))
}
