//! Decides whether a device's containers must restart after its network has changed. Podman reads the routes and the
//! name servers when its first container starts, and keeps them until its last one has stopped.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    name_servers: Vec<String>,
    has_default_route: bool,
}

impl Network {
    /// Parses the contents of `/etc/resolv.conf` and `/proc/net/route`.
    pub fn parse(resolver: &str, routes: &str) -> Self {
        let servers = resolver.lines().filter_map(|line| {
            line.trim()
                .strip_prefix("nameserver")?
                .split_whitespace()
                .next()
        });
        Self {
            name_servers: servers.map(str::to_owned).collect(),
            has_default_route: routes
                .lines()
                .any(|line| line.split_whitespace().nth(7) == Some("00000000")),
        }
    }

    /// Whether containers that started with the network `old` must restart to use this one. Losing the network never
    /// causes a restart.
    pub fn supersedes(&self, old: &Self) -> bool {
        let has_other_server = !self.name_servers.is_empty()
            && old
                .name_servers
                .first()
                .is_none_or(|first| !self.name_servers.contains(first));
        if self.has_default_route == old.has_default_route {
            has_other_server
        } else {
            self.has_default_route
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_route_or_name_server_restarts_the_containers() {
        let route = "eth0\t00000000\t0101A8C0\t0003\t0\t0\t0\t00000000\t0\t0\t0";
        let (none, home) = (
            Network::default(),
            Network::parse("# nameserver 1.1.1.1\nnameserver 10.0.0.1\n", route),
        );
        assert!(home.supersedes(&none) && !none.supersedes(&home));
        for (resolver, routes) in [
            ("", route),
            ("nameserver 10.0.0.1", ""),
            ("nameserver 10.0.0.2", route),
        ] {
            assert!(
                home.supersedes(&Network::parse(resolver, routes)),
                "{resolver}"
            );
        }
        for (resolver, routes) in [
            ("", route),
            ("nameserver fd00::1", ""),
            ("nameserver fd00::1\nnameserver 10.0.0.1", route),
        ] {
            assert!(
                !Network::parse(resolver, routes).supersedes(&home),
                "{resolver}"
            );
        }
    }
}
