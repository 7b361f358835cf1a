//! Tests Miniflux and its PostgreSQL in a stack, on three members without `br_netfilter`.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::miniflux::{self, add_category, expect_category};
use super::site::Site;
use crate::lab::Incus;
use crate::process;
use crate::scenario::Context;

pub(crate) const VARIABLES: &str = r#"
variable "password" { ephemeral = true }
variable "admin_password" { ephemeral = true }
"#;

const DATABASE_PASSWORD: &str = "correct-horse";

/// Returns the HCL of a stack with Miniflux and its database. `more` has further attributes of the stack.
pub(crate) fn stack(name: &str, port: u16, more: &str) -> String {
    format!(
        r#"
resource "homelab_stack" "{name}" {{
  name = "{name}"
  {more}
}}

resource "homelab_app" "{name}_db" {{
  name     = "{name}-db"
  type     = "generic-exclusive"
  replicas = 1
  stack    = homelab_stack.{name}.name
  aliases  = ["db"]
  image    = {{ reference = "postgres:17" }}
  volumes  = {{ data = {{ path = "/var/lib/postgresql/data" }} }}
  health   = {{ check = {{ exec = {{ command = ["pg_isready"] }} }}, min_healthy_time = "5s" }}

  secrets_wo         = {{ POSTGRES_PASSWORD = var.password }}
  secrets_wo_version = 1
}}

resource "homelab_app" "{name}" {{
  name       = "{name}"
  type       = "generic-stateless"
  replicas   = 1
  stack      = homelab_stack.{name}.name
  image      = {{ reference = "ghcr.io/miniflux/miniflux:2.2.9" }}
  workload   = {{ environment = {{ RUN_MIGRATIONS = "1", CREATE_ADMIN = "1", ADMIN_USERNAME = "admin" }} }}
  service    = {{ ports = ["{port}:8080"] }}
  health     = {{ check = {{ http = {{ port = 8080, path = "/healthcheck" }} }}, min_healthy_time = "2s" }}
  depends_on = [homelab_app.{name}_db]

  secrets_wo = {{
    DATABASE_URL   = "postgres://postgres:${{var.password}}@db/postgres?sslmode=disable"
    ADMIN_PASSWORD = var.admin_password
  }}
  secrets_wo_version = 1
}}
"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let mut site = Site::up_with(&context.programs, "feeds", 3, Incus::Os)?;
    site.workspace.set("TF_VAR_password", DATABASE_PASSWORD);
    site.workspace
        .set("TF_VAR_admin_password", miniflux::PASSWORD);
    let workspace = &site.workspace;
    workspace
        .deploy(&format!("{VARIABLES}{}", stack("feeds", 8080, "")))?
        .says_not(DATABASE_PASSWORD)?;
    let feeds = site.client("feeds")?;
    add_category(&feeds, "Gardening")?;
    let member = site
        .lab
        .observer()
        .workloads("feeds-db")?
        .remove(0)
        .location;

    site.edit("miniflux:2.2.9", "miniflux:2.2.10")?;
    workspace.apply_succeeds_with("1 changed")?;
    site.expect_tag("feeds", "2.2.10")?;
    expect_category(&feeds, "Gardening")?;

    // Add a second stack on the same member and bridge. Each stack must resolve `db` to its own database.
    site.edit("postgres:17", "postgres:17.6")?;
    let second = stack("news", 8081, &format!("member = \"{member}\""));
    workspace.write("news.tf", &second)?;
    workspace.apply_succeeds_with("3 added, 1 changed")?;
    site.expect_tag("feeds-db", "17.6")?;
    let news = site.client("news")?;
    add_category(&news, "Weather")?;
    expect_category(&news, "Weather")?;
    expect_category(&feeds, "Gardening")?;

    expect_private(&site, &member)?;
    let state = workspace.state()?.to_string();
    ensure!(!state.contains(DATABASE_PASSWORD), "{state}");
    workspace.expect_empty_plan().map(drop)
}

/// Checks that the database is reachable from its member, but not from the LAN.
fn expect_private(site: &Site, member: &str) -> Result<()> {
    let answers = |network: &Path, host: &str| {
        let address = SocketAddr::new(host.parse()?, 5432);
        let connect = || TcpStream::connect_timeout(&address, Duration::from_secs(2));
        process::in_network(network, || Ok(connect().is_ok()))
    };
    let database = site.workspace.attributes("homelab_app.feeds_db")?;
    let own = database["workloads"]["0"]["addresses"][0].as_str();
    let own = own.context("the database has no address")?;
    ensure!(
        answers(&site.lab.member(member)?.network(), own)?,
        "the database doesn't answer its member at {own}"
    );
    let lan = Path::new("/run/netns").join(site.lab.operator()?);
    let members = site.lab.members().iter().map(|member| member.address());
    for host in members.chain([own]) {
        ensure!(!answers(&lan, host)?, "the LAN reaches {host}:5432");
    }
    let forwards = crate::scenarios::service::site::forwards();
    let forwards = site
        .lab
        .observer()
        .get(&format!("{forwards}?recursion=1"))?;
    ensure!(
        !forwards.to_string().contains(&format!("\"{own}\"")),
        "a forward leads to the database: {forwards}"
    );
    Ok(())
}
