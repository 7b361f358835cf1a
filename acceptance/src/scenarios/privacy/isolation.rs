//! Tests the table of who reaches what, for a stack with a web app and a database behind the proxy.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::site::{PROXY, PUBLIC_CLIENT, QUICK, Site, WEB, web_server};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;
use crate::scenarios::exec_in;
use crate::workspace::Run;

/// `-` stands where a client can't tell. The own stack reaches its web app by name, and not through the service.
const ISOLATED: &str = "
                 db  web:81 service private public Incus
LAN              no  no     yes     yes     yes    yes
LAN with a route no  no     yes     yes     yes    yes
public address   no  no     yes     no      yes    yes
other stack      no  no     yes     -       -      yes
own stack        yes yes    -       -       -      no";

const BY_DEFAULT: &str = "
                 db  web:81 service private public Incus
LAN              no  no     yes     yes     yes    yes
LAN with a route no  no     yes     yes     yes    yes
public address   no  no     yes     no      yes    yes
other stack      no  no     yes     -       -      yes
own stack        yes yes    -       -       -      yes";

/// `stack` has attributes of the stack `feeds`. Each of `members` gets another stack.
fn hcl(stack: &str, members: &str, proxy: &str) -> String {
    let server = web_server("");
    let agent = quick_agent();
    format!(
        r#"{agent}
resource "homelab_stack" "feeds" {{
  name       = "feeds"
  depends_on = [homelab_app.agent]
  {stack}
}}

resource "homelab_app" "db" {{
  name    = "feeds-db"
  stack   = homelab_stack.feeds.name
  aliases = ["db"]
  volumes = {{ data = {{ path = "/data" }} }}
  health  = {{ check = {{ tcp = {{ port = 80 }} }}, {QUICK} }}
  {server}
}}

resource "homelab_app" "web" {{
  name       = "web"
  stack      = homelab_stack.feeds.name
  type       = "generic-stateless"
  replicas   = 1
  service    = {{ ports = ["8080:80"], address = "{WEB}", drain = "1s" }}
  health     = {{ check = {{ http = {{ port = 81 }} }}, {QUICK}, interval = "2s" }}
  depends_on = [homelab_app.db]
  {server}
}}

resource "homelab_stack" "other" {{
  for_each = {members}
  name     = "other-${{each.key}}"
  member   = each.value
}}

resource "homelab_app" "other" {{
  for_each = homelab_stack.other
  name     = each.value.name
  stack    = each.value.name
  health   = {{ {QUICK} }}
  {server}
}}

module "proxy" {{
  source     = "MODULE"
  address    = "{PROXY}"
  sites      = {{ "private.home.arpa" = homelab_app.web.endpoints, "public.home.arpa" = homelab_app.web.endpoints }}
  access     = {{ "public.home.arpa" = {{ allow = ["everyone"] }} }}
  depends_on = [homelab_app.agent]
  {proxy}
}}
"#
    )
}

const JOB: &str = r#"
resource "homelab_job" "query" {
  name       = "query"
  stack      = homelab_stack.feeds.name
  image      = { reference = "caddy:2" }
  workload   = { entrypoint = ["sh", "-c", "wget -q -O /dev/null http://db && ! nc -w 3 10.99.0.1 8443 </dev/null"] }
  depends_on = [homelab_app.db]
}
"#;

const FIXED_ADDRESS: &str = r#"
resource "homelab_app" "fixed" {
  name     = "fixed"
  replicas = 1
  stack    = homelab_stack.feeds.name
  image    = { reference = "caddy:2" }
  workload = { devices = { eth0 = { type = "nic", network = "lab0", "ipv4.address" = "10.77.0.9" } } }
}
"#;

