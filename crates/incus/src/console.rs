//! Polls the console of an instance and returns only the new output.
//! For a running container, Incus sends the output since any client's last read, and clears it. For a stopped container
//! or a virtual machine, it sends the whole log each time.

use bytes::Bytes;

use crate::client::Client;
use crate::envelope;
use crate::error::Error;
use crate::instance;
use crate::request::{Request, path};

/// How many bytes of recent output a reader keeps, to find where the new output starts if Incus resends the whole log.
const TAIL: usize = 4096;

/// A reader of one instance's console.
pub struct Reader {
    project: String,
    name: String,
    /// The last bytes that the reader has returned.
    tail: Vec<u8>,
}

impl Reader {
    pub fn new(project: &str, name: &str) -> Self {
        Self {
            project: project.to_owned(),
            name: name.to_owned(),
            tail: Vec::new(),
        }
    }

    /// Returns the output since the last call. This clears the console of a running container for all other readers.
    ///
    /// # Errors
    /// Fails if the instance is gone or unreachable, and also briefly while a container stops.
    pub async fn read(&mut self, client: &Client) -> Result<Vec<u8>, Error> {
        let log = client.send(self.request()).await?;
        if log.is_empty() || self.tail.is_empty() {
            return Ok(self.advance(&log));
        }
        // Incus sends the whole log for a stopped container, and only new output for a running one. Read the status
        // after the log, so that a container that stopped just before the log request counts as stopped.
        let instance = client.send(instance::get(&self.project, &self.name)).await;
        let is_whole = match instance {
            Ok(one) => one.status == "Stopped" || one.r#type == "virtual-machine",
            // Incus deletes only stopped instances, so a missing instance counts as stopped.
            Err(error) => error.is_not_found(),
        };
        let new = if is_whole {
            after(&log, &self.tail)
        } else {
            &log
        };
        Ok(self.advance(new))
    }

    fn advance(&mut self, new: &[u8]) -> Vec<u8> {
        self.tail.extend_from_slice(new);
        self.tail.drain(..self.tail.len().saturating_sub(TAIL));
        new.to_vec()
    }

    fn request(&self) -> Request<Bytes> {
        let doing = format!("reading the console log of instance {}", self.name);
        let path = path(&["instances", &self.name, "console"]);
        Request::get(path, doing, |reply| envelope::raw(reply).cloned()).project(&self.project)
    }
}

/// Returns the part of `log` after the last occurrence of `tail`. Without a match it returns all of `log`, because
/// repeating lines is better than losing them.
fn after<'a>(log: &'a [u8], tail: &[u8]) -> &'a [u8] {
    let position = log.windows(tail.len()).rposition(|window| window == tail);
    &log[position.map_or(0, |start| start + tail.len())..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_whole_log_continues_after_what_was_read() {
        for (log, tail, expected) in [
            ("one two three", "one two", " three"),
            ("earlier start, one two", "one two", ""),
            ("a b a b c", "a b", " c"),
            ("truncated", "one two, and much more", "truncated"),
        ] {
            assert_eq!(after(log.as_bytes(), tail.as_bytes()), expected.as_bytes());
        }
    }
}
