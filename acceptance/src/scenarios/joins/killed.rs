//! Kills the provider just before or after a request of a bootstrap, join or removal, and checks that the next apply
//! recovers. The scenarios do this for a few requests. `make soak` does it for every write, with [`sweep`].

mod act;

use anyhow::{Context as _, Result, bail, ensure};

use super::site::Site;
use crate::lab::Incus;
use crate::pair::ClientCertificate;
use crate::proxy::{Fault, Proxy, RecordedRequest, RequestFilter, Trap, TrapTiming};
use crate::scenario::Context;
use crate::scenarios::KillOutcome;

pub(crate) use act::MemberOperation;

/// The write at which to kill the provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KillPoint {
    /// The write with this number, starting at 1.
    Nth(usize),
    /// The first request with this method and this path.
    At(&'static str, &'static str),
}

/// Kills the provider after the last write request of an operation.
const LAST: (TrapTiming, KillPoint) = (TrapTiming::After, KillPoint::Nth(usize::MAX));

/// Kills the provider during a join: after the token request, around the join request, and after the last write.
pub(super) fn join(context: &Context) -> Result<()> {
    let places = [
        (
            TrapTiming::After,
            KillPoint::At("POST", "/1.0/cluster/members"),
        ),
        (TrapTiming::Before, KillPoint::At("PUT", "/1.0/cluster")),
        (TrapTiming::After, KillPoint::At("PUT", "/1.0/cluster")),
        LAST,
    ];
    chosen(context, "killed", MemberOperation::Join, &places)
}

/// Kills the provider during a bootstrap: before and after it enables clustering, and after its last write.
pub(super) fn bootstrap(context: &Context) -> Result<()> {
    let places = [
        (TrapTiming::Before, KillPoint::At("PUT", "/1.0/cluster")),
        (TrapTiming::After, KillPoint::At("PUT", "/1.0/cluster")),
        LAST,
    ];
    chosen(context, "kill-first", MemberOperation::Bootstrap, &places)
}

/// Kills the provider during a member's removal: after the evacuation request, and after the delete request.
pub(super) fn removal(context: &Context) -> Result<()> {
    let places = [
        (
            TrapTiming::After,
            KillPoint::At("POST", "/1.0/cluster/members/m2/state"),
        ),
        (
            TrapTiming::After,
            KillPoint::At("DELETE", "/1.0/cluster/members/m2"),
        ),
    ];
    chosen(context, "kill-last", MemberOperation::Removal, &places)
}

fn chosen(
    context: &Context,
    slug: &str,
    act: MemberOperation,
    places: &[(TrapTiming, KillPoint)],
) -> Result<()> {
    let stage = KillFixture::set(context, slug, act, Incus::V6)?;
    for (moment, place) in places {
        stage.kill(*moment, *place, Fault::KillClient)?;
    }
    stage.tear_down()
}

/// Kills the provider at every write of an operation, one write per attempt.
pub(crate) fn sweep(
    context: &Context,
    slug: &str,
    (act, incus): (MemberOperation, Incus),
    moment: TrapTiming,
    deed: Fault,
) -> Result<Vec<KillOutcome>> {
    let stage = KillFixture::set(context, slug, act, incus)?;
    let mut steps = Vec::new();
    for (index, at) in stage.requests.iter().enumerate() {
        let imported = stage.kill(moment, KillPoint::Nth(index + 1), deed)?;
        let at = at.clone();
        steps.push(KillOutcome { at, imported });
    }
    stage.tear_down()?;
    Ok(steps)
}

/// The test machines for one bootstrap, join or removal, and the proxy that intercepts requests to them.
struct KillFixture {
    act: MemberOperation,
    site: Site,
    proxy: Proxy,
    /// The writes that the operation sends when it is not interrupted.
    requests: Vec<RecordedRequest>,
}

impl KillFixture {
    fn set(
        context: &Context,
        slug: &str,
        act: MemberOperation,
        incus: Incus,
    ) -> Result<KillFixture> {
        let site = act.site(context, slug, incus)?;
        let members: Vec<_> = site.lab.members().iter().collect();
        let proxy = site.intercept(&members)?;
        let metrics = ClientCertificate::new(2200)?.certificate;
        site.workspace.write("metrics.crt", &metrics)?;
        act.prepare(&site)?;
        proxy.clear();
        act.perform(&site)?.succeeded()?;
        let requests = proxy.mutations();
        ensure!(!requests.is_empty(), "{act:?} makes no request at all");
        act.check(&site).context("checking the uninterrupted run")?;
        act.reset(&site)?;
        Ok(KillFixture {
            act,
            site,
            proxy,
            requests,
        })
    }

    fn number(&self, place: KillPoint) -> Result<usize> {
        match place {
            KillPoint::Nth(nth) => Ok(nth.min(self.requests.len())),
            KillPoint::At(method, path) => {
                let is_it = |seen: &RecordedRequest| {
                    seen.method == method && seen.target.split('?').next() == Some(path)
                };
                let found = self.requests.iter().position(is_it);
                let found =
                    found.with_context(|| format!("no {method} {path} in {:#?}", self.requests))?;
                Ok(found + 1)
            }
        }
    }

    /// Kills the provider once, and recovers with another apply. Returns whether the recovery needed an import.
    fn kill(&self, moment: TrapTiming, place: KillPoint, deed: Fault) -> Result<bool> {
        let (act, site) = (self.act, &self.site);
        let nth = self.number(place)?;
        self.proxy
            .arm(Trap::new(RequestFilter::Mutating, nth, moment, deed));
        let killed = act.perform(site)?;
        let Some(at) = self.proxy.disarm() else {
            bail!(
                "nothing was killed at request {nth} of {:?}: {}",
                self.requests,
                killed.describe()
            );
        };
        let told = || {
            format!(
                "{act:?} killed {moment:?} request {nth} ({at}), which said:\n{}",
                killed.error()
            )
        };
        let mut again = act.perform(site)?;
        let imported = again.code != Some(0) && act.import(site, &again).with_context(told)?;
        if imported {
            again = act.perform(site)?;
        }
        let again = again.succeeded().with_context(told)?;
        act.check(site)
            .with_context(told)
            .with_context(|| again.describe())?;
        act.reset(site)?;
        Ok(imported)
    }

    fn tear_down(self) -> Result<()> {
        drop(self.proxy);
        self.site.down()
    }
}
