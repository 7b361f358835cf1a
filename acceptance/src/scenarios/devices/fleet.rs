//! The fixture for devices: NATS with the rights of the module, a registry with the test app, and the device `pi`.

use std::fs;
use std::path::PathBuf;
use std::process::Child;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::recorder::Recorder;
use crate::lab::{Device, Lab, Nats, NatsClient, Registry};
use crate::process::{self, run, spawn_logged, tool, wait_until};
use crate::scenario::Context;
use crate::scenarios::service::client::Client;
use crate::tofu::repository;
use crate::workspace::{Run, Workspace};

pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// With this interval, only events bring a change within [`TIMEOUT`].
pub(super) const NO_RESYNC: Duration = Duration::from_secs(3600);
pub(super) const QUICK_RESYNC: Duration = Duration::from_secs(1);

const USERS: [&str; 3] = ["admin", "pi", "shed"];

pub(crate) const PI: &str =
    "resource \"homelab_device\" \"pi\" {\n  name = \"pi\"\n  labels = { room = \"garage\" }\n}\n";

pub(crate) struct Fleet {
    pub(crate) workspace: Workspace,
    pub(super) recorder: Recorder,
    agent: Option<Child>,
    pub(crate) device: Device,
    nats: Option<Nats>,
    nats_config: String,
    pub(super) registry: Registry,
    homelabctl: PathBuf,
    pub(crate) lab: Lab,
}

pub(crate) fn password(user: &str) -> String {
    format!("7-password-of-{user}")
}

/// Returns a container of the test app as the provider stores it. It is serving as soon as it runs.
pub(crate) fn container(tag: &str, port: u16) -> Value {
    json!({
        "image": image(tag),
        "ports": [{ "listen": port, "target": 80, "protocol": "tcp" }],
        "health": { "check": { "running": {} }, "min_healthy_time": 0, "healthy_deadline": 60_000 },
    })
}

pub(crate) fn image(tag: &str) -> String {
    format!("http://10.99.0.254:5000/web:{tag}")
}

pub(crate) fn entry(revision: u64, containers: Value) -> Value {
    json!({ "revision": revision, "spec": { "containers": containers } })
}

/// Returns the apps of a device that has only `web`, on port 8080.
pub(crate) fn web(revision: u64, tag: &str) -> Value {
    json!({ "web": entry(revision, json!({ "web": container(tag, 8080) })) })
}

impl Fleet {
    /// Starts everything but the agent.
    pub(crate) fn up(context: &Context, name: &str) -> Result<Self> {
        Self::on(context, name, Lab::up_for_devices(name)?, 0)
    }

    /// Like [`Self::up`], with the device on the lab's host number `host`.
    pub(crate) fn on(context: &Context, name: &str, lab: Lab, host: usize) -> Result<Self> {
        let registry = lab.registry()?;
        for tag in ["v1", "v2", "v3"] {
            registry.push("web", tag, tag, "started")?;
        }
        run(tool("cp", &[])
            .arg(context.programs.device()?)
            .arg(lab.directory()))?;
        let mut workspace = context.workspace(name)?;
        workspace.enter(&lab);
        for (name, value) in [
            ("URL", Nats::url()),
            ("PASSWORD", password("admin")),
            ("CA_CERTIFICATE", lab.authority()?),
        ] {
            workspace.set(&format!("HOMELAB_NATS_{name}"), &value);
        }
        let template = repository().join("modules/nats/nats-server.conf.tftpl");
        workspace.deploy(&format!(
            "output \"config\" {{ value = templatefile({template:?}, {{ devices = {:?} }}) }}\n",
            &USERS[1..]
        ))?;
        let nats_config = workspace.state()?["values"]["outputs"]["config"]["value"]
            .as_str()
            .context("no configuration")?
            .to_owned();
        let device = lab.device(host)?;
        let recorder = Recorder::start(&device.folder().join("recorder.sock"), device.socket())?;
        let homelabctl = context.programs.homelabctl()?;
        let mut fleet = Self {
            workspace,
            recorder,
            agent: None,
            device,
            nats: None,
            nats_config,
            registry,
            homelabctl,
            lab,
        };
        fleet.start_nats()?;
        fleet
            .workspace
            .deploy(PI)?
            .says("waits for devices that are offline")?;
        Ok(fleet)
    }

