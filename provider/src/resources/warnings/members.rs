//! Warnings that depend on all members of a plan, such as a cluster that ends up with two members. Refreshes and plans
//! record the members here. This module sends no requests and never changes planned values.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use domain_machines::member::decision::RESET_ADVICE;
use tfplugin::{Diagnostic, Plan};

use crate::resources::cluster_member::model::name;
use crate::resources::cluster_member::private;

/// OpenTofu's default for `-parallelism`.
const PARALLELISM: usize = 10;

/// The members that this provider process has refreshed or planned.
#[derive(Default)]
pub(crate) struct MemberPlanTracker(Mutex<TrackedMembers>);

#[derive(Default)]
struct TrackedMembers {
    /// The existing members, as of the last refresh.
    members: BTreeSet<String>,
    /// The members that the plan creates.
    created: BTreeSet<String>,
    /// The new members whose `role` is not `bootstrap`.
    joining: BTreeSet<String>,
    /// The members that the plan removes.
    removed: BTreeSet<String>,
    /// The keys of the warnings already shown.
    told: BTreeSet<&'static str>,
}

impl MemberPlanTracker {
    /// Resets the state for a new OpenTofu run.
    pub(crate) fn reset(&self) {
        *self.known() = TrackedMembers::default();
    }

    /// Records the existing members.
    pub(crate) fn record_members<'a>(&self, members: impl Iterator<Item = &'a String>) {
        self.known().members = members.cloned().collect();
    }

    /// Records one member's plan, and returns the warnings that it triggers.
    pub(crate) fn warnings(&self, plan: &Plan<'_>) -> Vec<Diagnostic> {
        let mut known = self.known();
        if known.members.is_empty() {
            // `tofu destroy` plans without a refresh in this process, so read the member names from the private state.
            known.members.extend(private::members(&plan.private));
        }
        let mut warnings = Vec::new();
        if plan.is_create() {
            let name = name(&plan.planned).to_owned();
            if plan.planned.attr("role").as_str() != Some("bootstrap") {
                known.joining.insert(name.clone());
            }
            known.created.insert(name.clone());
            if plan.planned.attr("wait").as_bool() != Some(false) {
                warnings.extend(known.once("awaited", || waiting_warning(plan)));
            }
            if known.joining.len() > PARALLELISM {
                warnings.extend(known.once("many", parallelism_warning));
            }
        } else if plan.is_destroy() {
            known.removed.insert(name(plan.prior).to_owned());
        }
        // OpenTofu doesn't tell a provider about `-replace`. Incus can't remove the last member.
        let is_removed =
            (plan.is_destroy() || !plan.requires_replace.is_empty()) && known.members.len() > 1;
        if is_removed && private::runs_incusos(&plan.private, name(plan.prior)) {
            warnings.push(lockout_warning(name(plan.prior)));
        }
        if !plan.is_update() && known.leaves_two() {
            warnings.extend(known.once("two", || two_members_warning(&change(plan))));
        }
        warnings
    }

    fn known(&self) -> MutexGuard<'_, TrackedMembers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl TrackedMembers {
    /// Whether the plan so far leaves exactly two members. Always false for a new cluster, whose size is unknown until
    /// the last member is planned.
    fn leaves_two(&self) -> bool {
        let after = self.members.union(&self.created);
        let after = after.filter(|name| !self.removed.contains(*name));
        !self.members.is_empty() && after.count() == 2
    }

    fn once(&mut self, what: &'static str, say: impl FnOnce() -> Diagnostic) -> Option<Diagnostic> {
        self.told.insert(what).then(say)
    }
}

fn change(plan: &Plan<'_>) -> String {
    if plan.is_destroy() {
        format!("Without {}", name(plan.prior))
    } else {
        format!("With {}", name(&plan.planned))
    }
}

/// Warns that the apply waits for new machines. Names only the first, because OpenTofu plans one member at a time.
fn waiting_warning(plan: &Plan<'_>) -> Diagnostic {
    Diagnostic::warning("The apply waits until the machine of each new member is running").detail(format!(
        "The first new member is {}; the plan shows the others. If a machine is not installed yet, write its seed to a \
         USB stick with `homelabctl image write` as soon as its `homelab_seed` exists, and start the machine from it. \
         The apply waits up to `timeouts.create` (default: one hour) per member. `TF_LOG=info tofu apply` shows what \
         it waits for.\n\nTo install the machines beforehand, leave the members out of the first apply:\n\n  tofu \
         apply -exclude=homelab_cluster_member.NAME   # or -exclude=module.cluster\n  tofu apply",
        name(&plan.planned)
    ))
}

