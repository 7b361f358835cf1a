//! Tests `homelabctl release-leases` on the last of three members, which has no quorum.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::clients::LAN;
use super::fleet::{self, AUTO, DB, HOME};
use super::site::Site;
use crate::pair::ClientCertificate;
use crate::process::{self, tool};
use crate::scenario::Context;
use crate::scenarios::moves::database::now;
use crate::workspace::Run;

/// A lease ends at most 17 s after the last vote.
const LEASE_END: Duration = Duration::from_secs(18);

/// The time in which each client tries several times.
const SEVERAL_TRIES: Duration = Duration::from_secs(6);

pub(super) fn run(context: &Context) -> Result<()> {
    Site::up(context, "auto-release", &[DB])?.run(&fleet::small(AUTO), |site| {
        let before = site.checkpoint()?;
        let fingerprint = site.observer().server_info("certificate_fingerprint")?;
        let others = Vec::from_iter(
            site.lab
                .members()
                .iter()
                .filter(|member| member.name() != HOME),
        );
        site.cut_power(&others)?;
        sleep(LEASE_END);
        let closed_at = now();

        // A broadcast needs a route, which a laptop has. Nothing answers at this gateway.
        process::run(&mut tool(
            "ip",
            &[
                "-n",
                site.lab.operator()?,
                "route",
                "add",
                "default",
                "via",
                "10.99.0.1",
            ],
        ))?;
        release(site, &ClientCertificate::new(2100)?, &fingerprint)?.failed()?;
        sleep(SEVERAL_TRIES);
        for client in [LAN, HOME] {
            let write =
                site.with_writes(DB, |writes| writes.first_after(client, closed_at).cloned());
            ensure!(
                write.is_none(),
                "db answers without a majority or a valid release: {write:?}"
            );
        }

        release(site, &site.operator, &fingerprint)?.succeeded()?;
        site.wait_for_answers(now())?;
        // The release must outlast one lease.
        sleep(LEASE_END);
        site.wait_for_answers(now())?;

        site.restore_power(&others)?;
        site.expect_no_failover(&before)?;
        // The returned members have heard nothing of the release. Give them the time for a wrong failover.
        sleep(2 * LEASE_END);
        site.expect_no_failover(&before)
    })
}

fn release(site: &Site, client: &ClientCertificate, fingerprint: &str) -> Result<Run> {
    site.workspace.write("client.crt", &client.certificate)?;
    site.workspace.write("client.key", &client.key)?;
    let run = site.workspace.shell(&format!(
        r#"export HOMELAB_CLIENT_CERTIFICATE="$(cat client.crt)" HOMELAB_CLIENT_KEY="$(cat client.key)"
export HOMELAB_ENDPOINTS={} HOMELAB_SERVER_FINGERPRINTS={fingerprint}
'{}' release-leases {HOME} --yes"#,
        site.lab.member(HOME)?.https(),
        site.homelabctl.display()
    ))?;
    site.journal.note(&format!(
        "`release-leases` has ended after {:.1?}: {}",
        run.took, run.output
    ));
    Ok(run)
}
