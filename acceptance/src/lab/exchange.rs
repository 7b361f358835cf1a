//! Tests a TCP connection between two network namespaces by sending one message each way.

use std::io::{Read, Write};
use std::net::{IpAddr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};

use super::peer::Peer;
use crate::process;

/// The read timeout, which is generous for a connection within one machine.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The client's message and the listener's reply.
const QUESTION: &str = "who is there?";
const ANSWER: &str = "the other end";

/// The result of one connection, as both ends saw it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exchange {
    /// The message that the listener received.
    pub received: String,
    /// The reply that the client received.
    pub answered: String,
    /// The client's address as the listener saw it.
    pub seen_from: IpAddr,
}

pub(super) fn listen(peer: &Peer, at: SocketAddr) -> Result<TcpListener> {
    process::in_network(&peer.network(), || Ok(TcpListener::bind(at)?))
        .with_context(|| format!("listening on {at} at the {}", peer.name()))
}

/// Connects to the listener and exchanges the messages. `longest` is the connect timeout.
pub(super) fn connect(
    from: &Peer,
    to: &Peer,
    listener: &TcpListener,
    at: SocketAddr,
    longest: Duration,
) -> Result<Exchange> {
    let (served, asked) = thread::scope(|scope| {
        let serving = scope.spawn(|| serve(listener));
        let asked = process::in_network(&from.network(), || ask(at, longest));
        if asked.is_err() {
            // The listener may still be blocked in `accept`. Connect locally to release it.
            let _ = process::in_network(&to.network(), || Ok(TcpStream::connect(at)?));
        }
        (serving.join(), asked)
    });
    let answered = asked?;
    let (received, seen_from) = served.map_err(|_| anyhow!("the listener panicked"))??;
    ensure!(
        received == QUESTION && answered == ANSWER,
        "the listener received {received:?} and the client received {answered:?}"
    );
    Ok(Exchange {
        received,
        answered,
        seen_from,
    })
}

fn serve(listener: &TcpListener) -> Result<(String, IpAddr)> {
    let (mut stream, client) = listener.accept().context("waiting for a client")?;
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    let mut received = String::new();
    stream.read_to_string(&mut received).context("listening")?;
    stream.write_all(ANSWER.as_bytes()).context("answering")?;
    Ok((received, client.ip()))
}

fn ask(at: SocketAddr, longest: Duration) -> Result<String> {
    let mut stream =
        TcpStream::connect_timeout(&at, longest).context("connecting to the listener")?;
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    stream.write_all(QUESTION.as_bytes()).context("asking")?;
    stream.shutdown(Shutdown::Write).context("asking")?;
    let mut answered = String::new();
    stream
        .read_to_string(&mut answered)
        .context("waiting for the answer")?;
    Ok(answered)
}
