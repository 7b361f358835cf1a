//! Chooses how a health check reaches a workload to which the checking process has no route.

use domain_fleet::facts::Facts;
use domain_fleet::observation::network::ServiceState;
use domain_fleet::observation::{Observation, Workload};
use domain_spec::app::{AppSpec, Extension, Kind};

use super::check::ServiceContext;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detour {
    /// Incus connects from inside the workload.
    Inside,
    /// The check uses a temporary forward on the workload's member.
    Forward,
}

/// `has_port_forward` says whether Incus has that API extension.
pub(crate) fn can_check_from_inside(spec: &AppSpec, has_port_forward: bool) -> bool {
    has_port_forward && spec.workload.kind == Kind::Container
}

/// Incus connects from inside if it can. Otherwise the check uses a temporary forward, unless other forwards or `proxy`
/// devices conflict with that.
pub fn choose(
    spec: &AppSpec,
    workload: &Workload,
    observation: &Observation,
    facts: &Facts,
    service: &ServiceState,
) -> Option<Detour> {
    let extensions = &facts.server.extensions;
    if can_check_from_inside(spec, extensions.contains(Extension::PORT_FORWARD.name)) {
        return Some(Detour::Inside);
    }
    let site = ServiceContext {
        facts,
        network: &service.network,
        observation,
        owner: &service.owner,
    };
    let listen = service.on_member(observation, workload)?;
    (service.is_on_own_bridge(observation, &workload.name) || site.allows_check_port(spec, &listen))
        .then_some(Detour::Forward)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::net::Ipv4Addr;
    use std::sync::Arc;

    use domain_fleet::observation::Nics;
    use domain_fleet::observation::network::{Bridge, Forward, ForwardKey, Network};
    use domain_spec::app::place::Place;
    use domain_spec::app::{AppType, Replicas};
    use domain_spec::bridge_name;

    use super::*;

    const HOST: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        let pair = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        pairs.iter().map(pair).collect()
    }

    /// Chooses for a workload on `bridge`. With `is_taken`, the user has a forward on the member's address.
    fn detour(kind: Kind, has_extension: bool, bridge: &str, is_taken: bool) -> Option<Detour> {
        let image = "web:1".parse().expect("an image");
        let mut spec = AppSpec::new("web", AppType::GenericStateless, Replicas::Count(1), image);
        spec.workload.kind = kind;
        let devices = [(
            "eth0".to_owned(),
            map(&[("type", "nic"), ("network", bridge)]),
        )];
        let nics = Nics::of(&BTreeMap::new(), &devices.into(), kind == Kind::Vm);
        let observation = Observation {
            nics: [("web-g0".to_owned(), nics)].into(),
            ..Observation::default()
        };
        let mut facts = Facts::default();
        let extension = has_extension.then(|| Extension::PORT_FORWARD.name.to_owned());
        facts.server.extensions.extend(extension);
        let settings = Bridge::read(&map(&[("ipv4.address", "10.0.0.1/24")]));
        let listen = ForwardKey {
            member: None,
            network: bridge.to_owned(),
            address: HOST,
        };
        let network = Network {
            hosts: [(None, HOST)].into(),
            bridges: [(bridge.to_owned(), settings.expect("a bridge"))].into(),
            forwards: BTreeMap::from_iter(is_taken.then(|| (listen, Forward::default()))),
        };
        let service = ServiceState {
            network: Arc::new(network),
            owner: "default/web".to_owned(),
            ..ServiceState::default()
        };
        let workload = Workload::running("web-g0", Place::FIRST, None);
        choose(&spec, &workload, &observation, &facts, &service)
    }

    #[test]
    fn incus_checks_only_a_container_from_inside_and_only_with_its_extension() {
        for (kind, has_extension, expected) in [
            (Kind::Container, true, Detour::Inside),
            (Kind::Container, false, Detour::Forward),
            (Kind::Vm, true, Detour::Forward),
        ] {
            assert_eq!(detour(kind, has_extension, "br0", false), Some(expected));
        }
    }

    #[test]
    fn a_forward_of_the_user_prevents_only_a_temporary_forward_to_a_shared_bridge() {
        let own = bridge_name::of("default/web");
        for (has_extension, bridge, expected) in [
            (false, "br0", None),
            (false, &own, Some(Detour::Forward)),
            (true, "br0", Some(Detour::Inside)),
        ] {
            assert_eq!(
                detour(Kind::Container, has_extension, bridge, true),
                expected
            );
        }
    }
}
