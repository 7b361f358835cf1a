//! Bootstrap, join and removal of a member, for the scenarios that kill an apply during one of these operations.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;

use super::super::site::{MemberConfig, Site, expect_daemon_volumes, metrics, resource};
use crate::lab::Incus;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::workspace::Run;

/// The `storage` attribute of a member. The provider creates this pool and puts the Incus daemon's volumes in it.
const STORAGE: &str = "storage = { pool = \"local\", driver = \"dir\" }";

/// The attribute that makes the cluster trust a member's metrics certificate.
const METRICS: &str = "metrics_certificate = file(\"metrics.crt\")";

/// The name of a stopped instance that the test creates on m2 before it removes m2 from the cluster.
const STOPPED_INSTANCE: &str = "still";

/// The operation to interrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MemberOperation {
    /// A machine becomes a cluster of one, with storage and a metrics certificate.
    Bootstrap,
    /// A second machine joins.
    Join,
    /// The second member is evacuated and leaves.
    Removal,
}

impl MemberOperation {
    pub(super) fn site(self, context: &Context, slug: &str, incus: Incus) -> Result<Site> {
        match self {
            MemberOperation::Bootstrap => Site::fresh(context, slug, &[incus]),
            MemberOperation::Join | MemberOperation::Removal => {
                Site::clustered(context, slug, &[incus; 2], 1)
            }
        }
    }

    /// Creates the starting state of the operation.
    pub(super) fn prepare(self, site: &Site) -> Result<()> {
        match self {
            MemberOperation::Bootstrap => Ok(()),
            MemberOperation::Join => alone(site)?.succeeded().map(drop),
            MemberOperation::Removal => {
                alone(site)?.succeeded()?;
                complete(site)
            }
        }
    }

    /// Runs `tofu apply` to perform the operation. After a killed apply, call this again to finish the operation.
    pub(super) fn perform(self, site: &Site) -> Result<Run> {
        match self {
            MemberOperation::Bootstrap => {
                let first = MemberConfig::first("m1").with(STORAGE).with(METRICS);
                site.declare(&["m1"], &[first])?;
                site.workspace.apply()
            }
            MemberOperation::Join => both(site),
            MemberOperation::Removal => alone(site),
        }
    }

    /// Runs `tofu import` if the error in `refused` suggests it. That happens when the killed apply added the member to
    /// the cluster but not to the OpenTofu state. Returns whether the member was imported.
    pub(super) fn import(self, site: &Site, refused: &Run) -> Result<bool> {
        let name = match self {
            MemberOperation::Bootstrap => "m1",
            MemberOperation::Join => "m2",
            MemberOperation::Removal => return Ok(false),
        };
        let command = format!("tofu import ADDRESS {name}");
        if !refused.error().contains(&command) {
            return Ok(false);
        }
        let imported = site.workspace.import(&resource(name), name)?;
        imported.succeeded().map(|_| true)
    }

    /// Checks that the operation is complete, and that the interrupted attempt left nothing behind.
    pub(super) fn check(self, site: &Site) -> Result<()> {
        let names: &[&str] = match self {
            MemberOperation::Bootstrap | MemberOperation::Removal => &["m1"],
            MemberOperation::Join => &["m1", "m2"],
        };
        site.expect_members(site.lab.first(), names)?;
        site.workspace.expect_empty_plan()?;
        let observer = site.observer();
        let pools = observer.list("/1.0/storage-pools")?;
        ensure!(pools == ["/1.0/storage-pools/local"], "{pools:?}");
        let last = names[names.len() - 1];
        let missing = site.workspace.attributes(&resource(last))?["missing"].take();
        ensure!(missing == json!([]), "missing: {missing}");
        expect_daemon_volumes(&observer, site.lab.member(last)?)?;
        let metrics = metrics(&observer)?.len();
        let expected = usize::from(self != MemberOperation::Removal);
        ensure!(
            metrics == expected,
            "{metrics} certificates are trusted for metrics"
        );
        match self {
            MemberOperation::Removal => expect_left(site),
            MemberOperation::Bootstrap => {
                let expiry = observer.get("/1.0")?["config"]["cluster.join_token_expiry"].take();
                ensure!(expiry == "10M", "join tokens expire after {expiry}");
                Ok(())
            }
            MemberOperation::Join => Ok(()),
        }
    }

