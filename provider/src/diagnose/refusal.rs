//! Diagnostics for apps that the provider refuses to change, and for missing or foreign entries in the fleet project.

use domain_fleet::observation::{Observation, ObservedVolume, Workload};
use domain_fleet::store::entry::Refusal;
use domain_spec::app::keys::PROTECTION;
use tfplugin::Diagnostic;

use super::capitalised;

/// Returns the one-line summary of a refusal.
pub(super) fn summary(doing: &str, name: &str, refusal: &Refusal) -> String {
    match refusal {
        Refusal::OtherOwner if doing == "Creating" => format!("App {name} exists already"),
        Refusal::OtherOwner => {
            format!("App {name} exists already and belongs to another configuration")
        }
        Refusal::StrayWorkloads { .. } => {
            format!("App {name} has workloads but no entry in the fleet project")
        }
        Refusal::Protected { .. } => {
            format!("App {name} has instances that are protected against deletion")
        }
        Refusal::Moving => format!("App {name} is being moved"),
        Refusal::ExecutedByAgent => format!("App {name} is managed by the agents of the fleet"),
        Refusal::Unreadable { .. } => {
            format!("This version of the provider cannot read app {name}")
        }
        Refusal::OtherProject { published, .. } => {
            format!("The workloads of app {name} are in the project {published}")
        }
        Refusal::Gone => format!("{doing} app {name} failed"),
    }
}

/// Returns advice on how to resolve a refusal.
pub(super) fn hint(doing: &str, name: &str, refusal: &Refusal) -> String {
    match refusal {
        Refusal::OtherOwner => other_configuration(doing, name),
        Refusal::Gone => {
            "The app was removed outside of this configuration. Run `tofu apply` to create it again.".to_owned()
        }
        Refusal::StrayWorkloads { .. } => format!(
            "The provider's `fleet_project` has no profile `app.{name}.r…`. Nothing was changed.\n\nIf another fleet \
             runs these workloads, choose another name or another `project`, or set `fleet_project` to that fleet's \
             project and import the app: `tofu import ADDRESS {name}`. If the profiles of the fleet project were lost, \
             restore them. Otherwise remove the keys `user.homelab-ops.*` from the running instances, and import them: \
             `tofu import ADDRESS {name}=INSTANCE,INSTANCE,…`. Or delete the instances and apply again."
        ),
        Refusal::Protected { workloads } => {
            let commands = workloads.iter().map(|name| format!("\n  incus config set {name} {PROTECTION}=false"));
            format!(
                "A destroy deletes these instances with their root disks. Nothing was changed. To delete them, remove \
                 the protection and destroy again:\n{}",
                commands.collect::<String>()
            )
        }
        Refusal::Moving => "Nothing was changed. `homelabctl status` shows the move. If it was interrupted, run `tofu apply` or `homelabctl move` to finish it.".to_owned(),
Refusal::ExecutedByAgent => {
            "Nothing was changed: the app was handed over to the agents, and this version of the provider can't apply \
             such an app. Use the version that handed the app over, or a newer one."
                .to_owned()
        }
        Refusal::Unreadable { profile, .. } => format!(
            "The provider hasn't changed the app. Upgrade the provider to the version that has written the \
             fleet project's profile {profile}, or to a newer version. If nobody uses a newer provider, the profile \
             is damaged, and `homelabctl status {name}` prints the remedy."
        ),
        Refusal::OtherProject { published, ours } => format!(
            "The provider doesn't move apps or their data between projects. Nothing was changed. Set `project` of the provider \
             back to {published:?}.\n\nTo move the app, destroy it with that setting, then create it in {ours:?}. If \
             the app's first apply was interrupted, finish that apply before the destroy. If {published:?} does not \
             exist any more, create an empty project of that name for the destroy."
        ),
    }
}

/// Returns advice for an app that another resource owns. During a create, the owner may be the resource that
/// `create_before_destroy` is replacing. For other operations, the advice starts with `tofu state rm`, because OpenTofu
/// refuses to import a resource that is already in the state.
fn other_configuration(doing: &str, name: &str) -> String {
    let (replacing, forget) = match doing {
        "Creating" => (
            "If the plan replaces the app, remove `create_before_destroy` from the `lifecycle` of this resource and of the \
             resources that depend on it. If this configuration declares the name twice, remove one of the two resources.\n\n",
            "",
        ),
        _ => ("", "  tofu state rm ADDRESS\n"),
    };
    format!(
        "{replacing}To take the app over from another state, import it (ADDRESS is the address of this resource), then apply \
         again:\n\n{forget}  tofu import ADDRESS {name}\n\nOtherwise choose another name. Nothing was changed."
    )
}

