//! The client of the database. It inserts rows, and records when the database confirmed each.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::{Context as _, Result, anyhow, ensure};

use super::{ADDRESS, DATA, Database};
use crate::process;
use crate::scenarios::service::client::Client;

const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the time since 1970. All members of a lab share this clock.
pub(crate) fn now() -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// The inserts that the database has confirmed.
pub(crate) struct Inserts {
    confirmed_at: BTreeMap<u32, Duration>,
    /// The longest time without a confirmed insert.
    pub(crate) longest_pause: Duration,
}

impl Inserts {
    pub(crate) fn all(&self) -> BTreeSet<u32> {
        self.before(Duration::MAX)
    }

    /// Returns the rows that were confirmed before a time of [`now`].
    pub(crate) fn before(&self, time: Duration) -> BTreeSet<u32> {
        let early = self.confirmed_at.iter().filter(|(_, at)| **at < time);
        early.map(|(id, _)| *id).collect()
    }
}

impl Database {
    /// Runs `change` under a stream of inserts.
    pub(crate) fn record(&self, change: impl FnOnce() -> Result<()>) -> Result<Inserts> {
        let is_over = AtomicBool::new(false);
        let write = || {
            let (mut confirmed_at, mut last, mut longest) =
                (BTreeMap::new(), Instant::now(), Duration::ZERO);
            while !is_over.load(Ordering::Relaxed) {
                let id = self.next_id.fetch_add(1, Ordering::Relaxed);
                if self.insert(id).is_ok() {
                    confirmed_at.insert(id, now());
                    longest = longest.max(std::mem::replace(&mut last, Instant::now()).elapsed());
                }
                thread::sleep(Duration::from_millis(50));
            }
            Inserts {
                confirmed_at,
                longest_pause: longest.max(last.elapsed()),
            }
        };
        let (changed, written) = thread::scope(|scope| {
            let writer = scope.spawn(write);
            let changed = change();
            is_over.store(true, Ordering::Relaxed);
            (changed, writer.join())
        });
        changed.with_context(|| self.site.logs())?;
        written.map_err(|_| anyhow!("the client panicked"))
    }

    /// Inserts ten rows, and returns all rows of the table.
    pub(crate) fn add_rows(&self) -> Result<BTreeSet<u32>> {
        (0..10).try_for_each(|_| self.insert(self.next_id.fetch_add(1, Ordering::Relaxed)))?;
        self.rows()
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

    pub(crate) fn rows(&self) -> Result<BTreeSet<u32>> {
        let rows = if self.is_postgresql {
            self.query("select id from rows")?
        } else {
            self.output("db", &format!("cat {DATA}/rows"))?
                .lines()
                .map(str::to_owned)
                .collect()
        };
        rows.iter().map(|row| Ok(row.parse()?)).collect()
    }

    /// Sends one statement from the LAN, and returns the only column of each row.
    pub(crate) fn query(&self, statement: &str) -> Result<Vec<String>> {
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
pub(crate) fn exchange(stream: &mut TcpStream, kind: &[u8], body: &[u8]) -> Result<Vec<String>> {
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
