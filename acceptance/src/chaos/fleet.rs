//! The fleet of a chaos run: agents, a web app, PostgreSQL with an automatic failover and backups, and a stack with a standby.
//!
//! The stack is isolated, PostgreSQL has a card on the LAN, and both share a private network with the web app.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::lab::{NETWORK, VERSION_1};
use crate::scenarios::agent::site::agent;
use crate::scenarios::moves::database::DATA;
use crate::scenarios::protection::site::{PASSWORD, backup};
use crate::scenarios::service::address::{DB, WEB};

/// The btrfs pool with the volumes.
pub(super) const POOL: &str = "data";

/// The longest span of writes that an automatic failover of PostgreSQL may lose.
pub(super) const MAX_LOSS: Duration = Duration::from_secs(90);

const NOTES: &str = "10.99.0.222";

/// The program of the app `notes`. For the query `FOLDER-VALUE` it prints the folder's values, and then stores the new one.
/// A full pool can cut a line short, so only a line with a semicolon counts.
const NOTES_PROGRAM: &str = r#"#!/bin/sh
set -e
IFS=-
set -- $QUERY_STRING
printf 'Content-Type: text/plain\n\n'
[ ! -e /$1/$1.values ] || cat /$1/$1.values
printf '\nlisted\n'
printf '\n%s;' $2 >>/$1/$1.values
busybox sync /$1/$1.values
echo stored
"#;

/// An app or a stack with data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Unit {
    Db,
    Wiki,
}

impl Unit {
    pub(super) const ALL: [Unit; 2] = [Unit::Db, Unit::Wiki];

    /// Returns the words that name the unit to `homelabctl`.
    pub(super) fn argument(self) -> &'static str {
        match self {
            Unit::Db => "db",
            Unit::Wiki => "--stack wiki",
        }
    }

    /// Returns the exclusive app that writes the data.
    pub(super) fn app(self) -> &'static str {
        match self {
            Unit::Db => "db",
            Unit::Wiki => "notes",
        }
    }

    pub(super) fn service(self) -> (&'static str, u16) {
        match self {
            Unit::Db => (DB, 5432),
            Unit::Wiki => (NOTES, 80),
        }
    }

    pub(super) fn volumes(self) -> impl Iterator<Item = Volume> {
        VOLUMES
            .into_iter()
            .filter(move |volume| volume.unit == self)
    }
}

/// A declared volume. Each has its own series of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Volume {
    pub(super) unit: Unit,
    /// The name of the live volume in Incus.
    pub(super) name: &'static str,
    /// The key in the app's `volumes`.
    pub(super) key: &'static str,
}

pub(super) const VOLUMES: [Volume; 3] = [
    Volume {
        unit: Unit::Db,
        name: "db-data",
        key: "data",
    },
    Volume {
        unit: Unit::Wiki,
        name: "notes-data",
        key: "data",
    },
    Volume {
        unit: Unit::Wiki,
        name: "stack.wiki.files",
        key: "files",
    },
];

/// What applies change. The arrays have an item for each [`Unit`].
#[derive(Debug)]
pub(super) struct Configuration {
    pub(super) web_revision: u32,
    pub(super) revisions: [u32; 2],
    pub(super) members: [String; 2],
}

impl Configuration {
    pub(super) fn first() -> Configuration {
        Configuration {
            web_revision: 0,
            revisions: [0; 2],
            members: ["m3", "m1"].map(str::to_owned),
        }
    }

    pub(super) fn hcl(&self, registry: &str) -> String {
        let Configuration {
            web_revision,
            revisions: [db_revision, wiki_revision],
            members: [db_member, wiki_member],
        } = self;
        let times = r#"min_healthy_time = "2s", healthy_deadline = "3m""#;
        let health =
            format!(r#"{{ check = {{ http = {{ port = 80, path = "/version" }} }}, {times} }}"#);
        let nic = format!(r#"devices = {{ eth0 = {{ type = "nic", network = "{NETWORK}" }} }}"#);
        let private = "private_networks = [homelab_private_network.home.name]";
        let db_address = match super::setting("CHAOS_DB").as_deref() {
            Some("service") => format!(r#"service = {{ address = "{DB}", ports = ["5432"] }}"#),
            _ => format!(r#"lan = {{ address = "{DB}/24", gateway = "10.99.0.2" }}"#),
        };
        let agent = agent(&format!(
            "  health = {{ {times} }}\n  image_check_interval = \"20s\"\n"
        ));
        let max_loss = MAX_LOSS.as_secs();
        // No backup expires, so the product has no reason to delete a value.
        let backup = backup("5m", PASSWORD, 1).replace("last = 2", "daily = 7");
        format!(
            r#"{agent}
resource "homelab_private_network" "home" {{
  name = "home"
}}

resource "homelab_app" "web" {{
  name     = "web"
  type     = "generic-stateless"
  replicas = 2
  image    = {{ server = "{registry}", protocol = "oci", alias = "app:stable", track = "auto" }}
  workload = {{ {nic}, environment = {{ REVISION = "{web_revision}" }} }}
  service  = {{ address = "{WEB}", ports = ["80"] }}
  health   = {health}
  {private}
}}

resource "homelab_app" "db" {{
  name      = "db"
  type      = "generic-exclusive"
  replicas  = 1
  image     = {{ reference = "docker.io/library/postgres:17" }}
  placement = {{ member = "{db_member}", allow_stop = true }}
  volumes   = {{ data = {{ path = "{DATA}", pool = "{POOL}" }} }}
  workload  = {{ environment = {{ POSTGRES_HOST_AUTH_METHOD = "trust", REVISION = "{db_revision}" }} }}
  health    = {{ check = {{ exec = {{ command = ["pg_isready", "-h", "127.0.0.1"] }} }}, {times} }}
  standby   = {{ every = "10s", failover = "auto", max_loss = "{max_loss}s" }}
  snapshot_before_upgrade = true
  {db_address}
  {private}
  {backup}
}}

resource "homelab_stack" "wiki" {{
  name       = "wiki"
  member     = "{wiki_member}"
  allow_stop = true
  isolated   = true
  volumes    = {{ files = {{ pool = "{POOL}" }} }}
  standby    = {{ every = "2m" }}
  snapshot_before_upgrade = true
}}

resource "homelab_app" "notes" {{
  name     = "notes"
  type     = "generic-exclusive"
  replicas = 1
  stack    = homelab_stack.wiki.name
  image    = {{ server = "{registry}", protocol = "oci", alias = "app:stable", track = "auto" }}
  volumes  = {{ data = {{ path = "/data", pool = "{POOL}" }}, files = {{ from_stack = "files", path = "/files" }} }}
  files    = {{ "/www/cgi-bin/notes" = {{ content = {NOTES_PROGRAM:?}, mode = "0755" }} }}
  workload = {{ {nic}, environment = {{ REVISION = "{wiki_revision}" }} }}
  service  = {{ address = "{NOTES}", ports = ["80"] }}
  health   = {health}
  {private}
}}

resource "homelab_app" "viewer" {{
  name     = "viewer"
  type     = "generic-stateless"
  replicas = 1
  stack    = homelab_stack.wiki.name
  image    = {{ alias = "{VERSION_1}" }}
  volumes  = {{ files = {{ from_stack = "files", path = "/files", read_only = true }} }}
  health   = {{ check = {{ running = {{}} }}, {times} }}
}}
"#
        )
    }
}
