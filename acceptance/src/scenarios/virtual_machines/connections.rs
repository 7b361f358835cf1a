//! Keeps connections to a guest open during a change, and measures their longest silence.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};

use crate::lab::Lab;
use crate::process::in_network;

const TIMEOUT: Duration = Duration::from_secs(90);

/// How long the connections stay open after the change, so that they see the old forward go.
const AFTERMATH: Duration = Duration::from_secs(5);

/// Runs `change`, and returns the longest stall of a connection that echoes. Fails if that connection breaks, or one on
/// which only the guest sends, or one that is idle meanwhile.
pub(super) fn stall_during(
    lab: &Lab,
    address: &str,
    change: impl FnOnce() -> Result<()>,
) -> Result<Duration> {
    let (mut busy, mut idle) = (connect(lab, address, 7)?, connect(lab, address, 7)?);
    let mut ticks = connect(lab, address, 80)?;
    ticks.write_all(b"GET /cgi-bin/ticks HTTP/1.0\r\n\r\n")?;
    receive(&mut ticks)?;
    echo(&mut busy)?;
    echo(&mut idle)?;
    let is_over = AtomicBool::new(false);
    let stall = thread::scope(|scope| {
        let threads = [
            scope.spawn(|| longest(&is_over, || echo(&mut busy)).context("the busy connection")),
            scope.spawn(|| longest(&is_over, || receive(&mut ticks)).context("the guest's stream")),
        ];
        let changed = change();
        thread::sleep(AFTERMATH);
        is_over.store(true, Ordering::Relaxed);
        let [busy, ticks] =
            threads.map(|one| one.join().map_err(|_| anyhow!("a client has panicked"))?);
        changed.and(ticks).and(busy)
    })?;
    echo(&mut idle).context("the idle connection")?;
    Ok(stall)
}

pub(super) fn connect(lab: &Lab, address: &str, port: u16) -> Result<TcpStream> {
    let network = Path::new("/run/netns").join(lab.operator()?);
    let stream = in_network(&network, || Ok(TcpStream::connect((address, port))?))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

fn longest(is_over: &AtomicBool, mut exchange: impl FnMut() -> Result<()>) -> Result<Duration> {
    let mut longest = Duration::ZERO;
    while !is_over.load(Ordering::Relaxed) {
        let began = Instant::now();
        exchange()?;
        longest = longest.max(began.elapsed());
        thread::sleep(Duration::from_millis(20));
    }
    Ok(longest)
}

fn echo(stream: &mut TcpStream) -> Result<()> {
    stream.write_all(b".")?;
    receive(stream)
}

fn receive(stream: &mut TcpStream) -> Result<()> {
    ensure!(stream.read(&mut [0; 4096])? > 0, "the guest has closed it");
    Ok(())
}
