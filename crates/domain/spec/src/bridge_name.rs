//! The names of the bridges that we create for apps and isolated stacks.

use crate::service::stable_hash;

/// The start of the name of each of our bridges.
const PREFIX: &str = "homelab-";

/// The start of the name of an isolated stack's bridge. Its firewall matches this.
const STACK_PREFIX: &str = "homelab-s";

/// The start of the owner that stands for a stack. No name of an app has a dot.
pub(crate) const STACK_OWNER: &str = "stack.";

/// Returns the name of the bridge of the app `owner`, which is `<project>/<app>`. Linux allows 15 characters.
pub fn of(owner: &str) -> String {
    if owner.contains(&format!("/{STACK_OWNER}")) {
        format!("{STACK_PREFIX}{:06x}", stable_hash(owner) >> 8)
    } else {
        format!("{PREFIX}{:07x}", stable_hash(owner) >> 4)
    }
}

/// Whether this is the bridge of an isolated stack.
pub fn is_isolated(name: &str) -> bool {
    name.starts_with(STACK_PREFIX)
}

pub fn is_ours(name: &str) -> bool {
    name.starts_with(PREFIX)
}

/// Returns what stands for a stack where the functions for bridges take the name of an app.
pub fn stack_owner(stack: &str) -> String {
    format!("{STACK_OWNER}{stack}")
}

pub fn of_stack(project: &str, stack: &str) -> String {
    of(&format!("{project}/{}", stack_owner(stack)))
}
