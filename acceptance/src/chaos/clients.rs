//! The clients on the LAN. Each reads all values of one volume and adds the next one, through one connection.

use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use judge::{Values, Workload};

use super::fleet::{Unit, VOLUMES, Volume};
use super::site::{Site, eventually};
use super::{SECOND, lock};
use crate::lab::containers::{self, Container};
use crate::process;
use crate::scenarios::exec_in;
use crate::scenarios::moves::database::client::exchange;
use crate::scenarios::moves::database::now;
use crate::scenarios::service::address::WEB;
use crate::scenarios::service::client::Client;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Lists the values of PostgreSQL in the format of [`parse_values`]. An empty database answers too.
pub(super) const LIST_ROWS: &str = "create table if not exists rows (id int); select ' ' || coalesce(string_agg(id || '; ', ''), '') from rows";

struct Answer {
    /// The values before the write.
    held: Values,
    is_confirmed: bool,
}

impl Site {
    /// Writes the next value. Returns whether the app has confirmed it, and fails if the app has the wrong data.
    pub(super) fn write(&self, volume: Volume) -> Result<bool> {
        let (address, port) = volume.unit.service();
        let client = Client::new(&self.lab, &format!("{address}:{port}"))?;
        let (value, asked_at) = (lock(&self.witness).next_value(volume), now());
        let answer = match volume.unit {
            Unit::Db => insert_row(&client, value),
            Unit::Wiki => append_note(&client, volume, value),
        };
        let Ok(Answer { held, is_confirmed }) = answer else {
            return Ok(false);
        };
        let mut witness = lock(&self.witness);
        let verdict = witness.check_read(volume, &held, asked_at);
        if is_confirmed {
            witness.confirm(volume, value);
        }
        let time = jiff::Timestamp::now().strftime("%T");
        let line = format!(
            "{time} held={} value={value} confirmed={is_confirmed}\n",
            held.len()
        );
        self.journal
            .append_to(&format!("client-{}.log", volume.name), line.as_bytes())?;
        verdict?;
        Ok(is_confirmed)
    }

    /// Checks that at most one workload of each exclusive app answers a member that has its cable.
    pub(super) fn check_workloads(&self) -> Result<()> {
        let running = containers::running(&self.lab);
        for unit in Unit::ALL {
            let time = now();
            let is_reachable = |container: &&Container| {
                container.is_of(unit.app())
                    && !self.is_unplugged(container.member)
                    && container
                        .connect(&self.lab, unit.service().1)
                        .is_ok_and(|stream| container.has_accepted(&stream))
            };
            let mut reachable = Vec::from_iter(running.iter().filter(is_reachable));
            // Only those that answer twice have answered at the same time.
            if reachable.len() > 1 {
                reachable.retain(is_reachable);
            }
            let (mut witness, mut workloads) = (lock(&self.witness), Vec::new());
            for Container { name, member, .. } in reachable {
                witness.seen_at[unit as usize][*member] = time;
                workloads.push(Workload {
                    name: name.clone(),
                    member: self.member(*member).name().to_owned(),
                });
            }
            witness.judge.check_reachable(unit.app(), &workloads)?;
        }
        Ok(())
    }

    /// Checks that all apps answer, after `status` has said that they run as declared.
    pub(super) fn check_answers(&self) -> Result<()> {
        let (web, mut silent) = (Client::new(&self.lab, &format!("{WEB}:80"))?, Vec::new());
        if eventually("web answers", || web.get("/version")).is_err() {
            silent.push("web".to_owned());
        }
        eventually("the private network works", || self.check_names())?;
        for volume in VOLUMES {
            let write = || {
                let written = self.write(volume);
                ensure!(!matches!(written, Ok(false)), "no confirmation");
                Ok(written)
            };
            match eventually("the app answers", write) {
                Ok(verdict) => verdict.map(drop)?,
                Err(_) => silent.push(volume.unit.app().to_owned()),
            }
        }
        Ok(lock(&self.witness).judge.check_end(&[], &silent)?)
    }

    /// Checks that each workload on the private network reaches the apps there by name.
    fn check_names(&self) -> Result<()> {
        let connect = "for to in 'db 5432' 'notes 80' 'web 80'; do busybox nc -w 3 $to -e /bin/busybox true || exit; done";
        let observer = self.observer();
        for app in ["db", "notes", "web"] {
            for workload in observer
                .workloads(app)?
                .iter()
                .filter(|one| one.is_running())
            {
                exec_in(&observer, &workload.name, connect)?;
            }
        }
        Ok(())
    }
}

fn insert_row(client: &Client, value: u64) -> Result<Answer> {
    let mut stream = process::in_network(&client.network, || {
        Ok(TcpStream::connect_timeout(&client.address, SECOND)?)
    })?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    exchange(&mut stream, b"", b"\0\x03\0\0user\0postgres\0")?;
    let held = parse_values(&exchange(&mut stream, b"Q", LIST_ROWS.as_bytes())?.concat());
    let insert = format!("insert into rows values ({value})");
    Ok(Answer {
        held,
        is_confirmed: exchange(&mut stream, b"Q", insert.as_bytes()).is_ok(),
    })
}

fn append_note(client: &Client, volume: Volume, value: u64) -> Result<Answer> {
    let text = client.get_within(&format!("/cgi-bin/notes?{}-{value}", volume.key), TIMEOUT)?;
    let (held, rest) = text.split_once("listed").context("the list is cut short")?;
    Ok(Answer {
        held: parse_values(held),
        is_confirmed: rest.contains("stored"),
    })
}

/// Returns the numbers that end with a semicolon.
pub(super) fn parse_values(text: &str) -> Values {
    text.split_whitespace()
        .filter_map(|word| word.strip_suffix(';')?.parse().ok())
        .collect()
}
