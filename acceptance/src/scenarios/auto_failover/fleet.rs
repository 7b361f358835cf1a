//! The units that fail over, and their HCL. At first each member has one.

use crate::scenarios::agent::site::quick_agent;
use crate::scenarios::moves::database::DATA;
use crate::scenarios::real::miniflux::PASSWORD;
use crate::tofu::repository;

pub(super) const HOST: &str = "feeds.home.arpa";
pub(super) const PROXY_ADDRESS: &str = "10.99.0.220";
pub(super) const MINIFLUX_ADDRESS: &str = "10.99.0.221";
pub(super) const DB_ADDRESS: &str = "10.99.0.222";

/// The first member of [`DB`]. It isn't the database leader.
pub(super) const HOME: &str = "m3";

/// The values of `standby` for [`DB`]. The third release accepts the manual one.
pub(super) const AUTO: &str = r#"{ every = "10s", failover = "auto" }"#;
pub(super) const MANUAL: &str = r#"{ every = "1m" }"#;

/// An app or a stack that fails over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Unit {
    /// The app that writes the data.
    pub(super) app: &'static str,
    /// The unit's part in the name of its holder record.
    pub(super) key: &'static str,
    /// The words that name the unit to `homelabctl`.
    pub(super) argument: &'static str,
}

/// A single PostgreSQL with an address.
pub(super) const DB: Unit = Unit {
    app: "db",
    key: "app-db",
    argument: "db",
};

/// Miniflux and its PostgreSQL, which only its own member reaches.
pub(super) const FEEDS: Unit = Unit {
    app: "feeds-db",
    key: "stack-feeds",
    argument: "--stack feeds",
};

pub(super) const PROXY: Unit = Unit {
    app: "proxy",
    key: "app-proxy",
    argument: "proxy",
};

pub(super) const ALL: &[Unit] = &[DB, FEEDS, PROXY];

const POSTGRESQL: &str = r#"image    = { reference = "postgres:17" }
  workload = { environment = { POSTGRES_HOST_AUTH_METHOD = "trust" } }
  health   = { check = { exec = { command = ["pg_isready", "-h", "127.0.0.1"] } }, min_healthy_time = "2s" }"#;

/// Returns the HCL of [`DB`] alone.
pub(super) fn db(standby: &str) -> String {
    format!(
        r#"
resource "homelab_app" "db" {{
  name      = "db"
  type      = "generic-exclusive"
  replicas  = 1
  placement = {{ member = "{HOME}", allow_stop = true }}
  volumes   = {{ data = {{ path = "{DATA}" }} }}
  service   = {{ address = "{DB_ADDRESS}", ports = ["5432"] }}
  standby   = {standby}
  {POSTGRESQL}
  {AFTER_AGENT}
}}
"#
    )
}

/// The attribute that lets the agents start first.
pub(super) const AFTER_AGENT: &str = "depends_on = [homelab_app.agent]";

/// Returns the HCL of the agents and [`DB`].
pub(super) fn small(standby: &str) -> String {
    quick_agent() + &db(standby)
}

/// Returns the HCL of the agents and [`ALL`] units.
pub(super) fn whole() -> String {
    format!(
        r#"{small}
resource "homelab_stack" "feeds" {{
  name       = "feeds"
  member     = "m1"
  allow_stop = true
  standby    = {{ every = "1m", failover = "auto" }}
  {AFTER_AGENT}
}}

resource "homelab_app" "feeds_db" {{
  name    = "feeds-db"
  stack   = homelab_stack.feeds.name
  aliases = ["db"]
  volumes = {{ data = {{ path = "{DATA}" }} }}
  {POSTGRESQL}
}}

resource "homelab_app" "feeds_miniflux" {{
  name       = "feeds-miniflux"
  stack      = homelab_stack.feeds.name
  image      = {{ reference = "ghcr.io/miniflux/miniflux:2.2.10" }}
  service    = {{ address = "{MINIFLUX_ADDRESS}", ports = ["8080"] }}
  secrets_wo = {{ ADMIN_PASSWORD = "{PASSWORD}" }}
  health     = {{ check = {{ http = {{ port = 8080, path = "/healthcheck" }} }}, min_healthy_time = "2s" }}
  depends_on = [homelab_app.feeds_db]

  workload = {{
    environment = {{ DATABASE_URL = "host=db user=postgres sslmode=disable", RUN_MIGRATIONS = "1", CREATE_ADMIN = "1", ADMIN_USERNAME = "admin" }}
  }}
}}

module "proxy" {{
  source  = "{module}"
  address = "{PROXY_ADDRESS}"
  member  = "m2"
  sites   = {{ "{HOST}" = ["{MINIFLUX_ADDRESS}:8080"] }}
  standby = {{ every = "5m", failover = "auto", max_loss = "24h" }}
  {AFTER_AGENT}
}}
"#,
        small = small(AUTO),
        module = repository().join("modules/proxy").display(),
    )
}