    /// Restores the starting state.
    pub(super) fn reset(self, site: &Site) -> Result<()> {
        match self {
            MemberOperation::Bootstrap => {
                site.workspace.forget(&resource("m1"))?;
                site.reinstall(site.lab.first())
            }
            MemberOperation::Join => {
                site.workspace.forget(&resource("m2"))?;
                let observer = site.observer();
                for fingerprint in metrics(&observer)? {
                    let path = format!("/1.0/certificates/{fingerprint}");
                    observer.remove(&path)?;
                }
                site.forget_entries("m2")?;
                site.start_over(site.lab.member("m2")?)?;
                site.expect_members(site.lab.first(), &["m1"])
            }
            MemberOperation::Removal => {
                // Leaving the cluster cleared the trust store of m2, so add the operator's certificate again.
                site.lab.member("m2")?.open_to(&site.operator)?;
                complete(site)
            }
        }
    }
}

/// Applies a configuration with only the first member.
fn alone(site: &Site) -> Result<Run> {
    site.declare(&["m1", "m2"], &[MemberConfig::first("m1").with(STORAGE)])?;
    site.workspace.apply()
}

/// Applies a configuration with both members.
fn both(site: &Site) -> Result<Run> {
    let joiner = MemberConfig::join("m2").with(STORAGE).with(METRICS);
    let joiner = joiner.with("on_destroy = { evacuate = true }");
    let first = MemberConfig::first("m1").with(STORAGE);
    site.declare(&["m1", "m2"], &[first, joiner])?;
    site.workspace.apply()
}

/// Prepares a removal: makes m1 and m2 members, and creates an instance on m2 that the evacuation must move.
fn complete(site: &Site) -> Result<()> {
    both(site)?.succeeded()?;
    let observer = site.observer();
    expect_daemon_volumes(&observer, site.lab.member("m2")?)?;
    if !observer.instances("default")?.is_empty() {
        observer.delete(STOPPED_INSTANCE)?;
    }
    observer.create_empty(STOPPED_INSTANCE, "?target=m2")
}

/// Checks that m2 is standalone and empty, and that the instance from m2 is now on m1.
fn expect_left(site: &Site) -> Result<()> {
    let state = site.workspace.state_of(&resource("m2"))?;
    ensure!(state.is_none(), "m2 is still in the state: {state:?}");
    let instance = site.observer().instance(STOPPED_INSTANCE)?;
    ensure!(
        instance["location"] == "m1" && instance["status"] == "Stopped",
        "{instance:#}"
    );
    let volumes = "/1.0/storage-pools/local/volumes/custom?recursion=1";
    let volumes = site.observer().list(volumes)?;
    let strays = volumes.iter().filter(|volume| volume["location"] != "m1");
    ensure!(strays.count() == 0, "volumes are left: {volumes:#?}");
    let left = site.lab.member("m2")?.observer();
    // Incus restarts on a member that was removed, so wait until it answers.
    wait_until(
        "the removed member responds",
        Duration::from_secs(90),
        || Ok(left.get("/internal/ready").is_ok() && left.get("/1.0/cluster").is_ok()),
    )?;
    let (cluster, server) = (left.get("/1.0/cluster")?, left.get("/1.0")?);
    ensure!(cluster["enabled"] == false, "{cluster:#}");
    let pools = left.list("/1.0/storage-pools")?;
    ensure!(pools.is_empty(), "pools are left: {pools:?}");
    // Incus keeps the listen addresses after a removal.
    let config = server["config"].as_object().into_iter().flatten();
    let keys: Vec<&String> = config.map(|(key, _)| key).collect();
    let others = keys.iter().filter(|key| !key.ends_with(".https_address"));
    ensure!(others.count() == 0, "keys are left: {keys:?}");
    Ok(())
}
