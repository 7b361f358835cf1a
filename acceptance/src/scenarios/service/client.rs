//! An HTTP client on a lab's LAN, for single requests, a steady load, and downloads.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};

use crate::lab::Lab;
use crate::{http, process};

/// The timeout for connecting and for reading, which allows for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The number of load threads. Each opens a connection every [`PACE`], which gives 300 per second in total.
const THREADS: usize = 6;
const PACE: Duration = Duration::from_millis(20);

/// The fewest connections that a load test must open to be valid. The shortest test opens 600 connections in two
/// seconds, and a busy machine may manage only a third of them.
const MIN_ATTEMPTS: usize = 200;

/// The maximum duration of a load.
const LONGEST: Duration = Duration::from_secs(1800);

/// A client for one address.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    pub(crate) network: PathBuf,
    pub(crate) address: SocketAddr,
}

/// The result of one connection in a load: the version that answered, or the error.
pub(crate) type Attempt = Result<String>;

impl Client {
    pub(crate) fn new(lab: &Lab, endpoint: &str) -> Result<Client> {
        Ok(Client {
            network: Path::new("/run/netns").join(lab.operator()?),
            address: endpoint
                .parse()
                .with_context(|| format!("reading {endpoint:?}"))?,
        })
    }

    pub(crate) fn get(&self, path: &str) -> Result<String> {
        let answer = process::in_network(&self.network, || self.get_here(path));
        answer.with_context(|| format!("GET http://{}{path}", self.address))
    }

    /// Like [`Client::get`], but gives up after `limit`.
    pub(crate) fn get_within(&self, path: &str, limit: Duration) -> Result<String> {
        process::in_network(&self.network, || ask(self.connect_here(limit)?, path))
    }

    /// Whether the app answers. Unlike [`Client::get`], this gives up on an unreachable address after 500 ms.
    pub(crate) fn answers_at_once(&self) -> bool {
        let connect = || {
            Ok(TcpStream::connect_timeout(
                &self.address,
                Duration::from_millis(500),
            )?)
        };
        process::in_network(&self.network, connect).is_ok() && self.get("/version").is_ok()
    }

    /// Checks that the app serves the version of this image alias.
    pub(crate) fn expect(&self, image: &str) -> Result<()> {
        let version = self.get("/version")?;
        ensure!(
            image == format!("app/{version}"),
            "{} answers {version}, not {image}",
            self.address
        );
        Ok(())
    }

    fn connect_here(&self, limit: Duration) -> Result<TcpStream> {
        let stream = TcpStream::connect_timeout(&self.address, limit)?;
        stream.set_read_timeout(Some(limit))?;
        Ok(stream)
    }

    fn get_here(&self, path: &str) -> Result<String> {
        ask(self.connect_here(TIMEOUT)?, path)
    }

    /// Starts a download and waits for its first byte.
    pub(crate) fn download(&self, path: &str) -> Result<TcpStream> {
        let mut stream = process::in_network(&self.network, || self.connect_here(TIMEOUT))?;
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())?;
        stream.read_exact(&mut [0])?;
        Ok(stream)
    }

    /// Opens about 300 connections per second while `happens` runs.
    pub(crate) fn load_during(&self, happens: impl FnOnce() -> Result<()>) -> Result<Vec<Attempt>> {
        let (is_over, since) = (AtomicBool::new(false), Instant::now());
        let load = || {
            let mut attempts = Vec::new();
            while !is_over.load(Ordering::Relaxed) && since.elapsed() < LONGEST {
                let began = Instant::now();
                let attempt = self.get_here("/version");
                attempts.push(attempt.with_context(|| format!("after {:.2?}", began - since)));
                thread::sleep(PACE.saturating_sub(began.elapsed()));
            }
            Ok(attempts)
        };
        thread::scope(|scope| {
            let threads =
                [(); THREADS].map(|()| scope.spawn(|| process::in_network(&self.network, load)));
            let happened = happens();
            is_over.store(true, Ordering::Relaxed);
            let mut attempts = Vec::new();
            for thread in threads {
                attempts.extend(thread.join().map_err(|_| anyhow!("a client panicked"))??);
            }
            happened.map(|()| attempts)
        })
    }
}

fn ask(stream: TcpStream, path: &str) -> Result<String> {
    let (head, body) = http::ask(stream, ("GET", path), &[], &[])?;
    ensure!(head.status() == 200, "status {}", head.status());
    Ok(String::from_utf8_lossy(&body).trim().to_owned())
}

/// Checks that the load opened at least [`MIN_ATTEMPTS`] connections, and lost no more than [`allowed_losses`].
pub(crate) fn expect_no_loss(what: &str, attempts: &[Attempt]) -> Result<()> {
    let summary = losses(what, attempts);
    eprintln!("{summary}");
    ensure!(
        attempts.len() >= MIN_ATTEMPTS,
        "{summary}; the check needs at least {MIN_ATTEMPTS} connections"
    );
    let lost = attempts.iter().filter(|one| one.is_err()).count();
    let allowed = allowed_losses(attempts.len());
    ensure!(lost <= allowed, "{summary}; at most {allowed} may fail");
    Ok(())
}

/// Returns how many connections a load test may lose without failing.
///
/// When a network forward changes its target, the kernel sometimes refuses a connection (measured: 4 in 163 changes). A
/// short test has about two such changes, and a longer test about ten, so about one run in 500 fails by chance. From
/// 20,000 connections on, the limit is the published aim of 1 in 10,000.
fn allowed_losses(attempts: usize) -> usize {
    match attempts {
        0..1_000 => 1,
        1_000..20_000 => 2,
        _ => attempts / 10_000,
    }
}

/// Describes how many connections failed, with the first errors.
pub(crate) fn losses(what: &str, attempts: &[Attempt]) -> String {
    let lost = || attempts.iter().filter_map(|one| one.as_ref().err());
    let first: String = lost()
        .take(THREADS)
        .map(|error| format!("; {error:#}"))
        .collect();
    format!(
        "{what}: {} of {} connections failed{first}",
        lost().count(),
        attempts.len()
    )
}
