//! Tests that an apply reports every reason why an app can't be deployed, before the apply changes anything.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::{App, expect_serving, provider};
use crate::lab::{POOL, VERSION_1, VERSION_2};
use crate::proxy::Proxy;
use crate::scenario::{Context, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "preflight_reports_all_obstacles_before_any_change",
        proves: "One apply reports a missing profile, pool and group, a taken name and an exceeded project limit. It \
                 sends no write, and the running app is unchanged.",
        group: "preflight",
        needs: &[],
        seconds: 20,
        tier: Tier::Test,
        run: all_at_once,
    },
    Scenario {
        name: "settings_that_incus_rejects_stop_no_workload",
        proves: "One apply reports an unknown key, an invalid value, a multi-line variable and a missing network. The \
                 workload keeps running, and the dry run leaves no profile behind.",
        group: "preflight",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: typos,
    },
    Scenario {
        name: "a_taken_host_port_is_refused_and_its_holder_named",
        proves: "The apply refuses a host port on which another running instance listens, and names that instance. \
                 The plan refuses a host port for a stateless app, whose generations overlap.",
        group: "preflight",
        needs: &[],
        seconds: 10,
        tier: Tier::Test,
        run: ports,
    },
    Scenario {
        name: "a_protected_workload_is_not_deleted",
        proves: "Delete protection from a profile doesn't block a rollout. A workload that was protected by hand is \
                 neither replaced nor destroyed, and the error shows the command that lifts the protection.",
        group: "preflight",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: protected,
    },
];

fn all_at_once(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let shared = [
        "images",
        "profiles",
        "networks",
        "storage.volumes",
        "storage.buckets",
    ]
    .map(|feature| (format!("features.{feature}"), json!("false")));
    let mut config: serde_json::Map<String, serde_json::Value> = shared.into_iter().collect();
    config.insert("limits.instances".to_owned(), json!("2"));
    let tight = json!({ "name": "tight", "config": config });
    observer.request("POST", "/1.0/projects", Some(&tight))?;
    let proxy = context.proxy("preflight", &lab)?;
    let workspace = context.workspace("preflight-all")?;
    let block = provider(&[proxy.endpoint()], "validate-preflight")
        .replace("\n}", "\n  project       = \"tight\"\n}");
    let good = App::new("narrow", 1, VERSION_1);
    workspace.deploy(&format!("{block}{}", good.hcl()))?;
    observer.create_empty("narrow-1-g0", "?project=tight")?;
    let before = observer.instances("tight")?;
    let bad = App {
        more: "  workload = {\n    profiles = [\"default\", \"nope\"]\n    devices = { data = { type = \"disk\", pool = \"none\", \
               source = \"x\", path = \"/d\" } }\n  }\n  placement = { group = \"edge\" }\n"
            .to_owned(),
        ..App::new("narrow", 3, VERSION_2)
    };
    workspace.main(&format!("{block}{}", bad.hcl()))?;
    proxy.clear();
    workspace.apply()?.failed()?.says_all(&[
        "The profile \"nope\" does not exist",
        "The storage pool \"none\" does not exist",
        "The cluster group \"edge\" does not exist",
        "The project \"tight\" has no room for the app",
        "The instance name narrow-1-g0 is taken",
    ])?;
    nothing_changed(&proxy)?;
    ensure!(
        observer.instances("tight")? == before,
        "an instance was changed"
    );
    workspace.main(&format!("{block}{}", good.hcl()))?;
    workspace.destroy_after_empty_plan()?;
    observer.remove("/1.0/instances/narrow-1-g0?project=tight")?;
    observer
        .request("DELETE", "/1.0/projects/tight", None)
        .map(drop)
}

