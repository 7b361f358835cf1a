//! The clients: those that write to a PostgreSQL from the LAN and from each member, and a browser for the proxy.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpStream;
use std::sync::atomic::Ordering;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::fleet::{DB, DB_ADDRESS, HOST, MINIFLUX_ADDRESS, PROXY, PROXY_ADDRESS, Unit};
use super::site::Site;
use super::writes::{Server, Write};
use crate::lab::containers;
use crate::process::{self, in_network, tool};
use crate::scenarios::moves::database::client::exchange;
use crate::scenarios::moves::database::now;
use crate::scenarios::real::miniflux;
use crate::scenarios::service::client::Client;

/// The name of the client on the LAN. The other clients have the names of their members.
pub(super) const LAN: &str = "LAN";

const PACE: Duration = Duration::from_millis(250);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const READ_TIMEOUT: Duration = Duration::from_secs(3);

const IDENTIFY: &str = "create table if not exists rows (id int); \
    select (extract(epoch from pg_postmaster_start_time()) * 1000)::bigint || ' ' || pg_read_file('/proc/sys/kernel/hostname')";

const CATEGORY: &str = "Gardening";

impl Site {
    /// Writes rows until the run is over. The connection lasts until it fails, so a cut must also end open connections.
    pub(super) fn keep_writing(&self, unit: Unit, client: &str) {
        let source = format!("client of {} on {client}", unit.app);
        while !self.is_over() {
            if let Ok((stream, server)) = self.connect(unit, client) {
                self.journal
                    .save(&source, &format!("writes to {}", server.host));
                if let Err(error) = self.write_rows(unit, client, stream, &server) {
                    self.journal
                        .save(&source, &format!("has lost {}: {error:#}", server.host));
                }
            }
            // A client on a member searches all processes for its database.
            sleep(if client == LAN { PACE } else { 4 * PACE });
        }
    }

    fn write_rows(
        &self,
        unit: Unit,
        client: &str,
        mut stream: TcpStream,
        server: &Server,
    ) -> Result<()> {
        while !self.is_over() {
            let (id, sent_at) = (self.next_id.fetch_add(1, Ordering::Relaxed), now());
            exchange(
                &mut stream,
                b"Q",
                format!("insert into rows values ({id})").as_bytes(),
            )?;
            let write = Write {
                id,
                client: client.to_owned(),
                server: server.clone(),
                sent_at,
                confirmed_at: now(),
            };
            self.with_writes(unit, |writes| writes.all.push(write));
            sleep(PACE);
        }
        Ok(())
    }

    /// Returns the ids in the database, as the client on `member` sees them.
    pub(super) fn rows(&self, unit: Unit, member: &str) -> Result<BTreeSet<u32>> {
        let (mut stream, _) = self.connect(unit, member)?;
        let rows = exchange(&mut stream, b"Q", b"select id from rows")?;
        rows.iter().map(|row| Ok(row.parse()?)).collect()
    }

    fn connect(&self, unit: Unit, client: &str) -> Result<(TcpStream, Server)> {
        let mut stream = self.open(unit, client)?;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        exchange(&mut stream, b"", b"\0\x03\0\0user\0postgres\0")?;
        let answer = exchange(&mut stream, b"Q", IDENTIFY.as_bytes())?.concat();
        let (millis, host) = answer
            .trim()
            .split_once(' ')
            .context("the server has no name")?;
        let server = Server {
            started_at: Duration::from_millis(millis.parse()?),
            host: host.to_owned(),
        };
        Ok((stream, server))
    }

    /// A client on a member prefers a workload there, even an abandoned one. Otherwise it uses the service's address.
    fn open(&self, unit: Unit, client: &str) -> Result<TcpStream> {
        let mut service = Client::new(&self.lab, &format!("{DB_ADDRESS}:5432"))?;
        if client != LAN {
            let own = containers::running(&self.lab)
                .into_iter()
                .find(|container| {
                    container.is_of(unit.app)
                        && self.lab.members()[container.member].name() == client
                });
            if let Some(own) = own {
                return own.connect(&self.lab, 5432);
            }
            service.network = self.lab.member(client)?.network();
        }
        ensure!(unit == DB, "{} has no address", unit.app);
        in_network(&service.network, || {
            Ok(TcpStream::connect_timeout(
                &service.address,
                CONNECT_TIMEOUT,
            )?)
        })
    }

    /// Trusts the proxy's authority, notes its certificates, and stores a category in Miniflux.
    pub(super) fn visit_first(&self) -> Result<()> {
        let certificates = self.eventually("the proxy answers", || {
            let proxy = self.workload(PROXY)?.name;
            let root = self
                .observer()
                .read_file(&proxy, "/data/caddy/pki/authorities/local/root.crt")?;
            fs::write(self.workspace.folder().join("root.crt"), root)?;
            self.browse()
        })?;
        ensure!(
            certificates.contains("BEGIN CERTIFICATE"),
            "curl shows no certificate: {certificates}"
        );
        self.certificates.get_or_init(|| certificates);
        miniflux::add_category(&self.miniflux()?, CATEGORY)
    }

    /// Asks Miniflux through the proxy whether it reaches its database. Returns the proxy's certificates.
    pub(super) fn browse(&self) -> Result<String> {
        let mut curl = tool(
            "curl",
            &[
                "-fsS",
                "--connect-timeout",
                "1",
                "-m",
                "3",
                "--noproxy",
                "*",
            ],
        );
        curl.args([
            "--resolve",
            &format!("{HOST}:443:{PROXY_ADDRESS}"),
            "--cacert",
        ])
        .arg(self.workspace.folder().join("root.crt"))
        .args([
            "-o",
            "/dev/null",
            "-w",
            "%{certs}",
            &format!("https://{HOST}/healthcheck"),
        ]);
        in_network(&self.miniflux()?.network, || process::run(&mut curl))
    }

    /// Checks that the proxy and Miniflux still have what they had at the first visit.
    pub(super) fn visit_again(&self) -> Result<()> {
        let certificates = self.eventually("HTTPS answers", || self.browse())?;
        ensure!(
            Some(&certificates) == self.certificates.get(),
            "the proxy has another certificate: {certificates}"
        );
        self.eventually("Miniflux has its category", || {
            miniflux::expect_category(&self.miniflux()?, CATEGORY)
        })
    }

    fn miniflux(&self) -> Result<Client> {
        Client::new(&self.lab, &format!("{MINIFLUX_ADDRESS}:8080"))
    }
}
