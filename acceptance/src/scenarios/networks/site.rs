//! The fixture: a lab with the image mirror, an operator on its LAN, and ways into the workloads.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::lab::{Lab, Member, Mirror, NETWORK};
use crate::observer::Observer;
use crate::process::{in_network, run, tool};
use crate::scenario::Context;
use crate::scenarios::endpoint;
use crate::workspace::{Run, Workspace};

/// The address of the operator, who also plays the router and the other hosts of the LAN.
pub(crate) const OPERATOR: &str = "10.99.0.2";

pub(crate) const QUICK: &str = r#"min_healthy_time = "1s""#;

/// The timeout for anything that the agents do.
const TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) struct Site {
    pub(crate) workspace: Workspace,
    pub(crate) observer: Observer,
    _mirror: Mirror,
    pub(crate) lab: Lab,
    name: &'static str,
    since: Instant,
    failures: Mutex<Vec<String>>,
}

/// A running workload. Its methods don't ask Incus, so they also work while its member has no cable.
pub(crate) struct Running<'a> {
    pub(crate) name: String,
    pub(crate) member: &'a Member,
    pub(super) pid: u32,
}

impl Site {
    pub(crate) fn on(context: &Context, name: &'static str, lab: Lab) -> Result<Site> {
        lab.connect_default_profile()?;
        lab.enable_nat()?;
        let observer = lab.gateway().observer();
        // This is the default of Incus. With the lab's `none`, the bridge's DNS answers for any name that DHCP has seen.
        let names = json!({ "config": { "dns.mode": "managed" } });
        observer.request("PATCH", &format!("/1.0/networks/{NETWORK}"), Some(&names))?;
        let mut workspace = context.workspace(name)?;
        workspace.enter(&lab);
        workspace.set("HOMELAB_ENDPOINTS", &endpoint(observer.socket()));
        workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
        workspace.set_timeout(Duration::from_secs(900));
        Ok(Site {
            workspace,
            observer,
            _mirror: lab.mirror()?,
            lab,
            name,
            since: Instant::now(),
            failures: Mutex::default(),
        })
    }

    /// Plays `story`, and fails if it or any [`Site::check`] has failed.
    pub(super) fn play(&self, story: impl FnOnce(&Site) -> Result<()>) -> Result<()> {
        self.note("the lab is up");
        self.check("the remaining steps", story(self));
        let failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        if !failures.is_empty() && std::env::var_os("KEEP_LAB").is_some() {
            self.note(&format!(
                "The lab stays until Ctrl-C. Enter it with `sh {}`. The configuration is in {}.",
                self.lab.enter_script().display(),
                self.workspace.folder().display()
            ));
            sleep(Duration::MAX);
        }
        ensure!(failures.is_empty(), "{}", failures.join("\n"));
        Ok(())
    }

    pub(crate) fn note(&self, text: &str) {
        eprintln!(
            "{} {:>4} s: {text}",
            self.name,
            self.since.elapsed().as_secs()
        );
    }

    /// Notes the result of a check. The story continues after a failure, because its lab has taken minutes to set up.
    pub(super) fn check(&self, what: &str, result: Result<()>) {
        let Err(error) = result else {
            return self.note(&format!("ok: {what}"));
        };
        let text = format!("FAILED: {what}: {error:#}");
        self.note(&text);
        let mut failures = self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        failures.push(text);
    }

    /// Runs the operator's commands, which must succeed. `$CTL` is `homelabctl`.
    pub(crate) fn sh(&self, script: &str) -> Result<Run> {
        self.workspace.shell(script)?.succeeded()
    }

    /// Returns the network namespace of the operator.
    pub(super) fn lan(&self) -> Result<PathBuf> {
        Ok(Path::new("/run/netns").join(self.lab.operator()?))
    }

    /// Returns the running workload of an app.
    pub(crate) fn app(&self, app: &str) -> Result<Running<'_>> {
        let mut all = self.observer.workloads(app)?.into_iter();
        let workload = all.find(|one| one.is_running());
        let workload = workload.with_context(|| format!("{app} is down"))?;
        Ok(Running {
            pid: self.observer.pid(&workload.name)?,
            member: self
                .lab
                .member(&workload.location)
                .unwrap_or(self.lab.first()),
            name: workload.name,
        })
    }

    pub(super) fn move_stack(&self, stack: &str, member: &str) -> Result<()> {
        self.note(&format!("moving {stack} to {member}"));
        self.sh(&format!("$CTL move --stack {stack} {member} --yes"))
            .map(drop)
    }

    pub(super) fn wait_for_status(&self, text: &str) -> Result<Run> {
        eventually("`status` changes", || {
            sleep(Duration::from_secs(2));
            self.workspace.shell("$CTL status")?.says(text)
        })
    }
}

impl Running<'_> {
    pub(crate) fn network(&self) -> PathBuf {
        format!("/proc/{}/ns/net", self.pid).into()
    }

    /// Runs commands as the workload's root, and returns their output.
    pub(crate) fn sh(&self, script: &str) -> Result<String> {
        let target = format!("--target={}", self.pid);
        let mut command = tool("nsenter", &[&target, "--user", "--mount", "--net"]);
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/bin");
        let printed = run(command.args(["/bin/sh", "-ec", script]));
        Ok(printed.context(self.name.clone())?.trim().to_owned())
    }

    pub(crate) fn address(&self, card: &str) -> Result<Ipv4Addr> {
        let line = self.sh(&format!("ip -4 -o address show {card}"))?;
        let address = line.split([' ', '/']).find_map(|word| word.parse().ok());
        address.with_context(|| format!("{card} of {} has no address", self.name))
    }
}

/// Runs this machine's programs in a network namespace of the lab, and returns their output.
pub(super) fn sh_in(network: &Path, script: &str) -> Result<String> {
    in_network(network, || run(&mut tool("sh", &["-ec", script])))
}

/// Repeats `step` until it succeeds. After the timeout, returns its last error.
pub(crate) fn eventually<T>(what: &str, mut step: impl FnMut() -> Result<T>) -> Result<T> {
    let since = Instant::now();
    loop {
        let result = step();
        if result.is_ok() || since.elapsed() > TIMEOUT {
            return result.with_context(|| format!("waiting until {what}"));
        }
        sleep(Duration::from_secs(1));
    }
}

/// Returns the `workload` of an app that runs `program`. Beside it, `/id` on port 81 tells this start from all others.
pub(crate) fn workload(program: &str) -> String {
    format!(
        r#"workload = {{
    entrypoint  = ["sh", "-ec", "cat /proc/sys/kernel/random/uuid >/tmp/id; httpd -p 81 -h /tmp; exec {program}"]
    stop_signal = "SIGKILL"
  }}"#
    )
}