    /// Starts everything, and waits until version 1 of `web` serves.
    pub(crate) fn with_web(context: &Context, name: &str, resync: Duration) -> Result<Self> {
        let mut fleet = Self::up(context, name)?;
        fleet.publish(web(1, "v1"), &[])?;
        fleet.start_agent(resync)?;
        fleet.expect_serving(1, "v1")?;
        Ok(fleet)
    }

    pub(super) fn start_nats(&mut self) -> Result<()> {
        let variable = |user: &str| {
            if user == "admin" {
                "ADMIN_PASSWORD".to_owned()
            } else {
                format!("PASSWORD_{user}")
            }
        };
        let variables = USERS.map(|user| (variable(user), format!("{:?}", password(user))));
        self.nats = Some(self.lab.nats(&self.nats_config, &variables)?);
        Ok(())
    }

    /// Replaces text in the server's configuration.
    pub(super) fn restart_nats_with(&mut self, from: &str, to: &str) -> Result<()> {
        ensure!(
            self.nats_config.contains(from),
            "the configuration lacks {from}"
        );
        self.stop_nats();
        self.nats_config = self.nats_config.replace(from, to);
        self.start_nats()
    }

    pub(super) fn stop_nats(&mut self) {
        self.nats = None;
    }

    pub(crate) fn nats(&self) -> Result<&Nats> {
        self.nats.as_ref().context("NATS doesn't run")
    }

    pub(crate) fn admin(&self) -> Result<NatsClient> {
        self.nats()?.connect("admin", &password("admin"))
    }

    pub(super) fn start_agent(&mut self, resync: Duration) -> Result<()> {
        self.start_agent_with(json!({ "resync_interval": resync.as_millis() }))
    }

    pub(crate) fn start_agent_with(&mut self, settings: Value) -> Result<()> {
        self.agent = Some(self.spawn_agent(&self.device, settings)?);
        Ok(())
    }

    /// Starts an agent for the name `pi` on a device. `settings` override those of its configuration.
    pub(super) fn spawn_agent(&self, device: &Device, settings: Value) -> Result<Child> {
        let mut config = json!({
            "name": "pi", "server": { "url": Nats::url(), "ca_certificate": self.lab.authority()? },
            "podman_socket": device.folder().join("recorder.sock"), "allow_exec": false, "resync_interval": NO_RESYNC.as_millis(),
        });
        for (name, value) in settings.as_object().into_iter().flatten() {
            config[name] = value.clone();
        }
        let file = device.folder().join("config.json");
        fs::write(&file, config.to_string())?;
        fs::write(device.folder().join("password"), password("pi") + "\n")?;
        let mut agent = device.command(
            &self
                .lab
                .directory()
                .join("homelab-device")
                .to_string_lossy(),
        )?;
        agent
            .args(["run", "--config"])
            .arg(file)
            .env("CREDENTIALS_DIRECTORY", device.folder());
        Ok(spawn_logged(&mut agent, device.log("agent")?)?)
    }

    /// Returns the ID of the agent's process, as this machine sees it.
    pub(crate) fn agent_pid(&self) -> Result<u32> {
        let outside = self.agent.as_ref().context("no agent runs")?.id();
        process::all()
            .into_iter()
            .find(|pid| process::parent(*pid) == Some(outside))
            .context("the agent has exited")
    }

    pub(super) fn kill_agent(&mut self) -> Result<()> {
        process::kill_and_wait(&[self.agent_pid()?])?;
        Ok(self
            .agent
            .take()
            .context("no agent runs")?
            .wait()
            .map(drop)?)
    }

    pub(super) fn agent_log(&self) -> String {
        fs::read_to_string(self.device.folder().with_extension("agent")).unwrap_or_default()
    }

