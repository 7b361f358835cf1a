//! The fixture of the moves: an app with a volume, and a client that records each confirmed insert.
//!
//! The app is PostgreSQL. Incus 6.0 runs no OCI images, so there the client appends lines to a file instead.

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::json;

use crate::lab::{Incus, Lab, Mirror, NETWORK, POOL, VERSION_1};
use crate::process;
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::exec_in;
use crate::scenarios::service::client::Client;

pub(crate) const DATA: &str = "/var/lib/postgresql/data";
const ADDRESS: &str = "10.99.0.221";
const TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Database {
    _mirror: Option<Mirror>,
    pub(crate) site: Site,
    pool: &'static str,
    is_postgresql: bool,
}

impl Database {
    /// Starts three members, with the app `db` on m1.
    pub(crate) fn up(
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
        };
        if is_postgresql {
            database.site.workspace.enter(&database.site.lab);
        }
        database.site.deploy(&database.hcl("m1"))?;
        database.site.wait_until_settled()?;
        if is_postgresql {
            database.query("create table rows (id int)")?;
        } else {
            database.exec(&format!("touch {DATA}/rows && chown 999:998 {DATA}/rows"))?;
        }
        Ok(database)
    }

    pub(crate) fn hcl(&self, member: &str) -> String {
        let program = if self.is_postgresql {
            format!(
                r#"image    = {{ reference = "docker.io/library/postgres:17" }}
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
  placement = {{ member = "{member}", allow_stop = true }}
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

    pub(crate) fn exec(&self, command: &str) -> Result<()> {
        exec_in(
            &self.site.observer,
            &self.site.observer.only_workload("db")?.name,
            command,
        )
    }

    /// Runs `change` under a stream of inserts. Then checks that the app runs on one member with every confirmed insert
    /// and the same owners. Returns that member, and the longest time without a confirmed insert.
    pub(crate) fn watch(&self, change: impl FnOnce() -> Result<()>) -> Result<(String, Duration)> {
        let (owners, first) = (
            self.owners()?,
            self.rows()?.last().map_or(0, |last| last + 1),
        );
        let is_over = AtomicBool::new(false);
        let write = || {
            let (mut confirmed, mut last, mut longest) =
                (BTreeSet::new(), Instant::now(), Duration::ZERO);
            for id in (first..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
                if self.insert(id).is_ok() {
                    confirmed.insert(id);
                    longest = longest.max(std::mem::replace(&mut last, Instant::now()).elapsed());
                }
                thread::sleep(Duration::from_millis(50));
            }
            (confirmed, longest.max(last.elapsed()))
        };
        let (changed, written) = thread::scope(|scope| {
            let writer = scope.spawn(write);
            let changed = change().and_then(|()| self.site.wait_until_settled());
            is_over.store(true, Ordering::Relaxed);
            (changed, writer.join())
        });
        changed.with_context(|| self.site.logs())?;
        let (confirmed, longest) = written.map_err(|_| anyhow!("the client panicked"))?;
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

    /// Returns the names of the custom volumes in the app's pool, each with its member.
    pub(crate) fn volumes(&self) -> Result<Vec<String>> {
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

    fn owners(&self) -> Result<String> {
        self.output(&format!("find {DATA} -exec stat -c %u:%g {{}} + | sort -u"))
    }

    fn output(&self, command: &str) -> Result<String> {
        self.exec(&format!("({command}) >/tmp/output"))?;
        self.site
            .observer
            .read_file(&self.site.observer.only_workload("db")?.name, "/tmp/output")
    }

    fn insert(&self, id: u32) -> Result<()> {
        if self.is_postgresql {
            self.query(&format!("insert into rows values ({id})"))
                .map(drop)
        } else {
            // The file exists only while the volume is attached.
            self.exec(&format!("test -f {DATA}/rows && echo {id} >>{DATA}/rows"))
        }
    }

    fn rows(&self) -> Result<BTreeSet<u32>> {
        let rows = if self.is_postgresql {
            self.query("select id from rows")?
        } else {
            self.output(&format!("cat {DATA}/rows"))?
                .lines()
                .map(str::to_owned)
                .collect()
        };
        rows.iter().map(|row| Ok(row.parse()?)).collect()
    }

    /// Sends one statement from the LAN, and returns the only column of each row.
    fn query(&self, statement: &str) -> Result<Vec<String>> {
        let client = Client::new(&self.site.lab, &format!("{ADDRESS}:5432"))?;
        let connect = || {
            Ok(TcpStream::connect_timeout(
                &client.address,
                Duration::from_millis(250),
            )?)
        };
        let mut stream = process::in_network(&client.network, connect)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        exchange(&mut stream, b"", b"\0\x03\0\0user\0postgres\0")?;
        exchange(&mut stream, b"Q", statement.as_bytes())
    }
}

/// Sends a message of PostgreSQL's protocol, and reads the answers until the server is ready again.
fn exchange(stream: &mut TcpStream, kind: &[u8], body: &[u8]) -> Result<Vec<String>> {
    stream.write_all(
        &[
            kind,
            &u32::try_from(body.len() + 5)?.to_be_bytes(),
            body,
            b"\0",
        ]
        .concat(),
    )?;
    let mut rows = Vec::new();
    loop {
        let mut head = [0; 5];
        stream.read_exact(&mut head)?;
        let [kind, length @ ..] = head;
        let mut body = vec![0; usize::try_from(u32::from_be_bytes(length))? - 4];
        stream.read_exact(&mut body)?;
        ensure!(kind != b'E', "{}", String::from_utf8_lossy(&body));
        match kind {
            // A row begins with the number of its columns, and the length of the first one.
            b'D' => rows.push(String::from_utf8_lossy(&body[6..]).into_owned()),
            b'Z' => return Ok(rows),
            _ => {}
        }
    }
}
