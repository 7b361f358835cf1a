//! Writes network forwards, and makes sure that the kernel applies them.
//!
//! Incus has two problems here. It ignores `If-Match`, so one process can overwrite the ports of another. And if two
//! changes on one member overlap, the kernel can keep the older rules, although Incus answers 200 and shows the new
//! rules. So each change is written twice with a pause in between. Each write follows a read, and a final read confirms
//! the result.

use core::time::Duration;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use domain_fleet::observation::network::{ForwardKey, Rule, Share};
use domain_spec::service::{Port, stable_hash};
use domain_spec::value::issue::Issue;
use domain_workloads::service::check;
use domain_workloads::service::routes::Route;
use futures_util::future::join_all;
use incus::instance;
use incus::network::forward::{self, ForwardPut};
use tokio::time::sleep;

use super::{answering, hand_over, in_use, marks, on, owner};
use crate::clock;
use crate::context::fence::Fence;
use crate::error::{Error, RolloutError};

/// The maximum number of tries when another process overwrites a change.
const MAX_ROUNDS: usize = 10;

/// The maximum number of tries to point a forward at a new workload, before that workload counts as unreachable.
const MAX_SWITCHES: usize = 3;

/// The pause between writing a forward and reading it back. Without it, the read could miss a competing write.
const SETTLE: Duration = Duration::from_millis(500);

/// Writes the app's ports into each route's forward. Returns the new workloads that are unreachable through a forward.
/// `is_followed`: the app's address follows a live migration.
pub(crate) async fn forward(
    fence: &Fence<'_>,
    app: &str,
    routes: &[Route],
    is_followed: bool,
) -> Result<Vec<String>, Error> {
    // A route with `hands_over` makes its member pass the address to another member, whose forward must exist by
    // then. So write those routes last.
    let (leaving, others): (Vec<&Route>, Vec<&Route>) =
        routes.iter().partition(|route| route.hands_over);
    let mut unreachable = Vec::new();
    for routes in [others]
        .into_iter()
        .chain(leaving.into_iter().map(|route| vec![route]))
    {
        let switches = routes
            .into_iter()
            .map(|route| Writer::new(fence, app, route, is_followed).switch(route));
        for switched in join_all(switches).await {
            unreachable.extend(switched?);
        }
    }
    Ok(unreachable)
}

/// Sets the `ipv4.address` of a NIC, and optionally its `hwaddr`. A NIC from a profile is copied to the instance.
pub(crate) async fn pin(
    fence: &Fence<'_>,
    name: &str,
    device: &str,
    address: Ipv4Addr,
    hwaddr: Option<domain_spec::value::mac::Mac>,
) -> Result<(), Error> {
    let project = &fence.cluster().project;
    let instance = fence
        .cluster()
        .client
        .send(instance::get(project, name))
        .await?;
    let mut devices = instance.expanded_devices.clone().unwrap_or_default();
    devices.retain(|name, _| name == device);
    for settings in devices.values_mut() {
        settings.insert("ipv4.address".to_owned(), address.to_string());
        settings.extend(hwaddr.map(|hwaddr| ("hwaddr".to_owned(), hwaddr.to_string())));
    }
    fence
        .send(instance::patch_devices(
            project,
            &instance,
            &devices,
            &BTreeMap::new(),
        ))
        .await
}

/// Writes one app's ports in one forward.
struct Writer<'a> {
    fence: &'a Fence<'a>,
    app: &'a str,
    owner: String,
    listen: &'a ForwardKey,
    is_on_host: bool,
    /// Whether a migrating VM can arrive with open connections. An evacuated member keeps its forward until the VM
    /// returns.
    needs_snat: bool,
}

impl<'a> Writer<'a> {
    fn new(fence: &'a Fence<'a>, app: &'a str, route: &'a Route, is_followed: bool) -> Self {
        let owner = owner(&fence.cluster().project, app);
        Self {
            fence,
            app,
            owner,
            listen: &route.listen,
            is_on_host: route.is_on_host,
            needs_snat: is_followed && !route.is_on_host && !route.rules.is_empty(),
        }
    }

    /// Writes the rules of `route` into the forward. If a port accepted connections before the write and no longer
    /// does, returns the name of the new workload.
    async fn switch(self, route: &Route) -> Result<Option<String>, Error> {
        let dialer = self.fence.context.dialer();
        if route.hands_over {
            self.hand_over().await;
        }
        let put = self.read().await?;
        self.admit(put.as_ref(), &route.rules)?;
        let before = self.share(put.as_ref());
        if before.is_only_renamed_by(&route.rules) {
            // One write is enough. If another process overwrites it, the next pass sees that.
            let renamed = Share {
                rules: route.rules.clone(),
                is_pending: false,
            };
            if self.write(&renamed, Some(&before)).await? {
                return Ok(None);
            }
        }
        let (mut kept, new): (Vec<Port>, Vec<Port>) = route
            .rules
            .iter()
            .map(|rule| rule.port)
            .partition(|port| before.has(*port));
        // Check that no program on the member listens on the new ports. Skip the check if the last write of the forward
        // was interrupted: the app's own leftover rule could accept the connection, like a listening program.
        if route.is_on_host && !before.is_pending {
            let used = in_use(dialer, self.listen, new).await;
            self.refuse(
                used.into_iter()
                    .map(|port| check::used_by_program(self.listen, port))
                    .collect(),
            )?;
        }
        kept.retain(|_| route.successor.is_some());
        let expected = answering(dialer, self.listen, kept).await;
        for _ in 0..MAX_SWITCHES {
            self.write_twice(&route.rules).await?;
            if answering(dialer, self.listen, expected.clone()).await == expected {
                return Ok(None);
            }
        }
        Ok(route.successor.clone())
    }