    /// Writes the document of `pi` without the provider.
    pub(super) fn publish(&self, apps: Value, removed: &[&str]) -> Result<()> {
        self.put(&json!({ "device": "pi", "apps": apps, "removed": removed }).to_string())
    }

    pub(super) fn put(&self, document: &str) -> Result<()> {
        let answer = self
            .admin()?
            .request("$KV.homelab_desired.pi", document)?
            .json();
        ensure!(
            answer["seq"].as_u64() > Some(0),
            "NATS has answered {answer}"
        );
        Ok(())
    }

    /// Waits until the status of `pi` meets a condition, and returns it.
    pub(super) fn wait_for(&self, what: &str, holds: impl Fn(&Value) -> bool) -> Result<Value> {
        let (mut admin, mut status) = (self.admin()?, Value::Null);
        let waited = wait_until(what, TIMEOUT, || {
            status = admin
                .request(
                    "$JS.API.DIRECT.GET.KV_homelab_status.$KV.homelab_status.pi",
                    "",
                )?
                .json();
            Ok(holds(&status))
        });
        waited.with_context(|| {
            format!(
                "the status is {status}, and the agent has logged:\n{}",
                self.agent_log()
            )
        })?;
        Ok(status)
    }

    pub(super) fn wait_for_phase(&self, app: &str, revision: u64, phase: &str) -> Result<Value> {
        let is_reached = |status: &Value| {
            status["apps"][app]["revision"] == revision && status["apps"][app]["phase"] == phase
        };
        self.wait_for(
            &format!("revision {revision} of {app} is {phase}"),
            is_reached,
        )
    }

    pub(super) fn wait_for_error(&self, app: &str, parts: &[&str]) -> Result<Value> {
        self.wait_for(&format!("{app} fails with {parts:?}"), |status| {
            let error = status["apps"][app]["last_error"]
                .as_str()
                .unwrap_or_default();
            status["apps"][app]["phase"] == "failed"
                && parts.iter().all(|part| error.contains(part))
        })
    }

    /// Checks that `web` reports this revision as serving, and that its port answers with this version.
    pub(super) fn expect_serving(&self, revision: u64, version: &str) -> Result<()> {
        self.wait_for_phase("web", revision, "serving")?;
        self.expect_answer(8080, "/version", version)
    }

    pub(super) fn expect_answer(&self, port: u16, path: &str, expected: &str) -> Result<()> {
        let (client, mut last) = (
            Client::new(&self.lab, &format!("{}:{port}", self.device.address()))?,
            String::new(),
        );
        let waited = wait_until(&format!("port {port} answers {expected}"), TIMEOUT, || {
            last = client
                .get(path)
                .unwrap_or_else(|error| format!("{error:#}"));
            Ok(last == expected)
        });
        waited.with_context(|| {
            format!(
                "the last answer is {last}, and the agent has logged:\n{}",
                self.agent_log()
            )
        })
    }

    /// Checks the agent's calls to Podman since the last check.
    pub(super) fn expect_calls(&self, expected: &[&str]) -> Result<()> {
        let calls = self.recorder.take();
        ensure!(
            calls == expected,
            "the agent has called {calls:?}, and not {expected:?}"
        );
        Ok(())
    }

    /// Waits until the device has sent the requests of several snapshots and heartbeats.
    pub(super) fn let_snapshots_pass(&self) -> Result<()> {
        let sent = || self.nats()?.messages_from("device-pi");
        let before = sent()?;
        wait_until("the device has taken more snapshots", TIMEOUT, || {
            Ok(sent()? >= before + 10)
        })
    }

    pub(super) fn containers(&self) -> Result<String> {
        self.device
            .shell("podman ps --all --sort names --format '{{.Names}} {{.State}}' | paste -s -d ,")
    }

    /// Runs shell commands in which `homelabctl` is the program under test.
    pub(super) fn shell(&self, script: &str) -> Result<Run> {
        self.workspace.shell(&format!(
            "homelabctl() {{ {} \"$@\"; }}\n{script}",
            self.homelabctl.display()
        ))
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        // The device can't end while a process that has entered it is not reaped.
        let _ = self.kill_agent();
    }
}
