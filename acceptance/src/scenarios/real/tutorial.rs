//! Follows the tutorial on three new members like IncusOS, and then the guide for the loss of two of them. It changes only
//! the addresses and the pool's driver, and applies each seed's Incus settings instead of booting it. The provider and
//! `homelabctl` come from a release.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::getting_started::objects;
use super::page::{blocks, exports};
use crate::lab::{Incus, Lab, Member, Mirror};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::packaging::installed::Installed;
use crate::workspace::{Run, Workspace};

pub(super) const PAGE: &str = "docs/guides/three-mini-pcs.md";

struct Tutorial {
    workspace: Workspace,
    installed: Installed,
    exports: String,
    _mirror: Mirror,
    lab: Lab,
}

pub(super) fn run(context: &Context) -> Result<()> {
    Tutorial::follow(context, "tutorial").map(drop)
}

pub(super) fn rebuild(context: &Context) -> Result<()> {
    let tutorial = Tutorial::follow(context, "rebuild")?;
    let (lab, sql) = (
        &tutorial.lab,
        "homelabctl exec feeds-db -- psql -U postgres -c",
    );
    let repository = lab.rest_server()?;
    tutorial.workspace.write(
        "backup_override.tf",
        &format!(
            "resource \"homelab_stack\" \"feeds\" {{\n{}}}\n",
            repository.hcl("")
        ),
    )?;
    // The proxy may run on a lost member, so the check of the survivor needs another way to Miniflux.
    tutorial.workspace.write(
        "service_override.tf",
        "resource \"homelab_app\" \"feeds_miniflux\" {\n  service = { address = \"10.99.0.221\", ports = [\"8080\"] }\n}\n",
    )?;
    tutorial.shell(&format!(
        "{sql} 'create table kept as select 4711'; tofu apply; homelabctl backup --stack feeds"
    ))?;
    tutorial
        .shell("homelabctl doctor || true")?
        .says("app proxy has no backup")?
        .says_not("feeds has no backup")?;

    tutorial.shell("sed -i.old s/password-of/typo-of/ backup_override.tf; tofu plan; mv backup_override.tf.old backup_override.tf")?.says("stack feeds has other secrets than the configuration: RESTIC_PASSWORD")?;

    tutorial.await_automatic_failovers()?;
    let survivor = lab.observer().only_workload("feeds-db")?.location;
    lab.members()
        .iter()
        .filter(|member| member.name() != survivor)
        .try_for_each(Member::power_off)?;
    let [forget, restore] = blocks("docs/guides/reference-machines.md", "sh")?;
    tutorial
        .shell(&format!(
            "homelabctl status || echo no quorum; sleep 20; homelabctl release-leases {survivor} --yes; \
             curl --fail --max-time 5 --retry 12 --retry-all-errors 10.99.0.221:8080/healthcheck"
        ))?
        .says_all(&["no quorum", "OK"])?;
    tutorial.shell(&forget)?;
    lab.members().iter().try_for_each(Member::wipe)?;
    tutorial.install()?;
    tutorial
        .shell(&format!(
            "{restore}homelabctl backup --stack feeds; {sql} 'table kept'; tofu plan -detailed-exitcode"
        ))?
        .says("4711")?;

    tutorial.shell("tofu destroy -exclude=module.cluster; homelabctl uninstall --yes; homelabctl uninstall --delete-data --yes")?;
    let mut left = objects(&lab.observer())?;
    // Incus itself needs these volumes on each member of IncusOS.
    left.retain(|url| {
        !["backups", "images", "logs"]
            .iter()
            .any(|name| url.contains(&format!("/custom/{name}?")))
    });
    left.retain(|url| {
        [
            "homelab",
            "/images/",
            "/instances/",
            "/volumes/",
            "/forwards/",
        ]
        .iter()
        .any(|part| url.contains(part))
    });
    ensure!(
        left.is_empty() && lab.observer().list("/1.0/cluster/members")?.len() == 3,
        "left: {left:?}"
    );
    Ok(())
}

