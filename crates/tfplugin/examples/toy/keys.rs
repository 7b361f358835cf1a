//! The `toy_key` ephemeral resource: a random key. Opening writes a key file, renewing appends to the file, and closing
//! deletes it. Plan and apply each open their own key, so the value differs between them.

use std::io::{self, Read, Write};
use std::path::PathBuf;

use async_trait::async_trait;
use jiff::{SignedDuration, Timestamp};
use tfplugin::{
    Attribute, Call, Diagnostic, Diagnostics, EphemeralResource, Opened, Renewed, Schema, Value,
    parse_duration, validate_duration,
};

use crate::provider::Folder;

pub(crate) struct Keys {
    folder: Folder,
}

impl Keys {
    pub(crate) fn new(folder: Folder) -> Keys {
        Keys { folder }
    }

    /// Returns the key file's path and the key's lifetime, both parsed from the private data.
    fn key_file(&self, private: &[u8]) -> Result<(PathBuf, String), Diagnostic> {
        let private = String::from_utf8_lossy(private);
        let (name, lasts) = private.split_once(' ').unwrap_or((&private, ""));
        Ok((self.folder.path()?.join(name), lasts.to_owned()))
    }

    fn make(&self, config: &Value) -> Result<(Value, Vec<u8>), Diagnostic> {
        let (name, value) = (random()?, random()?);
        let lasts = config.attr("lasts").as_str().unwrap_or_default();
        let private = format!(".key-{name} {lasts}").into_bytes();
        let (hook, _) = self.key_file(&private)?;
        // Only this file stores the key. OpenTofu never persists an ephemeral result.
        std::fs::write(hook, format!("{value}\n")).map_err(|error| failed("written", &error))?;
        let mut result = config.clone();
        result.set_attr("value", value);
        Ok((result, private))
    }
}

/// Returns the time to renew, which is halfway through the key's lifetime.
fn renew_at(lasts: &str) -> Option<Timestamp> {
    let half = parse_duration(lasts).ok()? / 2;
    let moment = Timestamp::now().checked_add(SignedDuration::try_from(half).ok()?);
    moment.ok()
}

fn random() -> Result<String, Diagnostic> {
    let mut bytes = [0; 16];
    let read = std::fs::File::open("/dev/urandom").and_then(|mut file| file.read_exact(&mut bytes));
    read.map_err(|error| failed("generated", &error))?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

fn failed(what: &str, error: &io::Error) -> Diagnostic {
    Diagnostic::error(format!("The key could not be {what}")).detail(error.to_string())
}

#[async_trait]
impl EphemeralResource for Keys {
    fn schema(&self) -> Schema {
        Schema::new(0, "A key that fits any box.").attributes([
            Attribute::string("lasts")
                .optional()
                .validate(validate_duration)
                .describe(
                    "How long the key lasts before it must be renewed. Unlimited by default.",
                ),
            Attribute::string("value")
                .computed()
                .sensitive()
                .describe("The key."),
        ])
    }

    async fn open(&self, config: Value, call: &Call) -> Opened {
        if let Err(diagnostic) = self.folder.simulate_latency(call).await {
            return Opened::failed(diagnostic);
        }
        match self.make(&config) {
            Ok((result, private)) => Opened {
                private,
                renew_at: config.attr("lasts").as_str().and_then(renew_at),
                ..Opened::new(result)
            },
            Err(diagnostic) => Opened::failed(diagnostic),
        }
    }

    async fn renew(&self, private: Vec<u8>, call: &Call) -> Renewed {
        let reached = self.folder.simulate_latency(call).await;
        let renewed = reached
            .and_then(|()| self.key_file(&private))
            .and_then(|(hook, lasts)| {
                let file = std::fs::OpenOptions::new().append(true).open(hook);
                let written = file.and_then(|mut file| file.write_all(b"renewed\n"));
                written.map_err(|error| failed("renewed", &error))?;
                Ok(renew_at(&lasts))
            });
        let (renew_at, diagnostics) = match renewed {
            Ok(moment) => (moment, Diagnostics::new()),
            Err(diagnostic) => (None, diagnostic.into()),
        };
        Renewed {
            private,
            renew_at,
            diagnostics,
        }
    }

    async fn close(&self, private: Vec<u8>, call: &Call) -> Diagnostics {
        let reached = self.folder.simulate_latency(call).await;
        let closed = reached
            .and_then(|()| self.key_file(&private))
            .and_then(|(hook, _)| match std::fs::remove_file(hook) {
                // Treats a missing file as success, so closing twice works.
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    Err(failed("deleted", &error))
                }
                _ => Ok(()),
            });
        closed.err().map(Diagnostics::from).unwrap_or_default()
    }
}