fn typos(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "preflight-typos", "validate-typos")?;
    let write = |workload: &str| {
        let app = App {
            more: format!("  workload = {{{workload}}}\n"),
            ..App::new("typos", 1, VERSION_1)
        };
        workspace.main(&app.exclusive_hcl())
    };
    write(" environment = { MOTD = \"hello\" } ")?;
    workspace.apply()?.succeeded()?;
    // Read only this app's instances, because other scenarios use the same server concurrently.
    let own = || {
        anyhow::Ok((
            observer.workloads("typos")?,
            observer.get("/1.0/instances/typos-g0")?,
        ))
    };
    let before = own()?;
    write(
        "\n    config      = { \"limits.memoryy\" = \"1GiB\", \"limits.processes\" = \"many\" }\n    \
         environment = { MOTD = \"two\\nlines\" }\n    \
         devices     = { eth0 = { type = \"nic\", network = \"nowhere\" } }\n  ",
    )?;
    workspace.apply()?.failed()?.says_all(&[
        "Incus doesn't know limits.memoryy",
        "Incus refuses the value of limits.processes",
        "Incus refuses the environment variable MOTD",
        "Incus refuses the device eth0",
    ])?;
    ensure!(own()? == before, "an instance was changed");
    let profiles = observer.request("GET", "/1.0/profiles", None)?.to_string();
    ensure!(!profiles.contains("homelab-trial-typos"), "{profiles}");
    workspace.destroy()?.succeeded().map(drop)
}

pub(super) fn nothing_changed(proxy: &Proxy) -> Result<()> {
    let mutations = proxy.mutations();
    ensure!(
        mutations.is_empty(),
        "expected no writes, but the proxy saw: {mutations:#?}"
    );
    Ok(())
}

fn protected(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let proxy = context.proxy("preflight-protected", &lab)?;
    let workspace = context.workspace_via(&proxy, "preflight-protected", "validate-guarded")?;
    let protection = |says: &str| json!({ "security.protection.delete": says });
    let pets = json!({ "name": "pets", "config": protection("true") });
    observer.request("POST", "/1.0/profiles", Some(&pets))?;
    let hcl = |image| {
        let app = App {
            more: "  workload = { profiles = [\"default\", \"pets\"] }\n".to_owned(),
            ..App::new("guarded", 1, image)
        };
        app.hcl()
    };
    workspace.deploy(&hcl(VERSION_1))?;
    workspace.deploy(&hcl(VERSION_2))?;
    let serving = expect_serving(&observer, "guarded", 1, VERSION_2)?;

    let name = &serving[0].name;
    observer.set_instance_keys(name, &protection("true"))?;
    workspace.expect_empty_plan()?;
    workspace.main(&hcl(VERSION_1))?;
    proxy.clear();
    for refused in [workspace.apply()?, workspace.destroy()?] {
        refused.failed()?.says(&format!(
            "incus config set {name} security.protection.delete=false"
        ))?;
    }
    nothing_changed(&proxy)?;
    ensure!(expect_serving(&observer, "guarded", 1, VERSION_2)? == serving);
    observer.set_instance_keys(name, &protection("false"))?;
    workspace.apply()?.succeeded()?;
    expect_serving(&observer, "guarded", 1, VERSION_1)?;
    workspace.destroy()?.succeeded()?;
    observer
        .request("DELETE", "/1.0/profiles/pets", None)
        .map(drop)
}

fn ports(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let proxy = context.proxy("preflight-ports", &lab)?;
    let workspace = context.workspace_via(&proxy, "preflight-ports", "validate-ports")?;
    let http = |port: u16| json!({ "type": "proxy", "listen": format!("tcp:0.0.0.0:{port}"), "connect": "tcp:127.0.0.1:80" });
    let holder = json!({
        "name": "holder", "type": "container", "source": { "type": "image", "alias": VERSION_1 }, "start": true,
        "devices": { "root": { "type": "disk", "path": "/", "pool": POOL }, "http": http(8099) },
    });
    observer.post("/1.0/instances", &holder)?;
    let mut app = App::new("portly", 1, VERSION_1);
    app.more = "  workload = { devices = { http = { type = \"proxy\", listen = \"tcp:127.0.0.1:8090-8100\", connect = \"tcp:127.0.0.1:80\" } } }\n"
        .to_owned();
    workspace.main(&app.hcl())?;
    workspace.plan_fails_with("generic-exclusive")?;
    workspace.main(&app.exclusive_hcl())?;
    workspace.apply_fails_with("holder (project default)")?;
    nothing_changed(&proxy)?;
    // A stopped instance must not count as a port conflict, because a user may keep it as a fallback.
    observer.stop("holder")?;
    workspace.apply()?.succeeded()?;
    expect_serving(&observer, "portly", 1, VERSION_1).context("after stopping the holder")?;
    observer.delete("holder")?;
    workspace.destroy()?.succeeded().map(drop)
}
