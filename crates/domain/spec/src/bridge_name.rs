//! The names of the bridges that we create for apps, isolated stacks and private networks. Each name contains a hash of
//! the bridge's owner: the app, the stack or the network.

use crate::service::stable_hash;

/// The start of the name of each of our bridges.
pub const PREFIX: &str = "homelab-";

/// The name prefix of an isolated stack's bridge. The stack's firewall rules match on it.
const STACK_PREFIX: &str = "homelab-s";

/// The prefix that marks a bridge's owner as a stack. It can't collide with an app, because app names have no dot.
pub(crate) const STACK_OWNER: &str = "stack.";

/// The start of the name of a private network's bridge.
pub const NETWORK_PREFIX: &str = "homelab-n";

const NETWORK_OWNER: &str = "network.";

/// Returns the name of the bridge of the app `owner`, which is `<project>/<app>`. Linux allows 15 characters.
pub fn of(owner: &str) -> String {
    if owner.contains(&format!("/{STACK_OWNER}")) {
        format!("{STACK_PREFIX}{:06x}", stable_hash(owner) >> 8)
    } else if owner.contains(&format!("/{NETWORK_OWNER}")) {
        format!("{NETWORK_PREFIX}{:06x}", stable_hash(owner) >> 8)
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

/// Whether [`of`] gives this name to the bridge of an app or an isolated stack.
pub fn is_of_apps(name: &str) -> bool {
    let has_id = |prefix: &str, length: usize| {
        let id = name.strip_prefix(prefix);
        id.is_some_and(|id| id.len() == length && id.bytes().all(|digit| digit.is_ascii_hexdigit()))
    };
    has_id(PREFIX, 7) || has_id(STACK_PREFIX, 6)
}

/// Returns the owner name of a stack, to pass to the bridge functions in place of an app's name.
pub fn stack_owner(stack: &str) -> String {
    format!("{STACK_OWNER}{stack}")
}

pub fn of_stack(project: &str, stack: &str) -> String {
    of(&format!("{project}/{}", stack_owner(stack)))
}

/// Returns the owner name of a private network, to pass to the bridge functions in place of an app's name.
pub fn network_owner(network: &str) -> String {
    format!("{NETWORK_OWNER}{network}")
}

pub fn of_network(project: &str, network: &str) -> String {
    of(&format!("{project}/{}", network_owner(network)))
}

/// Returns the six hexadecimal digits of a private network's bridge; `None` for any other bridge.
pub fn network_id(bridge: &str) -> Option<&str> {
    bridge
        .strip_prefix(NETWORK_PREFIX)
        .filter(|id| id.len() == 6 && id.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_bridges_of_apps_and_stacks_count_as_such() {
        let names = [
            of("default/web"),
            of_stack("default", "wiki"),
            of_network("default", "web"),
            "homelab-private".to_owned(),
        ];
        assert_eq!(
            names.map(|name| is_of_apps(&name)),
            [true, true, false, false]
        );
    }
}
