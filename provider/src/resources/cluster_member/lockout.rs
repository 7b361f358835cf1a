//! Strict mode refuses to remove a member that runs IncusOS. The removal would lock the user out of that machine.

use domain_machines::member::claim;
use tfplugin::{Diagnostic, Value};

use super::model::{name, owner};
use super::private;
use crate::resources::warnings::members::lockout_warning;
use crate::session::Session;
use crate::strict::Rule;

/// Judges by the last refresh. Incus can't remove the last member, and one that doesn't answer has no known system.
pub(super) fn as_last_seen(session: &Session, prior: &Value, kept: &[u8]) -> Option<Diagnostic> {
    refusal(session, prior)
        .filter(|_| private::members(kept).len() > 1 && private::runs_incusos(kept, name(prior)))
}

/// Asks the cluster, because a replacement may have no private state.
pub(super) async fn check(session: &Session, prior: &Value, kept: &[u8]) -> Option<Diagnostic> {
    let refusal = refusal(session, prior)?;
    let Ok(seen) = session.members(&session.cluster().ok()?).await else {
        return as_last_seen(session, prior, kept);
    };
    let seen = seen.as_ref().as_ref()?;
    let server = seen
        .read_cluster
        .seen
        .member(name(prior))?
        .server
        .as_ref()?;
    let is_foreign = claim::is_foreign(seen.entries.get(name(prior)), owner(prior).as_deref());
    (server.incusos && seen.read_cluster.members.len() > 1 && !is_foreign).then_some(refusal)
}

fn refusal(session: &Session, prior: &Value) -> Option<Diagnostic> {
    (session.strict.is_on() && prior.attr("allow_lockout").as_bool() != Some(true)).then(|| {
        let name = name(prior);
        let remedy = format!(
            "To remove it, first set this on the member, and apply:\n\n  allow_lockout = true\n\nIn the module `cluster`, \
             that is:\n\n  members = {{ {name:?} = {{ allow_lockout = true }} }}"
        );
        Rule::Lockout.refuse(lockout_warning(name), &remedy)
    })
}