/// Warns during a refresh that the provider can't change the app. Returns an error instead if the app is in another
/// Incus project, because the plan would be based on the wrong project.
pub(crate) fn refresh_refusal(name: &str, refusal: &Refusal) -> Diagnostic {
    let summary = summary("Reading", name, refusal);
    let diagnostic = match refusal {
        Refusal::OtherProject { .. } => Diagnostic::error(summary),
        _ => Diagnostic::warning(summary),
    };
    let seen = capitalised(&refusal.to_string());
    diagnostic.detail(format!("{seen}.\n\n{}", hint("Reading", name, refusal)))
}

/// Reports an app that has workloads but no revision in the fleet project. The usual cause is a wrong `fleet_project`
/// setting, so the message doesn't advise deleting the workloads.
pub(crate) fn missing_entry(
    name: &str,
    fleet_project: &str,
    observation: &Observation,
) -> Diagnostic {
    let workloads = observation.workloads.iter();
    let workloads: Vec<String> = workloads.map(Workload::name_and_member).collect();
    Diagnostic::error(format!(
        "The fleet project {fleet_project} has no entry of app {name}"
    ))
    .detail(format!(
        "There is no profile `app.{name}.r…` in that project, but these workloads are marked as the app's: \
         {}.\n\nCheck the provider's `fleet_project` (or HOMELAB_FLEET_PROJECT) first. It is {fleet_project:?}, and \
         must have the same value as when the app was created. If the profiles were lost, restore them. If they \
         cannot be restored, import the running workloads: remove their keys `user.homelab-ops.*`, then (with the \
         address of this resource in place of ADDRESS)\n\n  tofu state rm ADDRESS\n  tofu import ADDRESS \
         {name}=INSTANCE,INSTANCE,…",
        workloads.join(", ")
    ))
}

/// Warns that another configuration has taken over an app that is in this state.
pub(crate) fn other_owner(name: &str) -> Diagnostic {
    Diagnostic::warning(format!("App {name} belongs to another configuration")).detail(format!(
        "Another configuration has created or imported this app since the last apply. This configuration can neither \
         change nor destroy the app. Remove the app from this state (`tofu state rm`), or import it again with the ID {name}."
    ))
}

/// Warns that a destroy kept volumes that may be copies of the app's volumes.
pub(crate) fn volumes_left(name: &str, left: &[ObservedVolume]) -> Diagnostic {
    let place = |one: &ObservedVolume| match &one.member {
        Some(member) => format!("{}/{} on {member}", one.pool, one.name),
        None => format!("{}/{}", one.pool, one.name),
    };
    let places: Vec<String> = left.iter().map(place).collect();
    Diagnostic::warning(format!(
        "The provider kept volumes that have the same names as the volumes of app {name}"
    ))
    .detail(format!(
        "These volumes were not deleted, because they may be copies, or may hold the app's data in an undeclared pool: \
         {}. Delete those that you don't need with `incus storage volume delete POOL NAME`.",
        places.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use domain_fleet::store::entry::{Kind, RevisionName};
    use reconcile::error::{Error, StoreError};

    use super::*;

    #[test]
    fn refusals_name_the_cause_and_the_fix() {
        let strays = Refusal::StrayWorkloads {
            workloads: vec!["web-g0 on m1".to_owned(), "web-g1".to_owned()],
        };
        let unread = Refusal::Unreadable {
            profile: RevisionName {
                kind: Kind::App,
                name: "web".to_owned(),
                revision: 7,
            },
            reason: "unknown field `later`".to_owned(),
        };
        let elsewhere = Refusal::OtherProject {
            published: "one".to_owned(),
            ours: "two".to_owned(),
        };
        for (refusal, parts) in [
            (
                strays,
                [
                    "web-g0 on m1, web-g1",
                    "profile `app.web.r…`",
                    "tofu import ADDRESS web=INSTANCE",
                    "Nothing was changed",
                ],
            ),
            (
                Refusal::ExecutedByAgent,
                [
                    "agents of the fleet",
                    "handed over to the agents",
                    "Use the version",
                    "Nothing was changed",
                ],
            ),
            (
                unread,
                [
                    "app.web.r7",
                    "unknown field `later`",
                    "Upgrade the provider",
                    "hasn't changed the app",
                ],
            ),
            (
                elsewhere,
                [
                    "in the project one",
                    "set to two",
                    "back to \"one\"",
                    "Nothing was changed",
                ],
            ),
        ] {
            let error = Error::Store(StoreError::Refused {
                app: "web".to_owned(),
                refusal,
            });
            let told = super::super::app("Updating", "web", &error);
            let told = format!("{}\n{}", told.summary, told.detail);
            for part in parts {
                assert!(told.contains(part), "{part}: {told}");
            }
        }
    }
}
