//! Tests who reaches the unpublished ports of stacks and apps that share a bridge.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::lab::{Incus, Lab, POOL, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::{App, exec_in};

const CLIENTS: [&str; 6] = [
    "web-g0",
    "blog-g0",
    "plain-g0",
    "scraper-g0",
    "foreign",
    LAN,
];
const SERVERS: [&str; 4] = ["db-g0", "blog-g0", "plain-g0", "foreign"];

/// A host of the LAN with a route to the bridge.
const LAN: &str = "LAN";

/// `db` and `web` share a stack, and `web` publishes a port. `blog` has another stack. `foreign` is no app.
const CLOSED: &str = "
           db-g0 blog-g0 plain-g0 foreign service
web-g0     yes   no      yes      yes     -
blog-g0    no    yes     yes      yes     yes
plain-g0   no    no      yes      yes     yes
scraper-g0 yes   yes     yes      yes     yes
foreign    no    no      yes      yes     yes
LAN        no    no      no       yes     yes";

fn hcl() -> String {
    let app = |name, more: &str| {
        let app = App {
            check: "http = { port = 80 }",
            more: format!("{more}\n"),
            ..App::new(name, 1, VERSION_1)
        };
        app.exclusive_hcl()
    };
    let stack = |name| format!("resource \"homelab_stack\" \"{name}\" {{ name = \"{name}\" }}\n");
    let in_shop = "stack = homelab_stack.shop.name";
    [
        stack("shop"),
        stack("news"),
        app("db", in_shop),
        app(
            "web",
            &format!("{in_shop}\nservice = {{ ports = [\"8080:80\"] }}"),
        ),
        app("blog", "stack = homelab_stack.news.name"),
        app("plain", ""),
        app("scraper", "reaches_all_ports = true"),
    ]
    .concat()
}

pub(super) fn on_incus_6(context: &Context) -> Result<()> {
    play(context, Incus::V6)
}

pub(super) fn on_incus_7(context: &Context) -> Result<()> {
    play(context, Incus::V7)
}

fn play(context: &Context, incus: Incus) -> Result<()> {
    let lab = Lab::up_with("ports", 1, incus)?;
    lab.connect_default_profile()?;
    lab.enable_nat()?;
    let mut site = Site::empty(context, lab)?;
    // The provider's checks must not trust this route.
    site.lab.route_operator_to_bridge()?;
    site.workspace.inside(site.lab.operator()?);
    site.deploy(&hcl())?;
    site.incus(&format!("launch {VERSION_1} foreign --storage {POOL}"))?;
    site.until("the other instance has an address", || {
        Ok(site.observer.instance_address("foreign").is_ok())
    })?;
    expect_table(&site, "by default")?;

    // A workload of 0.4.0 has no hook. A new workload of its stack admits it, and the agent closes its own ports.
    remove_hook(&site, "web-g0")?;
    site.workspace
        .shell("tofu apply -auto-approve -replace=homelab_app.db")?
        .succeeded()?;
    let db = site.observer.only_workload("db")?.name;
    ensure!(connects(&site, "web-g0", &db)?, "the stack is cut in two");
    ensure!(
        connects(&site, "foreign", "web-g0")?,
        "web still has a hook"
    );
    site.deploy(&(hcl() + &quick_agent()))?;
    site.until("the agent has closed web", || {
        Ok(!connects(&site, "foreign", "web-g0")?)
    })?;
    site.wait_until_settled()?;

    site.lab.first().run(&["nft", "flush", "ruleset"], "")?;
    if incus == Incus::V7 {
        ensure!(
            !connects(&site, "foreign", &db)?,
            "a flush has opened the stack"
        );
    }
    site.until("the agent has loaded the rules", || {
        Ok(expect_table(&site, "").is_ok())
    })
    .or_else(|_| expect_table(&site, "after a flush"))
}

fn remove_hook(site: &Site, workload: &str) -> Result<()> {
    let instance = site.observer.instance(workload)?;
    let hooks = instance["config"]["raw.lxc"].as_str().context("no hooks")?;
    let others = Vec::from_iter(hooks.lines().filter(|line| !line.contains("homelab-ports")));
    let patch = json!({ "config": { "raw.lxc": others.join("\n") }, "description": instance["description"] });
    site.observer
        .request("PATCH", &format!("/1.0/instances/{workload}"), Some(&patch))?;
    site.incus(&format!("restart {workload}"))?;
    site.until("it has an address", || {
        Ok(site.observer.instance_address(workload).is_ok())
    })
}

fn downloads(site: &Site, client: &str, endpoint: &str) -> bool {
    let command = format!("busybox timeout 3 wget -Y off -q -O /dev/null http://{endpoint}/");
    if client == LAN {
        let run = site
            .workspace
            .shell(&command.replace("wget", "busybox wget"));
        run.and_then(|run| run.succeeded()).is_ok()
    } else {
        exec_in(&site.observer, client, &command).is_ok()
    }
}

fn connects(site: &Site, client: &str, server: &str) -> Result<bool> {
    Ok(downloads(
        site,
        client,
        &site.observer.instance_address(server)?.to_string(),
    ))
}

fn expect_table(site: &Site, when: &str) -> Result<()> {
    let db = site.observer.only_workload("db")?.name;
    let mut endpoints = Vec::new();
    for server in SERVERS {
        endpoints.push(
            site.observer
                .instance_address(&server.replace("db-g0", &db))?
                .to_string(),
        );
    }
    endpoints.push(format!("{}:8080", site.lab.first().address()));
    let row = |client: &str| {
        let cell = |endpoint: &String| match downloads(site, client, endpoint) {
            // The stack reaches `web` by its name, and not through the service.
            _ if client == "web-g0" && endpoint.ends_with(":8080") => "-",
            true => "yes",
            false => "no",
        };
        format!(
            "\n{client} {}",
            Vec::from_iter(endpoints.iter().map(cell)).join(" ")
        )
    };
    let rows = std::thread::scope(|scope| {
        let threads = CLIENTS.map(|client| scope.spawn(move || row(client)));
        String::from_iter(threads.into_iter().flat_map(|thread| thread.join()))
    });
    let found = format!("{} service{rows}", SERVERS.join(" "));
    ensure!(
        found.split_whitespace().eq(CLOSED.split_whitespace()),
        "{when}, the table is\n{found}\nand not{CLOSED}"
    );
    Ok(())
}
