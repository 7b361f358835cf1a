//! The stand-in for the API of IncusOS. It keeps its settings in files, so they outlast a reboot.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use super::{BRIDGE, hwaddr};

/// Files next to the socket. A reboot removes them.
pub(super) const UPDATE_STAGED: &str = "update-staged";
pub(super) const REBOOT_REQUESTED: &str = "reboot-requested";
pub(super) const POWER_OFF_REQUESTED: &str = "power-off-requested";

pub(super) const RESTART_REQUESTED: &str = "restart-requested";

/// Files next to the socket's folder. Only a new installation removes them.
pub(super) const UPDATE_FAILS: &str = "update-fails";
const KEYS_RETRIEVED: &str = "keys-retrieved";
pub(super) const KEPT: [&str; 6] = [
    UPDATE_FAILS,
    KEYS_RETRIEVED,
    "fallback-listener.json",
    "logging.json",
    "network.json",
    "update.json",
];

const VERSIONS: [&str; 2] = ["202608220000", "202608290000"];

struct Api<'a> {
    folder: &'a Path,
    address: &'a str,
    booted_at: Instant,
}

/// Serves the API of a machine with this address until the process is killed.
pub fn serve(socket: &Path, address: &str) -> Result<()> {
    let listener =
        UnixListener::bind(socket).with_context(|| format!("listening at {}", socket.display()))?;
    let api = Api {
        folder: socket.parent().context("the socket has no folder")?,
        address,
        booted_at: Instant::now(),
    };
    for stream in listener.incoming() {
        // A client that goes away doesn't stop the server.
        let _ = api.answer(&stream?);
    }
    Ok(())
}

