//! Tests what the agents do when a program, a forward or a NIC fails after the rollout.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::address::{WEB, client, target};
use super::client::Client;
use crate::lab::{Incus, Lab, Member, NETWORK, VERSION_1};
use crate::process::{self, tool, wait_until};
use crate::scenario::Context;
use crate::scenarios::agent::site::{AGENT_TIMEOUT, Site, quick_agent};
use crate::scenarios::exec_in;
use crate::workspace::Run;

/// The published aim for the default interval.
const AIM: Duration = Duration::from_secs(40);

/// Answers with the workload's name, or with 500 while `/dev/sick` exists. A restart empties `/dev`.
const PATH: &str = "/cgi-bin/health";
const SCRIPT: &str = r"#!/bin/sh\n[ ! -e /dev/sick ] || echo Status: 500 Sick\necho Content-Type: text/plain\necho\nbusybox hostname\n";

const CHECK_FAILS: &str = "its http check fails";

const DROP_FORWARDED: &str = "add table ip other; add chain ip other forward { type filter hook forward priority 0; policy drop; }";
const REJECT_FORWARDED: &str = "add rule ip other forward reject";

/// Returns the command that sends a signal to the second web server. Its container keeps running without it.
fn signal(name: &str) -> String {
    format!(
        "for p in /proc/[0-9]*; do ! busybox grep -q '808[0]' $p/cmdline || kill -{name} ${{p#/proc/}}; done; true"
    )
}

struct Stage {
    site: Site,
    web: Client,
    /// Whether the checks run at their default interval, instead of every second.
    is_slow: bool,
}

pub(super) fn run(context: &Context, members: usize, incus: Incus) -> Result<()> {
    let lab = Lab::up_with(&format!("unhealthy{members}"), members, incus)?;
    let mut site = Site::new(context, lab, &quick_agent())?;
    site.workspace.inside(site.lab.operator()?);
    let stage = Stage {
        web: client(&site, WEB)?,
        is_slow: context.kill_every == 1,
        site,
    };
    stage.deploy("report", "5s")?.says_not("doesn't answer")?;
    for (what, command, reason) in [
        ("killed", signal("KILL"), "Connection refused"),
        ("frozen", signal("STOP"), "within 5 s"),
        ("answering 500", ": >/dev/sick".to_owned(), "answered 500"),
    ] {
        let failed = stage.fail(what, &command)?;
        stage.expect_report(&failed, reason)?;
        if members > 1 {
            // A client on the member of the unhealthy replica must reach the healthy one too.
            exec_in(
                &stage.site.observer,
                &failed,
                &format!("timeout 5 wget -q -O /dev/null http://{WEB}{PATH}"),
            )?;
        }
        stage.site.incus(&format!("restart --force {failed}"))?;
        stage.site.wait_until_settled()?;
    }
    stage.restart()?;
    stage.lose_the_forward()?;
    stage.lose_the_interface()?;
    stage.close_the_firewalls()?;
    stage.site.workspace.destroy()?.succeeded()?;
    let networks = stage.site.observer.get("/1.0/networks")?.to_string();
    ensure!(
        !networks.contains("homelab-"),
        "a bridge is left: {networks}"
    );
    Ok(())
}

impl Stage {
    fn deploy(&self, on_failure: &str, drain: &str) -> Result<Run> {
        let interval = if self.is_slow { "null" } else { "\"1s\"" };
        self.site.deploy(&format!(
            r#"{agent}
resource "homelab_app" "web" {{
  name     = "web"
  type     = "generic-stateless"
  replicas = 2
  image    = {{ alias = "{VERSION_1}" }}
  files    = {{ "/www{PATH}" = {{ content = "{SCRIPT}", mode = "0755" }} }}
  service  = {{ ports = ["80:8080"], address = "{WEB}", drain = "{drain}" }}
  workload = {{ environment = {{ PORT = "8080" }}, devices = {{ eth0 = {{ type = "nic", network = "{NETWORK}" }} }} }}
  health = {{
    check            = {{ http = {{ port = 8080, path = "{PATH}" }} }}
    min_healthy_time = "1s"
    interval         = {interval}
    on_failure       = "{on_failure}"
  }}
}}
"#,
            agent = quick_agent()
        ))
    }

    /// Waits until a workload other than `old` answers at the address. Returns its name.
    fn await_answer(&self, what: &str, old: &str) -> Result<String> {
        let (since, mut answer) = (Instant::now(), None);
        let waited = wait_until(what, AGENT_TIMEOUT, || {
            let ask = || {
                self.web
                    .get_within(PATH, Duration::from_millis(500))
                    .ok()
                    .filter(|name| name != old)
            };
            // The kernel may still track a series of source ports, and send them to the forward's earlier target.
            answer = (0..20).try_fold(String::new(), |_, _| ask());
            Ok(answer.is_some())
        });
        waited.with_context(|| self.site.logs())?;
        eprintln!("{what}: the address answers after {:.1?}", since.elapsed());
        answer.context("no answer")
    }

