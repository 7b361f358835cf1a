//! Tracks the members that were offline during a change of the trust store.
//!
//! Each member keeps the trust store in its memory. Incus sends a change only to the members that are online, so a member
//! that returns without a reboot may still accept a revoked certificate. Any later change makes it load the whole store.

use std::collections::BTreeSet;

use domain_fleet::store::trust::TrustRecord;
use domain_spec::value::issue::Issue;

use super::ObservedTrust;
use super::step::{Location, Step};

/// Returns the step that reloads the trust store, if an outdated member is online again.
pub(super) fn reload<'a>(record: &'a TrustRecord, seen: &ObservedTrust) -> Option<Step<'a>> {
    let has_returned = !seen.outdated.is_subset(&seen.offline);
    record
        .break_glass()
        .filter(|_| has_returned)
        .map(Step::Reload)
}

/// Returns the members that are outdated after `steps`.
pub fn after(steps: &[Step<'_>], seen: &ObservedTrust) -> BTreeSet<String> {
    let changes_store = |step: &Step<'_>| {
        matches!(
            step,
            Step::Trust(_, Location::Store) | Step::Revoke(_, Location::Store)
        )
    };
    if steps.iter().any(changes_store) {
        seen.offline.clone()
    } else if steps.iter().any(|step| matches!(step, Step::Reload(_))) {
        &seen.outdated & &seen.offline
    } else {
        seen.outdated.clone()
    }
}

/// Returns a warning for each member that is outdated after `steps`.
pub fn warnings(record: &TrustRecord, steps: &[Step<'_>], seen: &ObservedTrust) -> Vec<Issue> {
    let remedy = match record.break_glass() {
        Some(_) => "Apply again when it is back.",
        // This is a destroy, so there will be no later apply to update the member.
        None => "Reboot it, unless it has booted since this change.",
    };
    let warning = |member: &String| {
        Issue::new(
            [],
            format!("Member {member} may keep trusting the earlier certificates"),
            format!(
                "Incus doesn't send a change of the trusted certificates to a member that is offline. {remedy}"
            ),
        )
    };
    after(steps, seen).iter().map(warning).collect()
}
