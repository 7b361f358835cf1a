//! Decides whether a provider may write the next revision of a stack, and fills in its member and pools.
//! Stacks follow the same ownership rules as apps.

mod member;
mod volumes;

use domain_fleet::store::Fleet;
use domain_fleet::store::entry::Entry;
use domain_spec::stack::StackSpec;
use domain_spec::value::issue::{Issue, attribute};

use super::observed::ObservedStack;

pub use member::{check_move, choose_member};
pub use volumes::{conflicts, with_pools};

/// Returns the stack's next revision number. To create the stack, pass `None` as `owner`. A create may take over a
/// stack whose creation never finished, even if a different OpenTofu configuration began it.
///
/// # Errors
/// If the stack belongs to another configuration, is gone, or fails [`check_entry`].
pub fn next_revision(
    name: &str,
    highest: Option<&Entry<StackSpec>>,
    owner: Option<&str>,
    project: &str,
) -> Result<u64, Issue> {
    let Some(entry) = highest else {
        return owner.map_or(Ok(1), |_| Err(gone(name)));
    };
    check_owner(name, entry, owner)?;
    if entry.deleted.is_none() {
        check_entry(name, entry, project)?;
        check_unlocked(name, entry)?;
    }
    Ok(entry.revision + 1)
}

/// Fails if the stack belongs to another configuration. `owner` is `None` for a create.
pub fn check_owner(name: &str, entry: &Entry<StackSpec>, owner: Option<&str>) -> Result<(), Issue> {
    let is_free = entry.deleted.is_some() || entry.created.is_none();
    if !owner.map_or(is_free, |owner| owner == entry.owner) {
        return Err(other_owner(name, owner.is_some()));
    }
    Ok(())
}

/// Fails if a move has locked the stack while it switches the stack's volumes.
pub fn check_unlocked(name: &str, entry: &Entry<StackSpec>) -> Result<(), Issue> {
    if entry.is_locked() {
        return Err(Issue::new(
            [],
            format!("Stack {name} is being moved"),
            "Nothing was changed. Wait until `homelabctl status` no longer shows the move.",
        ));
    }
    Ok(())
}

/// Returns the spec in a stack's entry. Fails if the spec can't be parsed, or if the stack is not in `project`.
pub fn check_entry<'a>(
    name: &str,
    entry: &'a Entry<StackSpec>,
    project: &str,
) -> Result<&'a StackSpec, Issue> {
    if let Some(published) = entry.project.as_ref().filter(|one| *one != project) {
        return Err(Issue::new(
            [],
            format!("Stack {name} is in the project {published}"),
            format!(
                "The provider is set to the project {project}, and it doesn't move stacks or their data between projects. Nothing \
                 was changed. Set `project` of the provider to {published:?}."
            ),
        ));
    }
    entry.spec.as_ref().ok_or_else(|| {
        Issue::new(
            [],
            format!("This version of the provider cannot read stack {name}"),
            format!(
                "The profile stack.{name}.r{} of the fleet project can't be read: {}. Nothing was changed. Upgrade the provider to \
                 the version that wrote the profile. If nobody uses a newer provider, restore the profile from a backup.",
                entry.revision,
                entry.unread.as_deref().unwrap_or_default()
            ),
        )
    })
}

/// Returns a copy of `declared`. If it omits the member or a volume's pool, the copy has the value from `published`.
/// So an existing volume keeps its pool when the provider's default pool changes.
pub fn with_published_defaults(declared: &StackSpec, published: Option<&StackSpec>) -> StackSpec {
    let mut spec = declared.clone();
    let Some(published) = published else {
        return spec;
    };
    spec = spec.with_member_of(published);
    spec.protection = spec.protection.with_resolved_of(&published.protection);
    spec.member = spec.member.or_else(|| published.member.clone());
    for (name, volume) in &mut spec.volumes {
        let before = published
            .volumes
            .get(name)
            .filter(|before| before.class == volume.class);
        volume.pool = volume.pool.take().or_else(|| before?.pool.clone());
    }
    spec
}

/// Reports a change of member that would leave data or workloads behind, and impossible changes to existing volumes.
pub fn check_change(
    declared: &StackSpec,
    published: Option<&StackSpec>,
    observed: &ObservedStack,
) -> Vec<Issue> {
    let mut issues = Vec::from_iter(check_move(declared, published, observed));
    issues.extend(conflicts(declared, published, observed));
    issues
}

const RENAME_ADVICE: &str = "To rename a stack with apps, add `lifecycle { create_before_destroy = true }` to it for that apply, and set `member` to its present member. \
    Its shared volumes start empty, so the apply refuses their apps until `start_without` names them.";

/// Returns the plan's warning that renaming this stack needs `create_before_destroy`. It appears even if that is set,
/// because a provider can't see the `lifecycle` block.
pub fn rename_warning(name: &str, fleet: &Fleet) -> Option<Issue> {
    fleet.apps_of(name).next()?;
    Some(Issue::new(
        attribute("name"),
        format!("The rename of stack {name} needs `create_before_destroy`"),
        format!(
            "{RENAME_ADVICE} Without that block, the apply fails and leaves the stack as it is."
        ),
    ))
}

/// Returns the issue that blocks a destroy while the stack still has apps.
pub fn check_no_apps(name: &str, fleet: &Fleet) -> Option<Issue> {
    let jobs = fleet.jobs_of(name).map(|job| job.name.as_str());
    let apps: Vec<&str> = fleet
        .apps_of(name)
        .map(|(app, _)| app)
        .chain(jobs)
        .collect();
    (!apps.is_empty()).then(|| {
        Issue::new(
            [],
            format!("Stack {name} still has apps"),
            format!(
                "The stack contains these apps: {}. Nothing was changed. Destroy the apps first, or remove their `stack` attribute and apply. If the apps are in \
                 this configuration, write `stack = homelab_stack.NAME.name`, so that OpenTofu destroys them before the stack.\n\n{RENAME_ADVICE}",
                apps.join(", ")
            ),
        )
    })
}

/// Returns the issue for a stack that belongs to another configuration.
pub fn other_owner(name: &str, is_in_state: bool) -> Issue {
    let forget = if is_in_state {
        "  tofu state rm ADDRESS\n"
    } else {
        ""
    };
    Issue::new(
        [],
        format!("Stack {name} exists already and belongs to another configuration"),
        format!(
            "To manage the stack here, import it (ADDRESS is the address of this resource), then apply again:\n\n{forget}  tofu \
             import ADDRESS {name}\n\nIf you have undone a rename of the stack, run `tofu state rm ADDRESS` first. If you \
             have renamed only the resource, add a `moved` block instead. Otherwise choose another name. Nothing was changed."
        ),
    )
}

fn gone(name: &str) -> Issue {
    Issue::new(
        [],
        format!("Stack {name} doesn't exist any more"),
        "The stack was removed outside of this configuration. Run `tofu apply` to create it again.",
    )
}
