//! The fixture of the member scenarios: machines, an operator who runs `tofu` on their network, and checks of the
//! cluster.

use std::fmt::Write as _;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::lab::{Incus, Lab, Member};
use crate::observer::Observer;
use crate::pair::ClientCertificate;
use crate::process::wait_until;
use crate::proxy::Proxy;
use crate::scenario::Context;
use crate::workspace::{RunningCommand, Workspace};

/// The default name of the fleet project.
pub(super) const FLEET: &str = "homelab";

/// A lab, the operator's workspace, and the operator's client certificate.
pub(crate) struct Site {
    pub(crate) lab: Lab,
    pub(crate) workspace: Workspace,
    pub(crate) operator: ClientCertificate,
}

/// A builder for the HCL of a `homelab_cluster_member`.
#[derive(Clone, Debug)]
pub(crate) struct MemberConfig {
    name: String,
    at: String,
    role: &'static str,
    more: String,
}

impl MemberConfig {
    pub(crate) fn join(name: &str) -> MemberConfig {
        MemberConfig {
            name: name.to_owned(),
            at: name.to_owned(),
            role: "join",
            more: String::new(),
        }
    }

    pub(crate) fn first(name: &str) -> MemberConfig {
        MemberConfig {
            role: "bootstrap",
            ..MemberConfig::join(name)
        }
    }

    /// Gives this member resource the address of `machine`, instead of the machine with the member's name.
    pub(crate) fn at(self, machine: &str) -> MemberConfig {
        MemberConfig {
            at: machine.to_owned(),
            ..self
        }
    }

    pub(crate) fn with(mut self, attribute: &str) -> MemberConfig {
        let _ = writeln!(self.more, "  {attribute}");
        self
    }
}

impl Site {
    /// Starts unconfigured machines that trust the operator.
    pub(crate) fn fresh(context: &Context, name: &str, releases: &[Incus]) -> Result<Site> {
        let site = Site::on(context, name, Lab::up_mixed(name, releases)?)?;
        let members = site.lab.members();
        members
            .iter()
            .try_for_each(|member| member.open_to(&site.operator))?;
        Ok(site)
    }

    /// Like [`Site::fresh`], and clusters the first `members` machines through the raw API.
    pub(crate) fn clustered(
        context: &Context,
        name: &str,
        releases: &[Incus],
        members: usize,
    ) -> Result<Site> {
        let site = Site::fresh(context, name, releases)?;
        site.lab.cluster(members)?;
        Ok(site)
    }

    /// Starts a cluster that has a storage pool, a network and images, and trusts the operator's certificate.
    pub(crate) fn provisioned(context: &Context, name: &str, members: usize) -> Result<Site> {
        let site = Site::on(context, name, Lab::up(name, members)?)?;
        site.operator.add_to(&site.observer())?;
        Ok(site)
    }

    /// Like [`Site::provisioned`], with one more machine that is not a member.
    pub(crate) fn with_spare_machine(
        context: &Context,
        name: &str,
        members: usize,
        incus: Incus,
    ) -> Result<Site> {
        let lab = Lab::up_with_spare_machine(name, members, incus)?;
        let site = Site::on(context, name, lab)?;
        site.operator.add_to(&site.observer())?;
        let last = site.lab.members().last();
        last.map_or(Ok(()), |last| last.open_to(&site.operator))?;
        Ok(site)
    }

    fn on(context: &Context, name: &str, lab: Lab) -> Result<Site> {
        let mut workspace = context.workspace(&format!("joins-{name}"))?;
        let operator = ClientCertificate::new(2200)?;
        configure_workspace(&mut workspace, lab.operator()?, &operator)?;
        Ok(Site {
            lab,
            workspace,
            operator,
        })
    }

    /// Creates a second workspace for the operator, with its own state.
    pub(crate) fn another(&self, context: &Context, name: &str) -> Result<Workspace> {
        let mut workspace = context.workspace(&format!("joins-{name}"))?;
        configure_workspace(&mut workspace, self.lab.operator()?, &self.operator)?;
        Ok(workspace)
    }

    /// Returns an observer for the first machine.
    pub(crate) fn observer(&self) -> Observer {
        self.lab.observer()
    }

