//! Tests applies that are killed, and concurrent applies that change the same Incus network forward.

use anyhow::{Context as _, Result, bail, ensure};

use super::site::Site;
use crate::lab::Lab;
use crate::proxy::{Fault, Proxy, RequestFilter, Trap, TrapTiming};
use crate::scenario::Context;
use crate::scenarios::{exec_in, expect_serving};

const FORWARDS: RequestFilter = RequestFilter::Below("/1.0/networks");

/// An upper bound on the requests of a rollout.
const MOST_REQUESTS: usize = 400;

/// Kills the provider after each write to a forward. `make soak` also kills the provider around every request.
pub(super) fn kills(context: &Context) -> Result<()> {
    let lab = Lab::up("kills", 1)?;
    let proxy = context.proxy("killed-service", &lab)?;
    let mut site = Site::new(context, &lab, "killed", 8103)?;
    site.endpoint = proxy.endpoint();
    site.apply()?;
    if context.kill_every == 1 {
        sweep(&mut site, &proxy, RequestFilter::All, TrapTiming::Before)?;
        sweep(&mut site, &proxy, RequestFilter::All, TrapTiming::After)?;
    }
    sweep(&mut site, &proxy, FORWARDS, TrapTiming::After)?;

    // The first write of this rollout opens the temporary port for its health check.
    site.check = "http = { port = 80, path = \"/version\" }";
    proxy.arm(Trap::new(FORWARDS, 1, TrapTiming::After, Fault::KillClient));
    site.declare()?.apply()?.failed()?;
    ensure!(
        site.count_forward_entries()? == 3,
        "expected two ports and an unfinished change"
    );
    proxy.arm(Trap::new(FORWARDS, 1, TrapTiming::After, Fault::KillClient));
    site.workspace.destroy()?.failed()?;
    proxy.clear();
    site.destroy()?;
    let left = lab.observer().list(&super::site::forwards())?;
    ensure!(left.is_empty(), "forwards are left: {left:?}");
    Ok(())
}

fn sweep(
    site: &mut Site<'_>,
    proxy: &Proxy,
    counted: RequestFilter,
    moment: TrapTiming,
) -> Result<()> {
    let client = site.client()?;
    for nth in 1..MOST_REQUESTS {
        site.next_image();
        proxy.arm(Trap::new(counted, nth, moment, Fault::KillClient));
        let run = site.declare()?.apply()?;
        let Some(at) = proxy.disarm() else {
            ensure!(nth > 2, "the rollout sent only {} such requests", nth - 1);
            return run.succeeded().map(drop);
        };
        let repaired = client.get("/version").and_then(|_| {
            site.apply()?;
            client.expect(site.image)?;
            expect_serving(&site.lab.observer(), &site.name, 1, site.image)?;
            site.workspace.expect_empty_plan()
        });
        repaired.with_context(|| format!("killed {moment:?} request {nth}, {at}"))?;
    }
    bail!("the rollout does not end within {MOST_REQUESTS} requests")
}

/// Runs three concurrent applies for 3 rounds, or 50 in `make soak`.
pub(super) fn together(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let site = |(name, port)| Site::new(context, &lab, name, port);
    let sites = [("shared-a", 8111), ("shared-b", 8112), ("shared-c", 8113)].map(site);
    let mut sites = sites.into_iter().collect::<Result<Vec<_>>>()?;
    for round in 0..if context.kill_every == 1 { 50 } else { 3 } {
        sites.iter_mut().for_each(Site::next_image);
        let applies: Vec<_> = sites
            .iter()
            .map(|site| site.declare()?.start_apply())
            .collect();
        let runs: Vec<_> = applies.into_iter().map(|apply| apply?.wait()).collect();
        for (site, run) in sites.iter().zip(runs) {
            run?.succeeded()?;
            let workload = format!("{}-g{round}", site.name);
            exec_in(
                &lab.observer(),
                &workload,
                &format!("echo {workload} >/www/name"),
            )?;
            let answer = site
                .client()?
                .get("/name")
                .with_context(|| workload.clone())?;
            ensure!(
                answer == workload,
                "the port of {workload} leads to {answer}"
            );
        }
    }
    sites.iter().try_for_each(Site::destroy)
}
