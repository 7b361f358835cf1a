//! Decides which certificates an apply of `homelab_trust` trusts and revokes, and in which order. Each step is
//! idempotent. The break-glass certificate is the operator's client certificate for emergency access.

use core::fmt;
use std::collections::BTreeSet;

use domain_fleet::store::trust::{Managed, Purpose, TrustRecord};
use domain_spec::value::issue::Issue;

use super::{ObservedTrust, outdated};

/// Where a certificate is trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Location<'a> {
    /// The trust store of Incus.
    Store,
    /// The listener that IncusOS starts on this member if Incus fails. It has its own list of trusted certificates.
    Fallback(&'a str),
}

/// A certificate of the record, with its fingerprint.
pub type Entry<'a> = (&'a str, &'a Managed);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step<'a> {
    Trust(Entry<'a>, Location<'a>),
    /// Save the certificate with this fingerprint unchanged, so that each member loads the trust store again.
    Reload(&'a str),
    /// Send a request with the key of the declared break-glass certificate to every member. No later step runs unless
    /// all accept it.
    Prove,
    Revoke(Entry<'a>, Location<'a>),
}

/// Why a retired certificate, one that is no longer declared, stays trusted for now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    InUse,
    /// The provider lacks the key of the new break-glass certificate.
    NoKey,
    MemberOffline,
    /// A destroy never removes a break-glass certificate.
    NoSuccessor,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Decision<'a> {
    pub steps: Vec<Step<'a>>,
    pub kept: Vec<(Entry<'a>, Reason)>,
}

impl<'a> Decision<'a> {
    pub fn kept_fingerprints(&self) -> BTreeSet<&'a str> {
        self.kept.iter().map(|((one, _), _)| *one).collect()
    }

    /// Returns a warning for each retired certificate that stays trusted.
    pub fn warnings(&self, seen: &ObservedTrust) -> Vec<Issue> {
        let warning = |((fingerprint, one), reason): &(Entry<'_>, Reason)| {
            let detail = match reason {
                Reason::InUse => "The provider connects with it. Put another certificate and its key into the provider block, \
                    and apply again.".to_owned(),
                Reason::NoKey => "The provider must first see that the key of its successor works. Put that key and its \
                    certificate into the provider block, or set `break_glass_key_wo`. Then apply again.".to_owned(),
                Reason::MemberOffline => format!(
                    "Its successor must first work on every member, and these are not online: {}. Start or remove them, and apply again.",
                    Vec::from_iter(seen.offline.iter().map(String::as_str)).join(", ")
                ),
                Reason::NoSuccessor => format!(
                    "A destroy never removes it. If you have another way in, run `incus config trust remove {fingerprint:.12}`."
                ),
            };
            Issue::new(
                [],
                format!("The {} {fingerprint:.12} stays trusted", one.purpose),
                detail,
            )
        };
        self.kept.iter().map(warning).collect()
    }
}

/// Decides the steps that make the observed trust match `record`. `has_key` says whether `break_glass_key_wo` is set.
pub fn decide<'a>(record: &'a TrustRecord, seen: &'a ObservedTrust, has_key: bool) -> Decision<'a> {
    let mut decision = Decision::default();
    for (fingerprint, one) in &record.declared {
        let entry = (fingerprint.as_str(), one);
        if one.purpose.entry().is_some() && !seen.store.contains_key(fingerprint) {
            decision.steps.push(Step::Trust(entry, Location::Store));
        }
        let lacking = seen.fallback.iter().filter(|(_, trusted)| {
            one.purpose == Purpose::BreakGlass && !trusted.contains(fingerprint)
        });
        let add = |(member, _): (&'a String, _)| Step::Trust(entry, Location::Fallback(member));
        decision.steps.extend(lacking.map(add));
    }
    decision.steps.extend(outdated::reload(record, seen));
    let (mut revocations, mut after_proof) = (Vec::new(), Vec::new());
    for (fingerprint, one) in &record.retired {
        let entry = (fingerprint.as_str(), one);
        let steps = locations(fingerprint, seen).map(|location| Step::Revoke(entry, location));
        let steps = Vec::from_iter(steps);
        match obstacle(entry, record, seen, has_key) {
            Some(reason) if !steps.is_empty() => decision.kept.push((entry, reason)),
            _ if one.purpose == Purpose::BreakGlass => after_proof.extend(steps),
            _ => revocations.extend(steps),
        }
    }
    decision.steps.extend(revocations);
    if !after_proof.is_empty() {
        decision.steps.push(Step::Prove);
        decision.steps.extend(after_proof);
    }
    decision
}

fn locations<'a>(fingerprint: &str, seen: &'a ObservedTrust) -> impl Iterator<Item = Location<'a>> {
    let members = seen.fallback.iter();
    let members = members.filter(|(_, trusted)| trusted.contains(fingerprint));
    let in_store = seen.store.contains_key(fingerprint);
    members
        .map(|(member, _)| Location::Fallback(member))
        .chain(in_store.then_some(Location::Store))
}

fn obstacle(
    (fingerprint, one): Entry<'_>,
    record: &TrustRecord,
    seen: &ObservedTrust,
    has_key: bool,
) -> Option<Reason> {
    let in_use = seen.in_use.as_deref();
    match (&one.purpose, record.break_glass()) {
        (Purpose::BreakGlass, None) => Some(Reason::NoSuccessor),
        _ if in_use == Some(fingerprint) => Some(Reason::InUse),
        (Purpose::BreakGlass, successor) if !has_key && in_use != successor => Some(Reason::NoKey),
        (Purpose::BreakGlass, _) if !seen.offline.is_empty() => Some(Reason::MemberOffline),
        _ => None,
    }
}

/// Prints the step for the plan.
impl fmt::Display for Step<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, (fingerprint, one), location) = match self {
            Step::Trust(entry, location) => ("trust", entry, location),
            Step::Revoke(entry, location) => ("revoke", entry, location),
            Step::Reload(_) => {
                return write!(
                    formatter,
                    "send the trusted certificates to the members that were offline"
                );
            }
            Step::Prove => return write!(formatter, "try the new break-glass key on every member"),
        };
        write!(formatter, "{verb} the {} ({fingerprint:.12})", one.purpose)?;
        match location {
            Location::Store => Ok(()),
            Location::Fallback(member) => {
                write!(formatter, " in the fallback listener of {member}")
            }
        }
    }
}