    /// Writes a configuration that declares `members`. The provider's endpoints are the machines in `through`.
    pub(crate) fn declare(&self, through: &[&str], members: &[MemberConfig]) -> Result<()> {
        self.declare_beside(through, members, "")
    }

    /// Like [`Site::declare`], with further HCL.
    pub(crate) fn declare_beside(
        &self,
        through: &[&str],
        members: &[MemberConfig],
        beside: &str,
    ) -> Result<()> {
        let text = self.text(through, members)?;
        self.workspace.main(&format!("{text}{beside}"))
    }

    /// Renders the provider block and the member resources.
    pub(crate) fn text(&self, through: &[&str], members: &[MemberConfig]) -> Result<String> {
        let endpoint = |name: &&str| Ok(self.lab.member(name)?.https());
        let endpoints = through.iter().map(endpoint).collect::<Result<Vec<_>>>()?;
        let mut text = format!(
            "provider \"homelab\" {{\n  strict = false\n  endpoints = {endpoints:?}\n{CLIENT}}}\n"
        );
        for MemberConfig {
            name,
            at,
            role,
            more,
        } in members
        {
            let address = self.lab.member(at)?.address();
            let _ = write!(
                text,
                "resource \"homelab_cluster_member\" \"{name}\" {{\n  name    = \"{name}\"\n  address = \"{address}\"\n  \
                 role    = \"{role}\"\n{more}}}\n"
            );
        }
        Ok(text)
    }

    /// Asks the member `through` for the member list, and expects exactly `names`, all Online. Also runs `expect_tidy`.
    pub(crate) fn expect_members(&self, through: &Member, names: &[&str]) -> Result<()> {
        let observer = through.observer();
        let listed = observer.list("/1.0/cluster/members?recursion=1")?;
        let mut seen: Vec<String> = listed
            .iter()
            .map(|member| {
                format!("{} {}", member["server_name"], member["status"]).replace('"', "")
            })
            .collect();
        seen.sort();
        let expected: Vec<String> = names.iter().map(|name| format!("{name} Online")).collect();
        ensure!(seen == expected, "members are {seen:?}, not {expected:?}");
        expect_tidy(&observer, names)
    }

    /// Checks that an apply succeeds, that the cluster then has exactly these members, and that the next plan is empty.
    pub(crate) fn apply_to_members(&self, names: &[&str]) -> Result<()> {
        self.workspace.apply()?.succeeded()?;
        self.expect_members(self.lab.first(), names)?;
        self.workspace.expect_empty_plan().map(drop)
    }

    /// Starts a proxy that intercepts the operator's requests to these members.
    pub(crate) fn intercept(&self, members: &[&Member]) -> Result<Proxy> {
        members.iter().try_for_each(|one| self.lab.divert(one))?;
        Proxy::start_https(&self.lab, members, &self.operator)
    }

    /// Starts an apply, and waits until it has sent a join request through `proxy` or has exited.
    pub(crate) fn start_join(&self, proxy: &Proxy) -> Result<RunningCommand> {
        let mut apply = self.workspace.start_apply()?;
        let what = "the provider sends the join request";
        wait_until(what, Duration::from_secs(90), || {
            let seen = proxy.mutations();
            Ok(apply.has_ended()? || seen.iter().any(|seen| seen.target == "/1.0/cluster"))
        })?;
        Ok(apply)
    }

    /// Reinstalls a machine, and makes it trust the operator again.
    pub(crate) fn reinstall(&self, machine: &Member) -> Result<()> {
        machine.reinstall()?;
        machine.open_to(&self.operator)
    }

    /// Removes a member from the cluster by force, and reinstalls its machine.
    pub(crate) fn start_over(&self, member: &Member) -> Result<()> {
        member.power_off()?;
        let path = format!("/1.0/cluster/members/{}?force=1", member.name());
        self.observer().remove(&path)?;
        self.reinstall(member)
    }

    /// Deletes a member's stored revisions (the profiles `member.<name>.r<number>`) from the fleet project.
    pub(crate) fn forget_entries(&self, name: &str) -> Result<()> {
        let observer = self.observer();
        let (prefix, names) = (format!("member.{name}.r"), observer.profile_names(FLEET)?);
        for entry in names.iter().filter(|entry| entry.starts_with(&prefix)) {
            let path = format!("/1.0/profiles/{entry}?project={FLEET}");
            observer.request("DELETE", &path, None)?;
        }
        Ok(())
    }