    /// Runs a command in the serving workload, and waits for the other replica. Returns the failed workload.
    fn fail(&self, what: &str, command: &str) -> Result<String> {
        let old = self.await_answer("before", "")?;
        exec_in(&self.site.observer, &old, command)?;
        let since = Instant::now();
        self.await_answer(what, &old)?;
        ensure!(
            !self.is_slow || since.elapsed() < AIM,
            "{what}: {:?}\n{}",
            since.elapsed(),
            self.site.logs()
        );
        Ok(old)
    }

    fn expect_report(&self, failed: &str, reason: &str) -> Result<()> {
        // The address can leave first: the probe of a frozen program's endpoint gives up sooner than its check.
        self.site.reports(CHECK_FAILS)?;
        let (is_fine, status) = self.site.try_ctl("status")?;
        let words = [&format!("Workload {failed}"), CHECK_FAILS, reason, "Since:"];
        ensure!(
            !is_fine && words.iter().all(|word| status.contains(word)),
            "{failed}: {status}\n{}",
            self.site.logs()
        );
        // The agent may still be writing the forward.
        self.site.until("the plan is empty", || {
            Ok(self.site.workspace.plan()?.code == Some(0))
        })?;
        self.site
            .workspace
            .expect_empty_plan()?
            .says("App web is degraded")?
            .says(failed)
            .map(drop)
    }

    fn restart(&self) -> Result<()> {
        let before = self.site.observer.workloads("web")?;
        self.deploy("restart", "5s")?;
        let failed = self.fail("killed, with restart", &signal("KILL"))?;
        self.site.wait_until_settled()?;
        let status = self.site.ctl("status")?;
        ensure!(
            status.contains(&format!("restarted workload {failed} once")),
            "{status}"
        );
        ensure!(
            self.site.observer.workloads("web")?.len() == 2
                && before.iter().any(|one| one.name == failed)
        );
        Ok(())
    }

    /// Returns the member that answers for the address.
    fn holder(&self) -> Result<&Member> {
        match self.site.lab.members() {
            [only] => Ok(only),
            _ => Ok(target(&self.site, "web")?.1),
        }
    }

    fn lose_the_forward(&self) -> Result<()> {
        let member = self.holder()?;
        let chains = nft(member, "list chains")?;
        let chain = chains.split_whitespace().find(|word| {
            word.starts_with("fwdprert.homelab-") || *word == format!("fwdprert.{NETWORK}")
        });
        nft(
            member,
            &format!(
                "flush chain inet incus {}",
                chain.context("Incus has no chain for forwards")?
            ),
        )?;
        self.await_answer("a lost forward", "")?;
        self.site.wait_until_settled()
    }

    fn lose_the_interface(&self) -> Result<()> {
        for member in self.site.lab.members() {
            member.recreate_interface()?;
        }
        // A client that is switched on now has to ask for the address.
        process::run(&mut tool(
            "ip",
            &[
                "-n",
                self.site.lab.operator()?,
                "neighbour",
                "flush",
                "dev",
                "eth0",
            ],
        ))?;
        self.await_answer("a new interface", "")?;
        self.site.wait_until_settled()
    }

    /// A firewall must not count as a failure of the workloads, which the agent would restart.
    fn close_the_firewalls(&self) -> Result<()> {
        let (members, observer) = (self.site.lab.members(), &self.site.observer);
        let pids = || {
            observer
                .workloads("web")?
                .iter()
                .map(|one| observer.pid(&one.name))
                .collect::<Result<Vec<_>>>()
        };
        let before = pids()?;
        members
            .iter()
            .try_for_each(|member| nft(member, DROP_FORWARDED).map(drop))?;
        self.site.reports("no firewall drops forwarded packets")?;
        members
            .iter()
            .try_for_each(|member| nft(member, REJECT_FORWARDED).map(drop))?;
        self.site.reports("is unknown")?;
        self.deploy("restart", "6s")?
            .says(&format!("App web doesn't answer at {WEB}:80"))?
            .says("firewall")?;
        let (_, status) = self.site.try_ctl("status")?;
        ensure!(
            pids()? == before && !status.contains("is unhealthy"),
            "{}",
            self.site.logs()
        );
        // The agent's rollouts must still work, although its NIC doesn't reach the new workload.
        let deleted = observer.workloads("web")?.remove(0).name;
        self.site.incus(&format!("delete --force {deleted}"))?;
        self.site.until("the successor has passed its check", || {
            let successor = observer.instance(&deleted.replace("-g0", "-g1"))?;
            Ok(!successor["config"]["user.homelab-ops.healthy-since"].is_null())
        })?;
        members
            .iter()
            .try_for_each(|member| nft(member, "delete table ip other").map(drop))?;
        self.site.wait_until_settled()
    }
}

fn nft(member: &Member, command: &str) -> Result<String> {
    process::run(&mut member.tool("nft", &[command])?)
}
