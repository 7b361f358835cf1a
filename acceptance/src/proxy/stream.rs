//! A common interface for unix and TLS connections. One thread can read while another writes.

use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::sync::Arc;

/// A connection that the reading and the writing thread share.
pub(super) type Stream = Arc<dyn Connected>;

pub(super) trait Connected: Send + Sync {
    /// Blocks until bytes arrive. Returns 0 at the end of the stream.
    fn receive(&self, into: &mut [u8]) -> io::Result<usize>;
    /// Writes all bytes.
    fn send(&self, bytes: &[u8]) -> io::Result<()>;
    /// Shuts the connection down in both directions.
    fn end(&self);
    /// Returns the pid of the process at the other end.
    fn owner(&self) -> io::Result<u32>;
}

impl Connected for UnixStream {
    fn receive(&self, into: &mut [u8]) -> io::Result<usize> {
        (&mut &*self).read(into)
    }

    fn send(&self, bytes: &[u8]) -> io::Result<()> {
        (&mut &*self).write_all(bytes)
    }

    fn end(&self) {
        let _ = self.shutdown(Shutdown::Both);
    }

    fn owner(&self) -> io::Result<u32> {
        let peer = rustix::net::sockopt::socket_peercred(self)?;
        Ok(u32::try_from(peer.pid.as_raw_nonzero().get()).unwrap_or(0))
    }
}

/// An adapter that implements `Read` and `Write` for a [`Stream`].
pub(super) struct Duplex(pub(super) Stream);

impl Read for Duplex {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.receive(into)
    }
}

impl Write for Duplex {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.send(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