impl Tutorial {
    fn follow(context: &Context, name: &str) -> Result<Tutorial> {
        let mut workspace = context.workspace(name)?;
        let installed = Installed::from_release(context, &workspace)?;
        let lab = Lab::up_bare(name, 3, Incus::Os)?;
        // IncusOS appends the `dns.domain` of a seed to the host name.
        for (member, host) in lab.members().iter().zip(["m1", "m2", "m3.home.arpa"]) {
            member.power_off()?;
            member.set_env("LAB_HOSTNAME", Some(host));
        }
        workspace.enter(&lab);
        workspace.set_timeout(Duration::from_secs(900));
        let steps = blocks(PAGE, "sh")?;
        let ([machines, feeds, proxy], [keys, init, seeds, cluster, self_test, apps]) =
            (blocks(PAGE, "hcl")?, &steps);
        let this = Tutorial {
            workspace,
            installed,
            exports: exports(&steps),
            _mirror: lab.mirror()?,
            lab,
        };

        this.shell(&format!("{keys}{init}"))?;
        this.workspace.write("machines.tf", &machines)?;
        this.workspace.write(
            "lab_override.tf",
            "module \"cluster\" {\n  storage = { pool = \"local\", driver = \"dir\" }\n}\n",
        )?;
        this.shell(seeds)?.says("Installed homelab-ops/homelab")?;
        this.install()?;
        this.shell(&format!(
            "{cluster}age -d -i keys/media.txt recovery-keys/m2-*"
        ))?
        .says("disk-key-of-10.99.0.12")?;
        this.shell(&format!("echo try | {self_test}"))?
            .says("Tried the members: no problem")?
            .says_not("Not tried")?;
        this.workspace.write("feeds.tf", &feeds)?;
        this.workspace.write("proxy.tf", &proxy)?;
        this.shell(&format!(
            "{apps}homelabctl history; tofu fmt -check; tofu plan -detailed-exitcode"
        ))?
        .says_all(&[
            "Everything is as declared",
            "OK",
            "Without m1, the cluster keeps its quorum",
            "has joined at",
            "\"feeds.home.arpa\" = \"open to lan\"",
        ])?
        .says_not("can still be reached")?;
        ensure!(
            this.lab.observer().workloads("agent")?.len() == 3,
            "not every member has an agent"
        );
        this.await_automatic_failovers()?;
        Ok(this)
    }

    /// Waits until the stack and the proxy would fail over without a person.
    fn await_automatic_failovers(&self) -> Result<()> {
        wait_until(
            "the failovers are automatic",
            Duration::from_secs(300),
            || {
                let status = self.shell("homelabctl status --json || true")?.output;
                Ok(status.matches("\"is_automatic\": true").count() == 2)
            },
        )
    }

    fn shell(&self, script: &str) -> Result<Run> {
        self.installed
            .shell(&self.workspace, &format!("{}{script}", self.exports))?
            .succeeded()
    }

    fn install(&self) -> Result<()> {
        self.lab.members().iter().try_for_each(|member| {
            let read = format!("age -d -i keys/media.txt seeds/{}.tar.age", member.name());
            install(&self.workspace, member, &read)
        })
    }
}

/// Starts a machine as IncusOS does after its installation from the machine's seed, which the command `read` prints.
pub(super) fn install(workspace: &Workspace, member: &Member, read: &str) -> Result<()> {
    let unpack = format!("{read} | tar -xO incus.json");
    let seed: Value = serde_json::from_str(&workspace.shell(&unpack)?.succeeded()?.output)
        .context("reading the seed")?;
    member.start()?;
    member.preseed(&seed["preseed"])?;
    if seed["apply_defaults"] == true {
        let observer = member.observer();
        observer.post(
            "/1.0/storage-pools",
            &json!({ "name": "local", "driver": "dir" }),
        )?;
        let addressing =
            json!({ "ipv4.address": "10.77.0.1/24", "ipv4.nat": "true", "ipv6.address": "none" });
        observer.post(
            "/1.0/networks",
            &json!({ "name": "incusbr0", "type": "bridge", "config": addressing }),
        )?;
        let devices = json!({
            "root": { "type": "disk", "path": "/", "pool": "local" },
            "eth0": { "type": "nic", "network": "incusbr0", "name": "eth0" },
        });
        observer.request(
            "PATCH",
            "/1.0/profiles/default",
            Some(&json!({ "devices": devices })),
        )?;
    }
    Ok(())
}
