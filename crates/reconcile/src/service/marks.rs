//! Encodes in a network forward which app owns each port.
//!
//! The description of a port is `homelab service <project>/<app> <workload>`, or `homelab check …` for a health check.

use domain_fleet::observation::network::{Forward, Rule, Share};
use incus::network::forward::{ForwardPut, Port};

/// The config key that marks a network forward as created by homelab.
const MANAGED: &str = "user.homelab-ops.managed";

/// The prefix of a config key that marks an app's change to a forward as unfinished. Each change writes the forward
/// twice: the first write sets the key, and the second removes it.
const PENDING: &str = "user.homelab-ops.pending.";

/// Parses a forward into the ports of each app and the manually added ports.
pub(super) fn read(put: &ForwardPut) -> Forward {
    let mut forward = Forward {
        is_managed: put.config.contains_key(MANAGED),
        ..Forward::default()
    };
    if !forward.is_managed {
        return forward;
    }
    for port in &put.ports {
        match rule(port) {
            Some((owner, rule)) => forward
                .shares
                .entry(owner.to_owned())
                .or_default()
                .rules
                .push(rule),
            None => forward
                .manual_ports
                .push((port.protocol.clone(), port.listen_port.clone())),
        }
    }
    for owner in put
        .config
        .keys()
        .filter_map(|key| key.strip_prefix(PENDING))
    {
        forward
            .shares
            .entry(owner.to_owned())
            .or_default()
            .is_pending = true;
    }
    forward
}

fn rule(port: &Port) -> Option<(&str, Rule)> {
    let words: Vec<&str> = port.description.split(' ').collect();
    let ["homelab", purpose @ ("service" | "check"), owner, workload] = words[..] else {
        return None;
    };
    let text = format!(
        "{}:{}/{}",
        port.listen_port, port.target_port, port.protocol
    );
    let rule = Rule {
        port: text.parse().ok()?,
        workload: workload.to_owned(),
        target: port.target_address.parse().ok()?,
        is_check: purpose == "check",
    };
    Some((owner, rule))
}

/// Replaces the ports of the app `owner` with those in `share`. Returns `None` if the forward is then empty.
pub(super) fn with_share(
    before: Option<ForwardPut>,
    owner: &str,
    share: &Share,
) -> Option<ForwardPut> {
    let mut put = before.unwrap_or_else(|| ForwardPut {
        description: "Ports of apps, managed by homelab".to_owned(),
        config: [(MANAGED.to_owned(), "true".to_owned())].into(),
        ports: Vec::new(),
    });
    put.ports
        .retain(|port| rule(port).is_none_or(|(other, _)| other != owner));
    put.ports.extend(share.rules.iter().map(|rule| {
        let purpose = if rule.is_check { "check" } else { "service" };
        Port {
            description: format!("homelab {purpose} {owner} {}", rule.workload),
            protocol: rule.port.protocol.as_str().to_owned(),
            listen_port: rule.port.listen.to_string(),
            target_port: rule.port.target.to_string(),
            target_address: rule.target.to_string(),
            ..Port::default()
        }
    }));
    let key = format!("{PENDING}{owner}");
    if share.is_pending {
        put.config.insert(key, "true".to_owned())
    } else {
        put.config.remove(&key)
    };
    let is_empty = put.ports.is_empty() && put.config.keys().all(|key| key == MANAGED);
    (!is_empty).then_some(put)
}

/// Enables SNAT, so that all packets from the forwarded ports get the listen address as their source. After a live
/// migration, the member doesn't know the open connections. If the guest sent first, its packet would get the member's
/// address, and the client would reset the connection.
pub(super) fn with_snat(mut put: ForwardPut) -> ForwardPut {
    for port in put.ports.iter_mut().filter(|port| rule(port).is_some()) {
        port.further.insert("snat".to_owned(), true.into());
    }
    put
}

#[cfg(test)]
mod tests {
    use super::*;

    fn share(port: &str, is_pending: bool) -> Share {
        let rule = Rule {
            port: port.parse().expect("a port"),
            workload: "w-g0".to_owned(),
            target: [10, 0, 0, 5].into(),
            is_check: false,
        };
        Share {
            rules: vec![rule],
            is_pending,
        }
    }

    #[test]
    fn an_app_changes_only_its_own_ports() {
        let (web, dns, nothing) = (
            share("80:8080", true),
            share("53/udp", false),
            Share::default(),
        );
        let only_web = with_share(None, "p/web", &web);
        assert_eq!(with_share(only_web.clone(), "p/web", &nothing), None);

        let mut both = with_share(only_web, "p/dns", &dns).expect("a forward");
        assert_eq!(read(&both).shares["p/web"], web);
        both.ports.push(Port {
            protocol: "tcp".to_owned(),
            listen_port: "25,8000-8010".to_owned(),
            ..Port::default()
        });
        let left = read(&with_share(Some(both), "p/web", &nothing).expect("a forward"));
        assert_eq!(left.shares, [("p/dns".to_owned(), dns)].into());
        let is_held = |port: &str| {
            left.holder(port.parse().expect("a port"), "p/web")
                .is_some()
        };
        assert_eq!(
            ["8005", "53/udp", "53", "80"].map(is_held),
            [true, true, false, false]
        );
    }
}
