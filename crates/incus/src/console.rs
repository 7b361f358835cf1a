//! Reads the console of an instance again and again, and returns each part of its output once.
//!
//! Incus answers in two ways. For a running container it sends what is new since anybody's last read, and forgets it. For a
//! stopped container or a virtual machine it sends the whole log each time.

use bytes::Bytes;

use crate::client::Client;
use crate::envelope;
use crate::error::Error;
use crate::instance;
use crate::request::{Request, path};

/// How many bytes a reader keeps to find its position in a whole log.
const TAIL: usize = 4096;

/// A reader of one instance's console.
pub struct Reader {
    project: String,
    name: String,
    /// The end of what it has returned.
    tail: Vec<u8>,
}

impl Reader {
    /// A reader that has read nothing yet.
    pub fn new(project: &str, name: &str) -> Self {
        Self {
            project: project.to_owned(),
            name: name.to_owned(),
            tail: Vec::new(),
        }
    }

    /// The output since the last call. This empties the console of a running container for all other readers.
    ///
    /// # Errors
    /// If the instance is gone or does not answer. The console also fails for a moment while a container stops.
    pub async fn read(&mut self, client: &Client) -> Result<Vec<u8>, Error> {
        let log = client.send(self.request()).await?;
        if log.is_empty() || self.tail.is_empty() {
            return Ok(self.advance(&log));
        }
        // Asked after the read, because a container that has stopped just before it has sent its whole log.
        let instance = client.send(instance::get(&self.project, &self.name)).await;
        let is_whole = match instance {
            Ok(one) => one.status == "Stopped" || one.r#type == "virtual-machine",
            // Only a stopped instance can be deleted.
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

/// What follows the last occurrence of `tail`. Without one it is the whole log: a repeated line is better than a lost one.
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
