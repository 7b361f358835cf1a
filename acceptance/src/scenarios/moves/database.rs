//! The fixture of the moves and failovers: an app with a volume, and a client that records each confirmed insert.
//!
//! The app is PostgreSQL. Incus 6.0 runs no OCI images, so there the client appends lines to a file instead.

pub(crate) mod client;

use std::sync::atomic::AtomicU32;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use serde_json::json;

use crate::lab::{Incus, Lab, Mirror, NETWORK, POOL, VERSION_1};
use crate::observer::Workload;
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::exec_in;

pub(crate) use client::{Inserts, now};

pub(crate) const DATA: &str = "/var/lib/postgresql/data";
const ADDRESS: &str = "10.99.0.221";

pub(crate) struct Database {
    _mirror: Option<Mirror>,
    pub(crate) site: Site,
    pub(crate) pool: &'static str,
    is_postgresql: bool,
    /// The id of the next row. No id is used twice, even if a failover has lost its row.
    next_id: AtomicU32,
}

impl Database {
    /// Starts three members, with the app `db` on m1.
    pub(crate) fn up(
        context: &Context,
        name: &str,
        incus: Incus,
        driver: &str,
    ) -> Result<Database> {
        let database = Database::empty(context, name, incus, driver)?;
        database.create(&database.hcl("m1"))?;
        Ok(database)
    }

    /// Starts three members, and applies nothing.
    pub(crate) fn empty(
        context: &Context,
        name: &str,
        incus: Incus,
        driver: &str,
    ) -> Result<Database> {
        let lab = Lab::up_with(name, 3, incus)?;
        let pool = if driver == "dir" { POOL } else { "data" };
        if pool != POOL {
            lab.add_pool(pool, driver, &json!({ "size": "8GiB" }))?;
        }
        let is_postgresql = incus != Incus::V6;
        let mut database = Database {
            _mirror: is_postgresql.then(|| lab.mirror()).transpose()?,
            site: Site::new(context, lab, &quick_agent())?,
            pool,
            is_postgresql,
            next_id: AtomicU32::new(0),
        };
        if is_postgresql {
            database.site.workspace.enter(&database.site.lab);
        }
        Ok(database)
    }

    /// Applies a configuration that has the app `db`, and creates the table.
    pub(crate) fn create(&self, text: &str) -> Result<()> {
        self.site.deploy(text)?;
        self.site.wait_until_settled()?;
        if self.is_postgresql {
            self.query("create table rows (id int)").map(drop)
        } else {
            self.exec(&format!("touch {DATA}/rows && chown 999:998 {DATA}/rows"))
        }
    }

    pub(crate) fn hcl(&self, member: &str) -> String {
        self.hcl_with(
            "17",
            &format!("placement = {{ member = {member:?}, allow_stop = true }}"),
        )
    }

    /// Returns the HCL of the agent and of `db`, with this tag of PostgreSQL's image and further attributes.
    pub(crate) fn hcl_with(&self, tag: &str, more: &str) -> String {
        let program = if self.is_postgresql {
            format!(
                r#"image    = {{ reference = "docker.io/library/postgres:{tag}" }}
  service  = {{ address = "{ADDRESS}", ports = ["5432"] }}
  health   = {{ check = {{ exec = {{ command = ["pg_isready", "-h", "127.0.0.1"] }} }}, min_healthy_time = "2s" }}"#
            )
        } else {
            format!(
                "image = {{ alias = {VERSION_1:?} }}\n  health = {{ check = {{ running = {{}} }}, min_healthy_time = \"2s\" }}"
            )
        };
        format!(
            r#"{}
resource "homelab_app" "db" {{
  name      = "db"
  type      = "generic-exclusive"
  replicas  = 1
  {more}
  volumes   = {{ data = {{ path = "{DATA}", pool = "{}" }} }}
  workload = {{
    environment = {{ POSTGRES_HOST_AUTH_METHOD = "trust" }}
    devices     = {{ eth0 = {{ type = "nic", network = "{NETWORK}" }} }}
  }}
  {program}
}}
"#,
            quick_agent(),
            self.pool
        )
    }

    /// Returns the only running workload of an app. An offline member may still have another one.
    pub(crate) fn running(&self, app: &str) -> Result<Workload> {
        let mut workloads = self.site.observer.workloads(app)?;
        workloads.retain(Workload::is_running);
        match &workloads[..] {
            [only] => Ok(only.clone()),
            others => bail!("{app} should have one running workload: {others:#?}"),
        }
    }

    pub(crate) fn exec(&self, command: &str) -> Result<()> {
        exec_in(&self.site.observer, &self.running("db")?.name, command)
    }

    /// Runs `change` under a stream of inserts. Then checks that the app runs on one member with every confirmed insert
    /// and the same owners. Returns that member, and the longest time without a confirmed insert.
    pub(crate) fn watch(&self, change: impl FnOnce() -> Result<()>) -> Result<(String, Duration)> {
        let owners = self.owners()?;
        let inserts = self.record(|| change().and_then(|()| self.site.wait_until_settled()))?;
        let (confirmed, longest) = (inserts.all(), inserts.longest_pause);
        let lost = Vec::from_iter(confirmed.difference(&self.rows()?).copied());
        ensure!(
            lost.is_empty() && confirmed.len() > 5,
            "of {} confirmed inserts, these are lost: {lost:?}",
            confirmed.len()
        );
        ensure!(
            self.owners()? == owners,
            "the owners {owners} have changed to {}",
            self.owners()?
        );
        let member = self.site.observer.only_workload("db")?.location;
        eprintln!(
            "db is on {member} with all {} confirmed inserts; the longest pause was {longest:.1?}",
            confirmed.len()
        );
        Ok((member, longest))
    }

    /// Like [`all_volumes`](Self::all_volumes), without the retired ones.
    pub(crate) fn volumes(&self) -> Result<Vec<String>> {
        let mut all = self.all_volumes()?;
        all.retain(|name| !name.starts_with("homelab.retired."));
        Ok(all)
    }

    /// Returns the names of the custom volumes in the app's pool, each with its member.
    pub(crate) fn all_volumes(&self) -> Result<Vec<String>> {
        let all = self.site.observer.list(&format!(
            "/1.0/storage-pools/{}/volumes/custom?recursion=1",
            self.pool
        ))?;
        let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
        Ok(all
            .iter()
            .map(|one| format!("{} on {}", text(&one["name"]), text(&one["location"])))
            .collect())
    }

    pub(crate) fn owners(&self) -> Result<String> {
        self.output(
            "db",
            &format!("find {DATA} -exec stat -c %u:%g {{}} + | sort -u"),
        )
    }

    /// Runs a shell command in an app, and returns what it prints.
    pub(crate) fn output(&self, app: &str, command: &str) -> Result<String> {
        let (observer, workload) = (&self.site.observer, self.running(app)?.name);
        exec_in(observer, &workload, &format!("({command}) >/tmp/output"))?;
        observer.read_file(&workload, "/tmp/output")
    }
}
