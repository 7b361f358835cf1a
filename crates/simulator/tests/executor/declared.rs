//! The app specs that the executor tests apply.

use std::time::Duration;

use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::service::Service;

use crate::fixtures::{declare, stacks};
use crate::story::{Declaration, GOOD, Kind, Setup};

pub(crate) const APP: &str = "web";

pub(crate) fn spec(kind: Kind, setup: Setup, wish: Declaration) -> AppSpec {
    let (r#type, replicas) = match kind {
        Kind::Stateless => (AppType::GenericStateless, Replicas::Count(wish.replicas)),
        Kind::Exclusive => (AppType::GenericExclusive, Replicas::Count(wish.replicas)),
        Kind::PerNode => (AppType::GenericStateless, Replicas::PerNode),
    };
    let mut spec = match setup {
        Setup::Plain => declare(APP, r#type, replicas, wish.image),
        Setup::Bridge => AppSpec {
            replicas,
            stack: None,
            stack_volumes: [].into(),
            ..stacks::app(APP, r#type, wish.image)
        },
        Setup::Stack => stacks::app(APP, r#type, wish.image),
    };
    for volume in spec.volumes.values_mut() {
        volume.size = Some(wish.gib << 30);
    }
    spec.service = wish.port.map(service);
    spec.health.min_healthy_time = Duration::from_secs(3);
    spec.health.healthy_deadline = Duration::from_secs(60);
    spec
}

/// Returns `db`, a second app in the stack of [`APP`]. The ports of both apps are in the same network forward.
pub(crate) fn neighbour() -> AppSpec {
    let mut spec = stacks::app("db", AppType::GenericExclusive, GOOD[0]);
    spec.service = Some(service(123));
    spec
}

/// Returns a service with a UDP port. For a TCP port, the product would open real connections to the member.
fn service(port: u16) -> Service {
    Service {
        ports: vec![format!("{port}:53/udp").parse().expect("a port")],
        drain: Duration::from_secs(1),
        address: None,
    }
}
