//! Validates the certificates that a `homelab_trust` declares against those that the cluster already trusts.

use domain_fleet::store::trust::{Certificates, Managed, Purpose, TrustRecord};
use domain_spec::value::certificate::expiry;
use domain_spec::value::issue::Issue;

use super::ObservedTrust;

/// Reports the declared certificates that have expired, or that the cluster already trusts with other rights.
pub fn refusals(record: &TrustRecord, seen: &ObservedTrust) -> Vec<Issue> {
    let conflict = |(fingerprint, one): (&String, &Managed)| {
        let (entry, (_, kind)) = (seen.store.get(fingerprint)?, one.purpose.entry()?);
        let is_limited = entry.is_restricted && one.purpose == Purpose::BreakGlass;
        (entry.kind != kind || is_limited).then(|| {
            Issue::new(
                [],
                format!("Incus trusts the {} with other rights", one.purpose),
                format!(
                    "`incus config trust list` shows it as {:?}. Use another certificate, or run `incus config trust remove \
                     {fingerprint:.12}`. Nothing was changed.",
                    entry.name
                ),
            )
        })
    };
    let expired = |(fingerprint, one): (&String, &Managed)| {
        let is_new = one.purpose.entry().is_some() && !seen.store.contains_key(fingerprint);
        (is_new && expiry(&one.pem)? < seen.at).then(|| {
            Issue::new(
                [],
                format!("The {} has expired", one.purpose),
                "Make a new one, as the guide \"Access and certificates\" says. Nothing was changed.",
            )
        })
    };
    let declared = record.declared.iter();
    declared
        .filter_map(|one| conflict(one).or_else(|| expired(one)))
        .collect()
}

/// Warns if the apply will trust a certificate that an earlier apply has revoked, or that has been the joiner
/// certificate until now.
pub fn reused(stored: &TrustRecord, declared: &Certificates, seen: &ObservedTrust) -> Vec<Issue> {
    let warning = |(fingerprint, one): (&String, &Managed)| {
        let detail = match stored.declared.get(fingerprint) {
            Some(before) if before.purpose == Purpose::Joiner => {
                "It is the joiner certificate, whose key the agent may have. Check that you haven't swapped two files."
            }
            None if stored.retired.contains_key(fingerprint) => {
                "An earlier apply has revoked it. Check that the configuration and the files are the newest ones."
            }
            _ => return None,
        };
        let summary = format!(
            "The apply will trust {fingerprint:.12} as the {}",
            one.purpose
        );
        Some(Issue::new([], summary, detail))
    };
    let is_new = |(fingerprint, one): &(&String, &Managed)| {
        one.purpose.entry().is_some() && !seen.store.contains_key(*fingerprint)
    };
    declared.iter().filter(is_new).filter_map(warning).collect()
}

/// Warns about break-glass certificates from install seeds that the cluster trusts, but that are not in `record`.
pub fn unmanaged(record: &TrustRecord, seen: &ObservedTrust) -> Vec<Issue> {
    let is_managed =
        |one: &String| record.declared.contains_key(one) || record.retired.contains_key(one);
    let others = seen.store.iter();
    others
        .filter(|(fingerprint, entry)| entry.name.ends_with("break-glass") && !is_managed(fingerprint))
        .map(|(fingerprint, entry)| {
            Issue::new(
                [],
                format!("The cluster also trusts the certificate {:?}", entry.name),
                format!(
                    "The provider removes only certificates that this resource has had. To revoke {fingerprint:.12}, set it as \
                     `break_glass_certificate` and apply, then set the new one and apply again."
                ),
            )
        })
        .collect()
}
