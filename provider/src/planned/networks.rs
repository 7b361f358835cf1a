//! Finds conflicts between the networks of one plan. Of two conflicting resources, the one planned later reports it.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_spec::app::networking::Peer;
use domain_spec::private_network::NetworkSpec;
use domain_workloads::networking::admit::overlaps;
use domain_workloads::networking::check::{self, Claim};
use tfplugin::{Diagnostic, Diagnostics, Value};

use crate::diagnose;

/// The private networks and the apps that this process has planned.
#[derive(Default)]
pub(crate) struct PlannedNetworks(Mutex<Configuration>);

/// A value is `None` while its configuration has unknown values.
#[derive(Default)]
pub(crate) struct Configuration {
    pub(crate) networks: BTreeMap<String, Option<NetworkSpec>>,
    pub(crate) apps: BTreeMap<String, Option<Peer>>,
    /// The first app with each claim.
    claims: BTreeMap<Claim, String>,
    pub(crate) has_agent: bool,
}

impl PlannedNetworks {
    /// Records a network, and refuses a subnet that another one has.
    pub(crate) fn add_network(&self, name: &str, spec: Option<NetworkSpec>) -> Option<Diagnostic> {
        let (mut planned, cidr) = (self.lock(), spec.as_ref().and_then(|one| one.cidr));
        planned.networks.insert(name.to_owned(), spec);
        let collides = |other: &&NetworkSpec| {
            other.name != name
                && cidr
                    .zip(other.cidr)
                    .is_some_and(|(one, other)| overlaps(one, other))
        };
        let other = planned.networks.values().flatten().find(collides)?;
        let summary = format!("The private networks {} and {name} overlap", other.name);
        Some(
            Diagnostic::error(summary)
                .detail("Choose another `cidr`, or remove it.")
                .at("cidr"),
        )
    }

    /// Records an app, and returns its conflicts with the apps planned so far.
    pub(crate) fn add_app(&self, config: &Value, peer: Option<Peer>) -> Diagnostics {
        let Some(name) = config.attr("name").as_str() else {
            return Diagnostics::new();
        };
        let (planned, mut issues) = (&mut *self.lock(), Vec::new());
        planned.has_agent |= config.attr("type").as_str() == Some("agent");
        if let Some(app) = &peer {
            for claim in Claim::of(app) {
                let first = planned
                    .claims
                    .entry(claim.clone())
                    .or_insert_with(|| name.to_owned());
                issues.extend(
                    planned
                        .apps
                        .get(first)
                        .and_then(|other| claim.conflict(app, other.as_ref()?)),
                );
            }
            if let Some(Some(owner)) = app
                .networking
                .network_of
                .as_ref()
                .and_then(|owner| planned.apps.get(owner))
            {
                issues.extend(check::network_owner(app, Some(owner)));
            }
        }
        planned.apps.insert(name.to_owned(), peer);
        diagnose::issues(&issues)
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Configuration> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
