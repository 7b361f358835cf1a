//! Relays the requests of one client connection, and injects the fault when a trap fires.

use std::io::{self, BufReader, Read, Write};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use super::stream::{Duplex, Stream};
use super::{Fault, Shared, Trap, TrapTiming};
use crate::http::{self, Body, Head};
use crate::process;

/// The interval at which a held request checks whether it may continue.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A client's connection and the matching connection to Incus.
pub(super) struct Connection {
    /// The name of the member that the client connects to. It is empty if the client uses a unix socket.
    pub(super) member: String,
    pub(super) client: Stream,
    pub(super) incus: Stream,
}

impl Connection {
    /// Relays requests until either side closes. Errors are expected, because the proxy breaks connections on purpose.
    pub(super) fn serve(&self, shared: &Shared) -> io::Result<()> {
        let result = self.exchange(shared);
        // Close both sides, whichever of them ended the connection.
        self.client.end();
        self.incus.end();
        result
    }

    fn exchange(&self, shared: &Shared) -> io::Result<()> {
        let mut requests = BufReader::new(Duplex(Arc::clone(&self.client)));
        let mut responses = BufReader::new(Duplex(Arc::clone(&self.incus)));
        let mut to_client = Duplex(Arc::clone(&self.client));
        let mut to_incus = Duplex(Arc::clone(&self.incus));
        while let Some(request) = Head::read(&mut requests)? {
            let trap = shared.note(&self.member, &request);
            self.interfere(shared, trap, TrapTiming::Before)?;
            to_incus.write_all(request.raw())?;
            http::relay(
                request.request_body(),
                &mut requests,
                &mut to_incus,
                &mut io::sink(),
            )?;
            let Some(response) = Head::read(&mut responses)? else {
                return Ok(());
            };
            let body = response.response_body(request.method());
            if trap.is_some_and(|trap| trap.moment == TrapTiming::After) {
                let mut held = response.raw().to_vec();
                http::relay(body, &mut responses, &mut held, &mut io::sink())?;
                self.interfere(shared, trap, TrapTiming::After)?;
                to_client.write_all(&held)?;
            } else {
                to_client.write_all(response.raw())?;
                http::relay(body, &mut responses, &mut to_client, &mut io::sink())?;
            }
            match body {
                Body::Upgraded => return self.tunnel(requests, responses),
                Body::UntilClose => return Ok(()),
                Body::Length(_) | Body::Chunked => {}
            }
        }
        Ok(())
    }

    fn interfere(&self, shared: &Shared, trap: Option<Trap>, moment: TrapTiming) -> io::Result<()> {
        let Some(trap) = trap.filter(|trap| trap.moment == moment) else {
            return Ok(());
        };
        match trap.deed {
            Fault::Delay(time) => {
                thread::sleep(time);
                Ok(())
            }
            Fault::Hold => {
                while shared.holds() {
                    thread::sleep(POLL_INTERVAL);
                }
                Ok(())
            }
            Fault::Drop => Err(aborted("dropped on purpose")),
            Fault::KillClient | Fault::KillHost => {
                let client = self.client.owner()?;
                let host = process::parent(client).filter(|_| trap.deed == Fault::KillHost);
                let root = host.unwrap_or(client);
                // Never kill the test process, which may itself be the client of this connection.
                if root != std::process::id() {
                    process::kill_and_wait(&process::with_descendants(&[root]))
                        .map_err(io::Error::other)?;
                }
                Err(aborted("killed on purpose"))
            }
        }
    }

    /// Copies both ways until either side closes.
    fn tunnel(
        &self,
        mut requests: BufReader<Duplex>,
        mut responses: BufReader<Duplex>,
    ) -> io::Result<()> {
        let incus = Arc::clone(&self.incus);
        let up = thread::spawn(move || {
            let _ = copy_promptly(&mut requests, &mut Duplex(Arc::clone(&incus)));
            incus.end();
        });
        let down = copy_promptly(&mut responses, &mut Duplex(Arc::clone(&self.client)));
        self.client.end();
        let _ = up.join();
        down
    }
}

fn aborted(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, why.to_owned())
}

fn copy_promptly(from: &mut impl Read, to: &mut impl Write) -> io::Result<()> {
    let mut piece = [0; 16 * 1024];
    loop {
        match from.read(&mut piece)? {
            0 => return Ok(()),
            length => to.write_all(&piece[..length])?,
        }
    }
}