    pub(crate) fn down(self) -> Result<()> {
        self.lab.down()
    }
}

/// Runs the workspace's commands in the network namespace `machine`, and gives them the operator's certificate and key.
fn configure_workspace(
    workspace: &mut Workspace,
    machine: &str,
    operator: &ClientCertificate,
) -> Result<()> {
    workspace.inside(machine);
    workspace.write("client.crt", &operator.certificate)?;
    workspace.write("client.key", &operator.key)
}

/// The provider attributes for the operator's client certificate.
pub(crate) const CLIENT: &str =
    "  client_certificate = file(\"client.crt\")\n  client_key         = file(\"client.key\")\n";

/// Checks that the cluster has no stray certificate, no open join token and no pending member.
pub(crate) fn expect_tidy(observer: &Observer, names: &[&str]) -> Result<()> {
    let certificates = observer.list("/1.0/certificates?recursion=1")?;
    let servers = certificates.iter().filter(|one| one["type"] == "server");
    let mut trusted: Vec<&str> = servers.filter_map(|one| one["name"].as_str()).collect();
    trusted.sort_unstable();
    ensure!(
        trusted == names,
        "the trusted servers are {trusted:?}, not {names:?}"
    );
    let clients = certificates.iter().filter(|one| one["type"] == "client");
    ensure!(
        clients.count() == 1,
        "expected one client certificate: {certificates:#?}"
    );
    let tokens = tokens(observer)?;
    ensure!(tokens.is_empty(), "tokens are left: {tokens:#?}");
    let half = query(observer, "SELECT name FROM nodes WHERE state != 0")?;
    ensure!(half.is_empty(), "pending members remain: {half:#?}");
    Ok(())
}

/// Returns one Incus operation per valid join token. Skips used tokens, which Incus still lists for a few seconds.
pub(crate) fn tokens(observer: &Observer) -> Result<Vec<Value>> {
    let operations = observer.get("/1.0/operations?recursion=1&all-projects=true")?;
    let by_status = operations.as_object().into_iter().flatten();
    let all = by_status.flat_map(|(_, operations)| operations.as_array().into_iter().flatten());
    let running = all.filter(|one| one["class"] == "token" && one["status_code"] == 103);
    Ok(running.cloned().collect())
}

/// Checks that a member has its daemon volumes in the pool `local`, and that its config points to them. Incus 6.0 has
/// no volume for logs.
pub(crate) fn expect_daemon_volumes(observer: &Observer, member: &Member) -> Result<()> {
    let server = observer.get(&format!("/1.0?target={}", member.name()))?;
    let volumes: &[&str] = match member.incus() {
        Incus::V6 => &["backups", "images"],
        Incus::V7 | Incus::Os | Incus::Vms => &["backups", "images", "logs"],
    };
    for volume in volumes {
        let path = format!("/1.0/storage-pools/local/volumes/custom/{volume}");
        observer.get(&format!("{path}?target={}", member.name()))?;
        let pointed = &server["config"][format!("storage.{volume}_volume")];
        ensure!(
            pointed == &format!("local/{volume}"),
            "{} of {} is {pointed}",
            volume,
            member.name()
        );
    }
    Ok(())
}

/// Returns the fingerprints of the trusted metrics certificates.
pub(crate) fn metrics(observer: &Observer) -> Result<Vec<String>> {
    let certificates = observer.list("/1.0/certificates?recursion=1")?;
    let metrics = certificates.iter().filter(|one| one["type"] == "metrics");
    let fingerprints = metrics.filter_map(|one| one["fingerprint"].as_str());
    Ok(fingerprints.map(str::to_owned).collect())
}

pub(crate) fn resource(name: &str) -> String {
    format!("homelab_cluster_member.{name}")
}

/// Runs an SQL query on the cluster's database. This works only over a member's unix socket.
fn query(observer: &Observer, question: &str) -> Result<Vec<Value>> {
    let body = json!({ "database": "global", "query": question });
    let answer = observer.request("POST", "/internal/sql", Some(&body))?;
    let rows = answer.pointer("/metadata/Results/0/rows");
    let rows = rows.with_context(|| format!("no rows for {question}: {answer}"))?;
    Ok(rows.as_array().cloned().unwrap_or_default())
}
