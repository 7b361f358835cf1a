//! A client of the console. curl sends its requests from the lab's LAN, and checks the certificate.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::lab::{Lab, Member};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::{AGENT_TIMEOUT, agent};
use crate::scenarios::endpoint;
use crate::workspace::{Run, Workspace};

pub(super) const CURL: &str = "curl -sSN --noproxy '*' --cacert console-root.crt";

/// Returns the HCL of an agent app with this `console`, and with further attributes.
pub(super) fn agent_with_console(console: &str, more: &str) -> String {
    agent(&format!(
        "  health = {{ min_healthy_time = \"2s\" }}\n  console = {{ {console} }}\n{more}"
    ))
}

pub(super) fn url_of(member: &Member) -> String {
    format!("https://{}:9441", member.address())
}

/// Returns the network of the LAN, for a browser.
pub(super) fn lan(lab: &Lab) -> Result<PathBuf> {
    Ok(Path::new("/run/netns").join(lab.operator()?))
}

pub(super) struct Console {
    pub(super) workspace: Workspace,
    pub(super) url: String,
    homelabctl: PathBuf,
    files: AtomicUsize,
}

/// What an action has sent.
#[derive(Debug, Default)]
pub(super) struct Output {
    pub(super) stdout: String,
    pub(super) stderr: String,
    pub(super) notes: String,
    pub(super) exit: Option<i64>,
}

impl Console {
    /// Talks to the first member.
    pub(super) fn new(context: &Context, lab: &Lab) -> Result<Self> {
        let mut workspace = context.workspace(&format!("{}-browser", lab.id()))?;
        workspace.enter(lab);
        workspace.set("HOMELAB_ENDPOINTS", &endpoint(&lab.first().socket()));
        Ok(Self {
            workspace,
            url: url_of(lab.first()),
            homelabctl: context.programs.homelabctl()?,
            files: AtomicUsize::new(0),
        })
    }

    fn try_ctl(&self, line: &str) -> Result<Run> {
        self.workspace
            .shell(&format!("{} {line}", self.homelabctl.display()))
    }

    pub(super) fn ctl(&self, line: &str) -> Result<String> {
        Ok(self.try_ctl(line)?.succeeded()?.output.trim().to_owned())
    }

    /// Creates a key, and waits until the console accepts it.
    pub(super) fn key(&self, name: &str, roles: &str) -> Result<String> {
        let key = self.ctl(&format!("console link {name} --role {roles} --print-key"))?;
        ensure!(!key.contains('\n'), "more than a key was printed: {key}");
        let works = || self.post(&key, &json!("json"));
        wait_until("the console answers", AGENT_TIMEOUT, || {
            Ok(works().is_ok_and(|(status, _)| status == 200))
        })
        .with_context(|| format!("{:?}", works()))?;
        Ok(key)
    }

    /// Returns a link for one browser.
    pub(super) fn link(&self, arguments: &str) -> Result<String> {
        let printed = self.ctl(&format!("console link {arguments}"))?;
        Ok(printed.lines().next_back().unwrap_or_default().to_owned())
    }

    /// Returns the shell command that sends `body` to `url`.
    pub(super) fn command(&self, url: &str, key: &str, body: &Value) -> Result<String> {
        let file = format!("body{}.json", self.files.fetch_add(1, Ordering::Relaxed));
        self.workspace.write(&file, &body.to_string())?;
        Ok(format!(
            "{CURL} -H 'Authorization: Bearer {key}' -H 'Content-Type: application/json' -d @{file} {url}"
        ))
    }

    /// Runs a command of curl. Returns the status and the body.
    pub(super) fn send(&self, command: &str) -> Result<(u16, String)> {
        let run = self
            .workspace
            .shell(&format!("{command} -w '\\n%{{http_code}}'"))?
            .succeeded()?;
        let (body, status) = run.output.rsplit_once('\n').context("no status")?;
        Ok((status.parse()?, body.to_owned()))
    }

    pub(super) fn post(&self, key: &str, request: &Value) -> Result<(u16, String)> {
        self.send(&self.command(&format!("{}/api", self.url), key, request)?)
    }

    pub(super) fn run(&self, key: &str, action: &Value) -> Result<Output> {
        let (status, body) = self.post(key, &json!({ "run": { "action": action } }))?;
        ensure!(status == 200, "{action} gets {status}: {body}");
        Output::parse(&body)
    }

    /// Returns the command that writes the log of an app into `file`, and the line `ended` once the console has ended it.
    pub(super) fn follow(&self, key: &str, app: &str, file: &str) -> Result<String> {
        let command = self.command(&format!("{}/api", self.url), key, &json!({ "log": app }))?;
        Ok(format!(
            "{{ {command} -m 280 && echo ended; }} >{file} 2>&1"
        ))
    }

    pub(super) fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.workspace.folder().join(file)).unwrap_or_default()
    }

    pub(super) fn audit(&self) -> Result<Vec<Value>> {
        Ok(serde_json::from_str(&self.ctl("console audit --json")?)?)
    }

    /// Fails unless the trail has this entry.
    pub(super) fn expect_audited(&self, by: &str, action: &str, outcome: &str) -> Result<()> {
        let entries = self.audit()?;
        let fits =
            |one: &Value| one["by"] == by && one["action"] == action && one["outcome"] == outcome;
        ensure!(
            entries.iter().any(fits),
            "{by}, {action}, {outcome} is not in {entries:#?}"
        );
        Ok(())
    }
}

impl Output {
    fn parse(body: &str) -> Result<Self> {
        let mut output = Self::default();
        for line in body.lines().filter(|line| !line.is_empty()) {
            let message: Value = serde_json::from_str(line).with_context(|| body.to_owned())?;
            let texts = [
                ("stdout", &mut output.stdout),
                ("stderr", &mut output.stderr),
                ("note", &mut output.notes),
            ];
            for (kind, text) in texts {
                text.extend(message[kind].as_str().map(|line| format!("{line}\n")));
            }
            output.exit = message["exit"].as_i64().or(output.exit);
        }
        Ok(output)
    }
}

/// Checks the output, the exit code and the limits of a command. `kind` is `exec` or `device_exec`. `processes` returns
/// the command lines on the target.
pub(super) fn expect_bounded_commands(
    console: &Console,
    key: &str,
    (kind, target): (&str, &str),
    processes: impl Fn() -> Result<String>,
) -> Result<()> {
    let run = |line: &str, seconds: u64| {
        console.run(
            key,
            &json!({ kind: { "target": target, "line": line, "timeout_seconds": seconds } }),
        )
    };
    let output = run(r#"sh -c 'echo "$0"; echo err >&2; exit 3' 'a b;$x'"#, 60)?;
    ensure!(
        (&*output.stdout, &*output.stderr, output.exit) == ("a b;$x\n", "err\n", Some(3)),
        "{output:?}"
    );

    let output = run("sh -c 'yes 0123456789abcde | head -c 3000000'", 60)?;
    let remarks = output.notes + &output.stderr;
    ensure!(
        output.stdout.len() == 64 << 10 && remarks.contains("cut after 64 KiB"),
        "{} bytes: {remarks}",
        output.stdout.len()
    );

    let output = run("sh -c 'echo begun; exec sleep 777'", 8)?;
    ensure!(
        output.stdout == "begun\n" && output.exit == Some(124),
        "{output:?}"
    );
    wait_until("the command is gone", AGENT_TIMEOUT, || {
        Ok(!processes()?.contains("sleep 777"))
    })
}