pub(super) fn on_one_server(context: &Context) -> Result<()> {
    let site = Site::one_server(context, "isolated")?;
    let listening = json!({ "config": { "core.https_address": format!("{}:8443", site.lab.first().address()) } });
    site.observer().request("PATCH", "/1.0", Some(&listening))?;
    let hcl = |stack| hcl(stack, "{ m1 = null }", "");
    site.deploy(&hcl(""))?;
    expect_table(&site, BY_DEFAULT)?;

    let member = site.lab.first().address();
    let isolated = hcl("isolated = true") + &JOB.replace("10.99.0.1", member);
    site.declare(&isolated.replace(&format!(", address = \"{WEB}\""), ""))?
        .plan_fails_with("App web needs a `service.address`")?;
    site.declare(&(isolated.clone() + FIXED_ADDRESS))?
        .plan_fails_with("fixed can't run in the isolated stack feeds")?;
    site.declare(&isolated)?
        .expect_changes()?
        .says("join the isolated network of the stack")?
        .says("replica 0: create generation 1")?;
    apply_only_the_stack(&site)?.says("App web is not isolated")?;
    site.workspace.apply_to_empty_plan()?;
    expect_table(&site, ISOLATED)?;
    expect_agent_to_notice_a_failed_check(&site)?;

    site.declare(&hcl(""))?;
    apply_only_the_stack(&site)?.says("App web is still isolated")?;
    site.workspace.apply_to_empty_plan()?;
    expect_table(&site, BY_DEFAULT)?;
    let networks = site.observer().get("/1.0/networks")?.to_string();
    ensure!(
        !networks.contains("homelab-s"),
        "the stack's bridge stays: {networks}"
    );
    Ok(())
}

/// Leaves the apps as an interrupted apply does, and returns the status.
fn apply_only_the_stack(site: &Site) -> Result<Run> {
    site.sh("tofu apply -target homelab_stack.feeds")?;
    site.workspace.shell("$CTL status")
}

pub(super) fn through_failures(context: &Context) -> Result<()> {
    let site = Site::three_members(context, "isolated3")?;
    let repository = site.lab.rest_server()?;
    let stack = format!(
        "isolated = true\nmember = \"m1\"\nallow_stop = true\nstandby = {{ every = \"1m\", failover = \"auto\" }}\n{}",
        repository.hcl("")
    );
    site.deploy(&hcl(
        &stack,
        r#"{ m1 = "m1", m2 = "m2", m3 = "m3" }"#,
        "member = \"m3\"",
    ))?;
    expect_table(&site, ISOLATED)?;
    site.sh("$CTL exec feeds-db -- sh -c 'echo kept >/data/note' && $CTL backup feeds-db")?;

    site.lab.member("m1")?.reboot(Duration::from_secs(3))?;
    expect_table_after(&site, "a reboot")?;
    site.sh("$CTL move --stack feeds m2 --yes")?;
    expect_table_after(&site, "a move")?;

    site.wait_for_status("would fail over automatically")?;
    site.lab.cut_power(&[site.lab.member("m2")?])?;
    wait_until("the stack fails over", Duration::from_secs(400), || {
        let workloads = site.observer().workloads("web").unwrap_or_default();
        Ok(workloads
            .iter()
            .any(|one| one.is_running() && one.location != "m2"))
    })?;
    expect_table_after(&site, "a failover")?;
    let note = site.sh("$CTL exec feeds-db -- cat /data/note")?;
    ensure!(note == "kept", "the database has {note:?}");
    Ok(())
}

/// The agent can't reach port 81 over the network, so this shows that its checks go through Incus.
fn expect_agent_to_notice_a_failed_check(site: &Site) -> Result<()> {
    site.wait_for_status("Everything is as declared")?;
    let (web, _) = site.run_of("web")?;
    exec_in(
        &site.observer(),
        &web,
        "mv /usr/share/caddy/index.html /tmp",
    )?;
    site.wait_for_status("answered 404")?;
    exec_in(
        &site.observer(),
        &web,
        "mv /tmp/index.html /usr/share/caddy",
    )
}