    async fn write_twice(&self, rules: &[Rule]) -> Result<(), Error> {
        // Incus skips a write that changes nothing. So the first write sets `is_pending`, and the second clears it.
        let [first, second] = [true, false].map(|is_pending| Share {
            rules: rules.to_vec(),
            is_pending,
        });
        for _ in 0..MAX_ROUNDS {
            self.write(&first, None).await?;
            let pause = 200 + stable_hash(&format!("{} {}", self.owner, clock::now().0)) % 1000;
            sleep(Duration::from_millis(pause.into())).await;
            if self.write(&second, Some(&first)).await? {
                sleep(SETTLE).await;
                if self.share(self.read().await?.as_ref()) == second {
                    return Ok(());
                }
            }
        }
        Err(Error::Rollout(RolloutError::ForwardOverwritten {
            listen: self.listen.to_string(),
        }))
    }

    /// Writes `share` as the app's ports. Returns `false` if the current ports aren't `expected` or a write conflicts.
    async fn write(&self, share: &Share, expected: Option<&Share>) -> Result<bool, Error> {
        let cluster = self.fence.cluster();
        let ForwardKey {
            member,
            network,
            address,
        } = self.listen;
        let (project, address) = (&cluster.project, &address.to_string());
        let guard = cluster
            .shared::<super::Shared>()
            .lock_forwards(member)
            .await;
        let build = || async {
            let before = self.read().await?;
            self.admit(before.as_ref(), &share.rules)?;
            if expected.is_some_and(|expected| self.share(before.as_ref()) != *expected) {
                return Ok(None);
            }
            let request = match (before.is_some(), self.with_share(before, share)) {
                (false, Some(put)) => forward::create(project, network, address, &put),
                (true, Some(put)) => forward::put(project, network, address, &put),
                (_, None) => forward::delete(project, network, address),
            };
            Ok(Some(on(request, member)))
        };
        match self.fence.send_built(build).await {
            Err(Error::Incus(error)) if error.is_conflict() && !self.is_on_host => {
                // `recreate` briefly deletes the forward, so move the address to another member first. Release the lock
                // during the handover, so that other apps don't wait.
                drop(guard);
                self.hand_over().await;
                let _guard = cluster
                    .shared::<super::Shared>()
                    .lock_forwards(member)
                    .await;
                self.recreate(share).await
            }
            // Another process has created or deleted the forward since the read.
            Err(Error::Incus(error)) if error.is_conflict() || error.is_not_found() => Ok(false),
            sent => sent,
        }
    }

    /// Deletes the forward and creates it again, to work around Incus 7.0. If several members have a forward for the
    /// same address, Incus updates only the first member's forward and reports a conflict for the others.
    async fn recreate(&self, share: &Share) -> Result<bool, Error> {
        let ForwardKey {
            member,
            network,
            address,
        } = self.listen;
        let (project, address) = (&self.fence.cluster().project, &address.to_string());
        let Some(before) = self.read().await? else {
            return Ok(false);
        };
        self.admit(Some(&before), &share.rules)?;
        self.fence
            .send(on(forward::delete(project, network, address), member))
            .await?;
        if let Some(put) = self.with_share(Some(before), share) {
            self.fence
                .send(on(forward::create(project, network, address, &put), member))
                .await?;
        }
        Ok(true)
    }

    async fn hand_over(&self) {
        let ForwardKey {
            member, address, ..
        } = self.listen;
        hand_over(self.fence.cluster(), member.as_deref(), Some(*address)).await;
    }

    async fn read(&self) -> Result<Option<ForwardPut>, Error> {
        let cluster = self.fence.cluster();
        let request = forward::get(
            &cluster.project,
            &self.listen.network,
            &self.listen.address.to_string(),
        );
        match cluster.client.send(on(request, &self.listen.member)).await {
            Err(error) if error.is_not_found() => Ok(None),
            forward => Ok(Some(forward?.put)),
        }
    }

    fn with_share(&self, before: Option<ForwardPut>, share: &Share) -> Option<ForwardPut> {
        let put = marks::with_share(before, &self.owner, share);
        if self.needs_snat {
            put.map(marks::with_snat)
        } else {
            put
        }
    }

    fn share(&self, put: Option<&ForwardPut>) -> Share {
        put.and_then(|put| marks::read(put).shares.remove(&self.owner))
            .unwrap_or_default()
    }

    /// Fails if the forward or one of the ports belongs to another owner.
    fn admit(&self, put: Option<&ForwardPut>, rules: &[Rule]) -> Result<(), Error> {
        let ports: Vec<Port> = rules.iter().map(|rule| rule.port).collect();
        let issues = put
            .map(|put| check::check_forward(self.listen, &marks::read(put), &self.owner, &ports));
        self.refuse(issues.unwrap_or_default())
    }

    fn refuse(&self, issues: Vec<Issue>) -> Result<(), Error> {
        Error::unless_empty(self.app, issues)
    }
}