pub(crate) fn lockout_warning(member: &str) -> Diagnostic {
    Diagnostic::warning(format!("The removal of member {member} locks you out of that machine")).detail(format!(
        "Incus forgets all trusted certificates when it leaves a cluster, and IncusOS has no shell. The machine can join again \
         only after a reset, which erases it. {RESET_ADVICE}."
))
}

fn parallelism_warning() -> Diagnostic {
    Diagnostic::warning(format!("More than {PARALLELISM} machines join in one apply")).detail(format!(
        "OpenTofu changes {PARALLELISM} resources at a time. Joining members can fill all these slots while they wait \
         for the cluster, so the bootstrap member never gets to create it. Run `tofu apply -parallelism=N`, with N \
         above the number of members."
    ))
}

fn two_members_warning(change: &str) -> Diagnostic {
    Diagnostic::warning(format!("{change} the cluster has two members, and does not survive the loss of either")).detail(
        "With two members, only one is a database voter. If the voter fails, the cluster accepts no changes. Use one \
         member, or at least three. Ignore this if the plan adds or removes more members.",
    )
}

#[cfg(test)]
mod tests {
    use tfplugin::{Diagnostics, Value};

    use super::*;

    fn member(name: &str, role: &str) -> Value {
        Value::object([("name", name.into()), ("role", role.into())])
    }

    fn plan<'a>(prior: &'a Value, config: &'a Value) -> Plan<'a> {
        Plan {
            config,
            prior,
            planned: config.clone(),
            private: Vec::new(),
            requires_replace: Vec::new(),
            diagnostics: Diagnostics::new(),
        }
    }

    /// Plans the given changes, and returns the first two words of each warning.
    fn warning_prefixes(there: &[&str], created: &[&str], removed: &[&str]) -> Vec<String> {
        let outlook = MemberPlanTracker::default();
        outlook.record_members(
            there
                .iter()
                .map(|name| (*name).to_owned())
                .collect::<Vec<_>>()
                .iter(),
        );
        let created = created
            .iter()
            .map(|name| (Value::Null, member(name, "join")));
        let removed = removed
            .iter()
            .map(|name| (member(name, "join"), Value::Null));
        let warnings = created
            .chain(removed)
            .flat_map(|(prior, config)| outlook.warnings(&plan(&prior, &config)));
        warnings
            .map(|one| one.summary.split(' ').take(2).collect::<Vec<_>>().join(" "))
            .collect()
    }

    #[test]
    fn warns_once_about_two_members() {
        let none: [&str; 0] = [];
        assert_eq!(
            warning_prefixes(&["a", "b", "c"], &[], &["c"]),
            ["Without c"]
        );
        assert_eq!(
            warning_prefixes(&["a", "b", "c"], &[], &["c", "b"]),
            ["Without c"]
        );
        assert_eq!(warning_prefixes(&["a", "b", "c", "d"], &[], &["d"]), none);
        assert_eq!(
            warning_prefixes(&["a"], &["b"], &[]),
            ["The apply", "With b"]
        );
        assert_eq!(warning_prefixes(&["a", "b"], &["c"], &[]), ["The apply"]);
    }

    #[test]
    fn new_cluster_warns_about_waiting_and_parallelism() {
        let names: Vec<String> = (0..12).map(|number| format!("m{number}")).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        assert_eq!(warning_prefixes(&[], &names[..10], &[]), ["The apply"]);
        assert_eq!(
            warning_prefixes(&[], &names, &[]),
            ["The apply", "More than"]
        );
    }

    /// `tofu destroy` plans in a process that has done no refresh.
    #[test]
    fn members_come_from_private_state_without_a_refresh() {
        let prior = member("c", "join");
        let mut plan = plan(&prior, &Value::Null);
        plan.private = br#"{"members":["a","b","c"]}"#.to_vec();
        let warnings = MemberPlanTracker::default().warnings(&plan);
        assert_eq!(warnings.len(), 1, "{warnings:?}");
    }

    #[test]
    fn warnings_repeat_in_the_next_run() {
        let outlook = MemberPlanTracker::default();
        let config = member("b", "bootstrap");
        let plan = plan(&Value::Null, &config);
        assert_eq!(outlook.warnings(&plan).len(), 1);
        assert_eq!(outlook.warnings(&plan).len(), 0);
        outlook.reset();
        assert_eq!(outlook.warnings(&plan).len(), 1);
    }
}
