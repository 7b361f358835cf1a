//! A plain HTTP and JSON client for the unix socket of an Incus daemon. Labs use it for setup, and scenarios to check
//! results. It shares no types with the product, and opens a new connection for each request.

use std::net::{Ipv4Addr, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use crate::http;
use crate::lab::POOL;
use crate::process;

/// The read timeout. It is long, because a dead member slows down some responses.
const READ_TIMEOUT: Duration = Duration::from_secs(120);

const FROZEN: [&str; 2] = ["Freezing", "Frozen"];

/// How long the agent may keep a workload frozen for a snapshot.
const THAW_TIMEOUT: Duration = Duration::from_secs(120);

pub const APP_KEY: &str = "user.homelab-ops.app";
pub const GENERATION_KEY: &str = "user.homelab-ops.generation";

/// A client for one Incus daemon.
#[derive(Clone, Debug)]
pub struct Observer {
    socket: PathBuf,
}

impl Observer {
    pub fn new(socket: &Path) -> Observer {
        Observer {
            socket: socket.to_owned(),
        }
    }

    pub fn socket(&self) -> &Path {
        &self.socket
    }

    /// Sends a request with a raw body, and returns the response's status and body.
    pub fn exchange(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> Result<(u16, Vec<u8>)> {
        let (head, content) = self.ask(method, path, headers, body)?;
        Ok((head.status(), content))
    }

    /// Sends a request with a raw body, and returns the response's head and body.
    pub fn ask(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> Result<(http::Head, Vec<u8>)> {
        let asking = || format!("{method} {path} at {}", self.socket.display());
        let stream = UnixStream::connect(&self.socket).with_context(asking)?;
        stream
            .set_read_timeout(Some(READ_TIMEOUT))
            .with_context(asking)?;
        http::ask(stream, (method, path), headers, body).with_context(asking)
    }

    /// Sends a request with a JSON body and returns the whole envelope. Fails on an error envelope.
    pub fn request(&self, method: &str, path: &str, body: Option<&Value>) -> Result<Value> {
        let bytes = body.map(Value::to_string).unwrap_or_default();
        let (_, content) = self.exchange(
            method,
            path,
            &[("Content-Type", "application/json")],
            bytes.as_bytes(),
        )?;
        let envelope: Value = serde_json::from_slice(&content).with_context(|| {
            format!(
                "{method} {path}: reading {}",
                String::from_utf8_lossy(&content)
            )
        })?;
        if envelope["type"] == "error" {
            bail!(
                "{method} {path}: {} ({})",
                envelope["error"].as_str().unwrap_or_default(),
                envelope["error_code"]
            );
        }
        Ok(envelope)
    }

    /// Sends a GET and returns the `metadata` of the response.
    pub fn get(&self, path: &str) -> Result<Value> {
        Ok(self.request("GET", path, None)?["metadata"].take())
    }

    /// Whether the object at `path` exists. Only a 404 means that it doesn't; any other failure is an error.
    pub fn exists(&self, path: &str) -> Result<bool> {
        let (status, content) = self.exchange("GET", path, &[], &[])?;
        match status {
            200 => Ok(true),
            404 => Ok(false),
            _ => bail!(
                "GET {path}: status {status}: {}",
                String::from_utf8_lossy(&content)
            ),
        }
    }

    /// Sends a GET that returns a list. Incus may send null for an empty one.
    pub fn list(&self, path: &str) -> Result<Vec<Value>> {
        match self.get(path)? {
            Value::Null => Ok(Vec::new()),
            Value::Array(items) => Ok(items),
            other => bail!("GET {path}: expected a list, got {other}"),
        }
    }

    /// Sends a request, and waits for its operation if it started one.
    pub fn request_and_wait(
        &self,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value> {
        let envelope = self.request(method, path, body)?;
        self.wait_for_operation(envelope)
            .with_context(|| format!("finishing {method} {path}"))
    }

    /// Sends a POST, and waits for its operation.
    pub fn post(&self, path: &str, body: &Value) -> Result<()> {
        self.request_and_wait("POST", path, Some(body)).map(drop)
    }

    /// Sends a DELETE, and waits for its operation.
    pub fn remove(&self, path: &str) -> Result<()> {
        self.request_and_wait("DELETE", path, None).map(drop)
    }

    /// Waits for the operation named in an Incus response. Returns the finished operation, or an error if it failed.
    pub fn wait_for_operation(&self, envelope: Value) -> Result<Value> {
        let Some(operation) = envelope["operation"]
            .as_str()
            .filter(|operation| !operation.is_empty())
        else {
            return Ok(envelope);
        };
        // `/wait` goes before the query string.
        let (path, query) = operation
            .split_once('?')
            .map_or((operation, String::new()), |(path, query)| {
                (path, format!("?{query}"))
            });
        let ended = self.get(&format!("{path}/wait{query}"))?;
        ensure!(
            ended["status_code"] == 200,
            "the operation failed: {}",
            ended["err"]
        );
        Ok(ended)
    }

    pub fn instance(&self, name: &str) -> Result<Value> {
        self.get(&format!("/1.0/instances/{name}"))
    }

    pub fn instance_state(&self, name: &str) -> Result<Value> {
        self.get(&format!("/1.0/instances/{name}/state"))
    }

    /// Returns the IPv4 address that the card `eth0` of an instance has now.
    pub fn instance_address(&self, name: &str) -> Result<Ipv4Addr> {
        let state = self.instance_state(name)?;
        let addresses = state["network"]["eth0"]["addresses"].as_array();
        let mut addresses = addresses.into_iter().flatten();
        addresses
            .find_map(|one| one["address"].as_str()?.parse().ok())
            .with_context(|| format!("{name} has no address"))
    }

    /// Returns the pid of a running instance's init process.
    pub fn pid(&self, name: &str) -> Result<u32> {
        let state = self.instance_state(name)?;
        let pid = state["pid"].as_u64().filter(|pid| *pid > 0);
        let pid = pid.with_context(|| format!("{name} does not run"))?;
        Ok(pid.try_into()?)
    }

    pub fn read_file(&self, instance: &str, file: &str) -> Result<String> {
        let path = format!("/1.0/instances/{instance}/files?path={file}");
        let (status, content) = self.exchange("GET", &path, &[], &[])?;
        ensure!(status == 200, "GET {path}: status {status}");
        Ok(String::from_utf8(content)?)
    }

    /// Returns a string from the `environment` of `GET /1.0`, such as `certificate_fingerprint`.
    pub fn server_info(&self, key: &str) -> Result<String> {
        let server = self.get("/1.0")?;
        let value = server["environment"][key].as_str().map(str::to_owned);
        value.with_context(|| format!("the server reports no {key}"))
    }

    /// Checks that an app has exactly one workload and that it runs. Returns that workload.
    pub fn only_workload(&self, app: &str) -> Result<Workload> {
        match &self.workloads(app)?[..] {
            [only] if only.is_running() => Ok(only.clone()),
            others => bail!("{app} should have one running workload: {others:#?}"),
        }
    }

    /// Creates a stopped container without an image. `query` is the query string of the request, with its `?`.
    pub fn create_empty(&self, name: &str, query: &str) -> Result<()> {
        let instance = json!({
            "name": name, "type": "container", "source": { "type": "none" },
            "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } },
        });
        self.post(&format!("/1.0/instances{query}"), &instance)
    }

    /// Sends a state change, such as a start or a stop, and waits for it.
    pub fn change_state(&self, name: &str, change: &Value) -> Result<()> {
        let path = format!("/1.0/instances/{name}/state");
        self.request_and_wait("PUT", &path, Some(change)).map(drop)
    }

    /// Returns the latest revision number of `entry`, such as `app.web`, and the config of that revision's profile.
    pub fn latest_entry(&self, fleet: &str, entry: &str) -> Result<(u64, Value)> {
        let prefix = format!("{entry}.r");
        let revision = |name: &String| name.strip_prefix(&prefix)?.parse::<u64>().ok();
        let highest = self.profile_names(fleet)?.iter().filter_map(revision).max();
        let highest = highest.with_context(|| format!("{fleet} has no entry {entry}"))?;
        let mut profile = self.get(&format!("/1.0/profiles/{prefix}{highest}?project={fleet}"))?;
        Ok((highest, profile["config"].take()))
    }

    /// Lists the instances of a project with their config.
    /// Returns the member that leads the cluster's database.
    pub fn database_leader(&self) -> Result<String> {
        let members = self.list("/1.0/cluster/members?recursion=1")?;
        let leader = members
            .iter()
            .find(|member| member["roles"].to_string().contains("database-leader"));
        let name = leader.and_then(|member| member["server_name"].as_str());
        Ok(name.context("Incus lists no database leader")?.to_owned())
    }

    /// Returns the member of the acting agent.
    pub fn acting_member(&self) -> Result<String> {
        let (_, config) = self.latest_entry("homelab", "lead")?;
        let lead: Value =
            serde_json::from_str(config["user.homelab-ops.lead"].as_str().unwrap_or_default())?;
        let agents = self.workloads("agent")?;
        let acting = agents
            .into_iter()
            .find(|agent| lead["instance"] == agent.name);
        Ok(acting.context("no agent acts")?.location)
    }

    pub fn instances(&self, project: &str) -> Result<Vec<Value>> {
        self.list(&format!("/1.0/instances?recursion=1&project={project}"))
    }

    /// Like [`Self::instance`], but waits while a copy or a backup has frozen the instance.
    pub fn thawed_instance(&self, name: &str) -> Result<Value> {
        let mut instance = Value::Null;
        process::wait_until(&format!("{name} is not frozen"), THAW_TIMEOUT, || {
            instance = self.instance(name)?;
            Ok(FROZEN.iter().all(|status| instance["status"] != *status))
        })?;
        Ok(instance)
    }

    /// Like [`Self::workloads_now`], but waits while a copy or a backup has frozen one of the workloads.
    pub fn workloads(&self, app: &str) -> Result<Vec<Workload>> {
        let mut workloads = Vec::new();
        process::wait_until(&format!("{app} is not frozen"), THAW_TIMEOUT, || {
            workloads = self.workloads_now(app)?;
            Ok(!workloads.iter().any(Workload::is_frozen))
        })?;
        Ok(workloads)
    }

    /// Lists the workloads of an app in the default project, sorted by name.
    pub fn workloads_now(&self, app: &str) -> Result<Vec<Workload>> {
        let mut workloads: Vec<Workload> = self
            .instances("default")?
            .iter()
            .filter(|instance| instance["config"][APP_KEY] == app)
            .map(Workload::from_instance)
            .collect::<Result<_>>()?;
        workloads.sort_by(|left, right| left.name.cmp(&right.name));
        Ok(workloads)
    }

    /// Whether the init process of an instance exists. Also returns `false` if the request fails.
    pub fn has_process(&self, instance: &str) -> bool {
        let state = self.instance_state(instance);
        let pid = state.ok().and_then(|state| state["pid"].as_u64());
        pid.is_some_and(|pid| pid > 0 && Path::new(&format!("/proc/{pid}")).exists())
    }

    /// Fetches `path` from the web server of a running workload, from inside its network namespace.
    pub fn http_get(&self, workload: &str, path: &str) -> Result<String> {
        let pid = self.pid(workload)?;
        let network = PathBuf::from(format!("/proc/{pid}/ns/net"));
        let text = process::in_network(&network, || ask_here(path))
            .with_context(|| format!("asking {workload}"))?;
        // Reject an empty body, so that a failed read can't pass a later check.
        ensure!(!text.is_empty(), "{workload} does not answer on {path}");
        Ok(text)
    }

    pub fn profile_names(&self, project: &str) -> Result<Vec<String>> {
        let urls = self.list(&format!("/1.0/profiles?project={project}"))?;
        Ok(urls
            .iter()
            .filter_map(|url| last_segment(url.as_str()?))
            .collect())
    }

    /// Sets config keys of an instance. An empty value removes the key.
    pub fn set_instance_keys(&self, name: &str, keys: &Value) -> Result<()> {
        self.request_and_wait(
            "PATCH",
            &format!("/1.0/instances/{name}"),
            Some(&json!({ "config": keys })),
        )
        .map(drop)
    }

    /// Force-stops an instance.
    pub fn stop(&self, name: &str) -> Result<()> {
        let body = json!({ "action": "stop", "force": true, "timeout": 30 });
        self.change_state(name, &body)
    }

    /// Stops and deletes an instance.
    pub fn delete(&self, name: &str) -> Result<()> {
        if self.instance(name)?["status"] != "Stopped" {
            self.stop(name)?;
        }
        self.remove(&format!("/1.0/instances/{name}"))
    }
}

/// A workload as Incus lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workload {
    pub name: String,
    /// `Running`, `Stopped`, …
    pub status: String,
    /// The member that hosts the workload, or `none` on a standalone server.
    pub location: String,
    pub generation: u64,
    /// The replica's ordinal. It is `0` for an app with one replica.
    pub ordinal: String,
    /// The machine of a per-node workload. It is empty for other apps.
    pub machine: String,
    /// The image as the user wrote it.
    pub image: String,
    /// The time at which the workload became healthy. The string is empty until then.
    pub healthy_since: String,
}

impl Workload {
    fn from_instance(instance: &Value) -> Result<Workload> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let key = |key: &str| text(&instance["config"][format!("user.homelab-ops.{key}")]);
        let name = text(&instance["name"]);
        let generation = key("generation")
            .parse()
            .with_context(|| format!("the generation of {name}"))?;
        // An app with one replica stores no ordinal.
        let ordinal = Some(key("member")).filter(|ordinal| !ordinal.is_empty());
        Ok(Workload {
            status: text(&instance["status"]),
            location: text(&instance["location"]),
            generation,
            ordinal: ordinal.unwrap_or_else(|| "0".to_owned()),
            machine: key("node"),
            image: key("image"),
            healthy_since: key("healthy-since"),
            name,
        })
    }

    pub fn is_running(&self) -> bool {
        self.status == "Running"
    }

    fn is_frozen(&self) -> bool {
        FROZEN.contains(&self.status.as_str())
    }
}

/// Fetches `path` from port 80 in this thread's network namespace.
fn ask_here(path: &str) -> Result<String> {
    let stream =
        TcpStream::connect((Ipv4Addr::LOCALHOST, 80)).context("connecting to the web server")?;
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    let (head, content) = http::ask(stream, ("GET", path), &[], &[])?;
    ensure!(
        head.status() == 200,
        "the web server responded with status {}",
        head.status()
    );
    Ok(String::from_utf8_lossy(&content).trim().to_owned())
}

fn last_segment(url: &str) -> Option<String> {
    url.split('?').next()?.rsplit('/').next().map(str::to_owned)
}
