//! Starts and stops a provider process as OpenTofu does.

use std::ffi::OsString;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use rustls::pki_types::CertificateDer;

use super::client::{Client, ClientError};
use super::identity::{HostIdentity, anonymous_client_config};

/// An error while starting, connecting to or stopping a provider.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// Spawning the process failed.
    #[error("starting the provider {}", .0.display())]
    Start(PathBuf, #[source] std::io::Error),
    /// The process exited or timed out before the handshake. Holds its standard error.
    #[error("waiting for the provider's handshake; its standard error was: {0}")]
    NoHandshake(String),
    /// The handshake line is invalid.
    #[error("reading the provider's handshake {0:?}")]
    Handshake(String),
    /// Generating the client certificate failed.
    #[error("generating the client certificate")]
    Identity(#[from] rcgen::Error),
    /// TLS could not be set up.
    #[error("setting up TLS")]
    Tls(#[from] rustls::Error),
    /// Connecting to the provider or calling it failed.
    #[error("connecting to the provider")]
    Connect(#[from] ClientError),
    /// The process didn't exit in time.
    #[error("waiting for the provider to end")]
    StillRunning,
}

/// A builder for starting a provider process.
pub struct Launch {
    program: PathBuf,
    environment: Vec<(OsString, OsString)>,
    cookie: bool,
    encrypted: bool,
}

/// The timeout for the provider's handshake, and for its exit.
const TIMEOUT: Duration = Duration::from_secs(20);

impl Launch {
    /// Creates a launch with OpenTofu's defaults: the magic cookie and mutual TLS.
    pub fn new(program: impl Into<PathBuf>) -> Launch {
        Launch {
            program: program.into(),
            environment: Vec::new(),
            cookie: true,
            encrypted: true,
        }
    }

    /// Sets an environment variable.
    pub fn with(mut self, name: impl Into<OsString>, value: impl Into<OsString>) -> Launch {
        self.environment.push((name.into(), value.into()));
        self
    }

    /// Omits the magic cookie, as when a user runs the program directly.
    pub fn without_cookie(mut self) -> Launch {
        self.cookie = false;
        self
    }

    /// Disables TLS.
    pub fn in_clear(mut self) -> Launch {
        self.encrypted = false;
        self
    }

    /// Starts the process, reads its handshake and connects.
    pub async fn start(self) -> Result<Host, HostError> {
        let identity = HostIdentity::new()?;
        let mut host = self.spawn(&identity)?;
        host.client = Some(host.connect_as(Some(&identity)).await?);
        Ok(host)
    }

    fn spawn(self, identity: &HostIdentity) -> Result<Host, HostError> {
        let mut command = Command::new(&self.program);
        command
            .env("PLUGIN_PROTOCOL_VERSIONS", "6,5")
            .env("PLUGIN_MIN_PORT", "10000")
            .env("PLUGIN_MAX_PORT", "25000");
        command
            .env_remove("PLUGIN_CLIENT_CERT")
            .env_remove("TF_PLUGIN_MAGIC_COOKIE");
        if self.cookie {
            let cookie = "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2";
            command.env("TF_PLUGIN_MAGIC_COOKIE", cookie);
        }
        if self.encrypted {
            command.env("PLUGIN_CLIENT_CERT", &identity.certificate_pem);
        }
        command
            .envs(self.environment)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let begun = Instant::now();
        let mut child = command
            .spawn()
            .map_err(|error| HostError::Start(self.program, error))?;
        let errors = child.stderr.take().map(collect);
        let (line, output) = read_line(&mut child);
        let Some(line) = line else {
            // Kill the provider first, because the `errors` thread reads until the provider's standard error closes.
            let _ = child.kill();
            let said = errors
                .and_then(|thread| thread.join().ok())
                .unwrap_or_default();
            return Err(HostError::NoHandshake(said));
        };
        let start_time = begun.elapsed();
        let Some(handshake) = Handshake::parse(&line) else {
            let _ = child.kill();
            let _ = child.wait();
            return Err(HostError::Handshake(line));
        };
        Ok(Host {
            child,
            handshake,
            output,
            errors,
            client: None,
            start_time,
        })
    }
}

/// A running provider process. Dropping this value kills the process.
pub struct Host {
    child: Child,
    handshake: Handshake,
    output: Option<JoinHandle<String>>,
    errors: Option<JoinHandle<String>>,
    client: Option<Client>,
    /// The time from spawning the process to its handshake.
    pub start_time: Duration,
}

/// The exit status and output of a provider process.
#[derive(Debug)]
pub struct Ended {
    /// The exit status.
    pub status: ExitStatus,
    /// The standard output after the handshake, which should be empty.
    pub output: String,
    /// The standard error, which holds the log.
    pub errors: String,
}

impl Host {
    /// Starts a provider as OpenTofu does.
    pub async fn start(program: impl Into<PathBuf>) -> Result<Host, HostError> {
        Launch::new(program).start().await
    }

    /// Returns a client, which can be cloned and used from several tasks.
    ///
    /// # Panics
    ///
    /// After [`Host::disappear`].
    #[expect(
        clippy::expect_used,
        reason = "using the client after `disappear` is a bug in the test"
    )]
    pub fn client(&self) -> Client {
        self.client.clone().expect("the host is connected")
    }

    /// Opens another connection, with the given client certificate or without one.
    pub async fn connect_as(&self, identity: Option<&HostIdentity>) -> Result<Client, HostError> {
        let tls = match (&self.handshake.certificate, identity) {
            (None, _) => None,
            (Some(certificate), Some(identity)) => Some(identity.trusting(certificate.clone())?),
            (Some(certificate), None) => Some(anonymous_client_config(certificate.clone())?),
        };
        Ok(Client::connect(&self.handshake.socket, tls).await?)
    }

    /// Returns the path of the provider's socket.
    pub fn socket(&self) -> &Path {
        &self.handshake.socket
    }

    /// Returns the process ID.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Drops the connection without calling Shutdown, as if OpenTofu had been killed.
    pub fn disappear(&mut self) {
        self.client = None;
    }

    /// Calls Shutdown and waits for the process to exit.
    pub async fn shutdown(self) -> Result<Ended, HostError> {
        self.client().shutdown().await?;
        self.ended(TIMEOUT).await
    }

    /// Waits up to `patience` for the process to exit.
    pub async fn ended(mut self, patience: Duration) -> Result<Ended, HostError> {
        let begun = Instant::now();
        loop {
            if let Ok(Some(status)) = self.child.try_wait() {
                let join = |thread: Option<JoinHandle<String>>| {
                    thread.and_then(|thread| thread.join().ok())
                };
                let output = join(self.output.take()).unwrap_or_default();
                let errors = join(self.errors.take()).unwrap_or_default();
                return Ok(Ended {
                    status,
                    output,
                    errors,
                });
            }
            if begun.elapsed() > patience {
                return Err(HostError::StillRunning);
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // Ignore errors, because the process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        // A killed provider leaves its socket behind. `remove_dir` removes the directory only if it is empty.
        let _ = std::fs::remove_file(&self.handshake.socket);
        let _ = self.handshake.socket.parent().map(std::fs::remove_dir);
    }
}

/// The parsed handshake line.
struct Handshake {
    socket: PathBuf,
    certificate: Option<CertificateDer<'static>>,
}

impl Handshake {
    fn parse(line: &str) -> Option<Handshake> {
        let fields: Vec<&str> = line.trim_end_matches('\n').split('|').collect();
        let ["1", "6", "unix", socket, "grpc", certificate] = fields.as_slice() else {
            return None;
        };
        let certificate = STANDARD_NO_PAD.decode(certificate).ok()?;
        let certificate = (!certificate.is_empty()).then(|| CertificateDer::from(certificate));
        Some(Handshake {
            socket: PathBuf::from(socket),
            certificate,
        })
    }
}

/// Reads the first line of standard output with a timeout. Also returns a thread that collects the remaining output.
fn read_line(child: &mut Child) -> (Option<String>, Option<JoinHandle<String>>) {
    let Some(output) = child.stdout.take() else {
        return (None, None);
    };
    let (sender, receiver) = mpsc::channel();
    let thread = std::thread::spawn(move || {
        let mut reader = BufReader::new(output);
        let mut line = String::new();
        if reader.read_line(&mut line).is_ok_and(|length| length > 0) {
            // Sending fails only if `recv_timeout` below has already timed out.
            let _ = sender.send(line);
        }
        drop(sender);
        read_all(reader)
    });
    (receiver.recv_timeout(TIMEOUT).ok(), Some(thread))
}

fn collect(stream: impl Read + Send + 'static) -> JoinHandle<String> {
    std::thread::spawn(move || read_all(stream))
}

fn read_all(mut stream: impl Read) -> String {
    let mut text = Vec::new();
    // On a read error, keep the output read so far.
    let _ = stream.read_to_end(&mut text);
    String::from_utf8_lossy(&text).into_owned()
}