impl Api<'_> {
    fn answer(&self, mut stream: &UnixStream) -> Result<()> {
        let mut reader = BufReader::new(stream);
        let head: Vec<String> = reader
            .by_ref()
            .lines()
            .map_while(Result::ok)
            .take_while(|line| !line.is_empty())
            .collect();
        let body = read_body(&mut reader, &head)?;
        let mut words = head.first().context("no request")?.split([' ', '?']);
        let (method, path) = (
            words.next().unwrap_or_default(),
            words.next().unwrap_or_default(),
        );
        let is_refused =
            method == "PUT" && path.ends_with("/fallback-listener") && trusts_nobody(&body);
        let (status, body) = match (!is_refused)
            .then(|| self.handle(method, path, &body))
            .flatten()
        {
            None if is_refused => (
                "400 Bad Request",
                json!({ "type": "error", "error": "at least one trusted client TLS certificate must be defined", "error_code": 400 }),
            ),
            Some(metadata) => (
                "200 OK",
                json!({ "type": "sync", "status": "Success", "status_code": 200, "metadata": metadata }),
            ),
            None => (
                "404 Not Found",
                json!({ "type": "error", "error": "not found", "error_code": 404 }),
            ),
        };
        let body = body.to_string();
        let head =
            format!("HTTP/1.1 {status}\r\nContent-Type: application/json\r\nConnection: close");
        Ok(write!(
            stream,
            "{head}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )?)
    }

    fn handle(&self, method: &str, path: &str, body: &[u8]) -> Option<Value> {
        let mark = |file: PathBuf| fs::write(file, "").ok().map(|()| json!({}));
        match (method, path.strip_prefix("/1.0/system/")) {
            ("POST", Some(":poweroff")) => mark(self.folder.join(POWER_OFF_REQUESTED)),
            ("POST", Some(":reboot")) => mark(self.folder.join(REBOOT_REQUESTED)),
            ("POST", Some("security/:retrieved")) => {
                mark(self.folder.with_extension(KEYS_RETRIEVED))
            }
            ("POST", Some("update/:check")) => Some(json!({})),
            ("POST", None) if path == "/1.0/applications/incus-lts-7.0/:restart" => {
                mark(self.folder.join(RESTART_REQUESTED))
            }
            ("GET", Some(section)) => self.section(section),
            ("PUT", Some(section)) => {
                let document: Value = serde_json::from_slice(body)
                    .ok()
                    .filter(|_| self.section(section).is_some())?;
                fs::write(self.file_of(section), document["config"].to_string())
                    .ok()
                    .map(|()| json!({}))
            }
            ("GET", None) => self.root(path),
            _ => None,
        }
    }

    fn root(&self, path: &str) -> Option<Value> {
        let has_newer = self.folder.join(UPDATE_STAGED).exists()
            || self.folder.with_extension(UPDATE_FAILS).exists();
        Some(match path {
            "/1.0" => json!({ "environment": {
                "hostname": "lab", "os_name": "IncusOS", "os_version": VERSIONS[0], "os_version_next": if has_newer { VERSIONS[1] } else { "" },
                "system_is_ready": true,
                "uptime": self.booted_at.elapsed().as_secs(),
            } }),
            "/1.0/applications" => json!(["/os/1.0/applications/incus-lts-7.0"]),
            "/1.0/applications/incus-lts-7.0" => {
                json!({ "config": {}, "state": { "initialized": true, "version": VERSIONS[0], "friendly_version": format!("7.0.2 [{}]", VERSIONS[0]) } })
            }
            _ => return None,
        })
    }

    fn section(&self, section: &str) -> Option<Value> {
        let (address, hwaddr) = (self.address, hwaddr(self.address));
        let mut document = match section {
            "logging" => {
                json!({ "config": { "syslog": { "address": "", "protocol": "", "log_format": "" } }, "state": {} })
            }
            "fallback-listener" => json!({ "config": {}, "state": { "active": false } }),
            "security" => json!({
                "config": { "encryption_recovery_keys": [format!("disk-key-of-{address}")] },
                "state": {
                    "encryption_recovery_keys_retrieved": self.folder.with_extension(KEYS_RETRIEVED).exists(),
                    "drive_recovery_keys": {}, "encrypted_volumes": [{ "volume": "root", "state": "unlocked (TPM)" }], "tpm_status": "ok",
                    "pool_recovery_keys": { "local": format!("pool-key-of-{address}") },
                },
            }),
            "update" => json!({
                "config": { "auto_reboot": false, "channel": "stable", "check_frequency": "6h" },
                "state": { "needs_reboot": self.folder.join(UPDATE_STAGED).exists() },
            }),
            // Our seeds name these two roles. Incus lists no interface without `instances`.
            "network" => json!({
                "config": {
                    "dns": {}, "time": { "timezone": "UTC" },
                    "interfaces": [{ "name": BRIDGE, "hwaddr": hwaddr, "addresses": [format!("{address}/24")], "roles": ["management", "cluster"] }],
                },
                "state": { "configuration_in_process": false, "interfaces": { BRIDGE: {
                    "type": "interface", "state": "routable", "hwaddr": hwaddr, "mtu": 1500, "addresses": [address],
                    "roles": ["management", "cluster"],
                } } },
            }),
            _ => return None,
        };
        if let Ok(stored) = fs::read(self.file_of(section)) {
            document["config"] = serde_json::from_slice(&stored).ok()?;
        }
        Some(document)
    }

    fn file_of(&self, section: &str) -> PathBuf {
        self.folder.with_extension(format!("{section}.json"))
    }
}

fn trusts_nobody(body: &[u8]) -> bool {
    let document: Value = serde_json::from_slice(body).unwrap_or_default();
    let trusted = document["config"]["trusted_client_certificates"].as_array();
    trusted.is_none_or(Vec::is_empty)
}

/// Reads the body of a request. A member that forwards a request sends it in chunks.
fn read_body(reader: &mut BufReader<&UnixStream>, head: &[String]) -> Result<Vec<u8>> {
    let header = |name: &str| {
        head.iter()
            .find_map(|line| Some(line.to_lowercase().strip_prefix(name)?.trim().to_owned()))
    };
    let mut body = Vec::new();
    if header("transfer-encoding:").is_none() {
        reader
            .take(header("content-length:").map_or(Ok(0), |length| length.parse())?)
            .read_to_end(&mut body)?;
        return Ok(body);
    }
    loop {
        let mut line = String::new();
        reader.read_line(&mut line)?;
        let length = u64::from_str_radix(line.trim(), 16)?;
        reader.take(length).read_to_end(&mut body)?;
        reader.read_line(&mut line)?;
        if length == 0 {
            return Ok(body);
        }
    }
}