/// Waits until the sites answer again, and only then reads the table. So it can't hide a moment without isolation.
fn expect_table_after(site: &Site, event: &str) -> Result<()> {
    let serves = || {
        site.route_to_public_client()?;
        let has_apps = ["feeds-db", "web"]
            .iter()
            .all(|app| site.run_of(app).is_ok());
        Ok(has_apps && site.status("public.home.arpa", "-m 5")? == "200")
    };
    wait_until("the stack serves", Duration::from_secs(300), serves).context(event.to_owned())?;
    expect_table(site, ISOLATED).with_context(|| format!("after {event}"))
}

fn expect_table(site: &Site, expected: &str) -> Result<()> {
    site.expect_status("public.home.arpa", "", "200")?;
    let observer = site.observer();
    let [db, web] = [site.run_of("feeds-db")?.0, site.run_of("web")?.0];
    let location = observer.instance(&web)?["location"]
        .as_str()
        .map(str::to_owned);
    let member = site
        .lab
        .member(&location.unwrap_or_default())
        .unwrap_or(site.lab.first());
    let (other, _) = site.run_of(&format!("other-{}", member.name()))?;
    let [db_address, web_address] = [
        site.observer().instance_address(&db)?,
        site.observer().instance_address(&web)?,
    ];
    let ports = [
        format!("{db_address} 80"),
        format!("{web_address} 81"),
        format!("{WEB} 8080"),
    ];
    let apis = [member, site.lab.gateway()].map(|one| format!("{} 8443", one.address()));
    let word = |is_reached: bool| if is_reached { "yes" } else { "no" };

    let from_lan = |options: &str| {
        let connects = |port: &String| {
            let url = port.replace(' ', ":");
            let request = format!(
                "curl -s -m 3 --noproxy '*' -o /dev/null -w '%{{http_code}}' {options} {url} || true"
            );
            Ok::<_, anyhow::Error>(word(site.sh(&request)? != "000"))
        };
        let opens = |host| Ok::<_, anyhow::Error>(word(site.status(host, options)? == "200"));
        let ([a, b, c], d, e) = (
            ports.each_ref().map(connects),
            opens("private.home.arpa"),
            opens("public.home.arpa"),
        );
        Ok::<_, anyhow::Error>([a?, b?, c?, d?, e?, connects(&apis[0])?].join(" "))
    };
    let connects = |from: &str, port: &String| {
        exec_in(
            &observer,
            from,
            &format!("timeout 5 nc -w 3 {port} </dev/null"),
        )
        .is_ok()
    };
    let from_app = |from: &str, service: bool| {
        let [a, b] = [0, 1].map(|index| word(connects(from, &ports[index])));
        let c = if service {
            word(connects(from, &ports[2]))
        } else {
            "-"
        };
        let api = word(apis.iter().any(|api| connects(from, api)));
        format!("{a} {b} {c} - - {api}")
    };

    let routes = |command: &str| {
        site.sh(&format!(
            "for to in {db_address} {web_address}; do ip route {command}; done"
        ))
    };
    let lan = from_lan("")?;
    routes(&format!("add $to via {}", member.address()))?;
    let (routed, public) = (
        from_lan("")?,
        from_lan(&format!("--interface {PUBLIC_CLIENT}"))?,
    );
    routes("del $to")?;
    let found = format!(
        "db web:81 service private public Incus\nLAN {lan}\nLAN with a route {routed}\npublic address {public}\nother stack {}\nown stack {}",
        from_app(&other, true),
        from_app(&web, false)
    );
    ensure!(
        found.split_whitespace().eq(expected.split_whitespace()),
        "the table is\n{found}\nand not{expected}"
    );

    let lookup = format!("nslookup -type=a db. | grep -qw {db_address}");
    let resolves = |from: &str| exec_in(&observer, from, &lookup).is_ok();
    ensure!(
        resolves(&web) == (expected == ISOLATED),
        "only an isolated stack has its names in DNS"
    );
    ensure!(!resolves(&other), "another stack resolves the name");
    Ok(())
}
