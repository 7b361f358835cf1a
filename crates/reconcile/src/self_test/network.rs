//! The checks of a service, of isolation and of a private network.

use domain_automation::self_test::specs::{NETWORK, Specs, download, download_from};
use domain_automation::self_test::{Check, Outcome, Subject};
use domain_workloads::service::bridge::FIREWALL_ADVICE;
use futures_util::future::join_all;

use super::apps::{Apps, NotPassed, OWNER, Result, ensure};
use crate::context::dialer::{CONNECT_TIMEOUT, Dialer};
use crate::networking::private_network;
use crate::service::silent_endpoints;
use crate::snapshot;
use crate::stack::{self, StackError};

/// Connects from this computer, as a client on the LAN would. Also connects from the app, because this computer may be
/// the member, whose own connections pass no rule for forwarded packets.
pub(super) async fn service(apps: Apps<'_>, pair: [&Subject; 2]) -> Result {
    let [subject, _] = pair;
    apps.apply_server(Check::Service, pair).await?;
    let mut states = snapshot::read(&apps.context.cluster).await?.service_states;
    let state = states.remove(&subject.server()).unwrap_or_default();
    let mut rules = state.rules().filter(|(_, rule)| !rule.is_check);
    let Some((listen, rule)) = rules.next() else {
        return ensure(false, "Incus has no network forward for the app");
    };
    if let Some(silent) = silent_endpoints(&state).await.first() {
        let cause = format!("the app doesn't answer at {}", silent.endpoint);
        return Err(NotPassed(Outcome::failed_with_help(cause, silent.advice())));
    }
    let (host, port) = (listen.address.to_string(), rule.port.listen);
    if !apps
        .exec(&subject.server(), &download_from(&host, port))
        .await?
    {
        return Err(blocked(
            format!("an app gets no answer at {host}:{port}"),
            subject,
        ));
    }
    let connected =
        Dialer::Direct.connect((listen.address, rule.port.listen).into(), CONNECT_TIMEOUT);
    let reason = "this computer has no route to the member";
    connected
        .await
        .map(drop)
        .map_err(|_| NotPassed(Outcome::NotTried(reason.to_owned())))
}

fn blocked(cause: String, subject: &Subject) -> NotPassed {
    let help = format!(
        "A firewall on {} probably drops forwarded packets. {FIREWALL_ADVICE}",
        subject.member
    );
    NotPassed(Outcome::failed_with_help(cause, help))
}

/// Checks that the member's test server, which is outside an isolated stack, can't reach an app inside it.
pub(super) async fn isolation(apps: Apps<'_>, subject: &Subject) -> Result {
    let (spec, app) = apps.specs.isolated(subject)?;
    let wanted = stack::Wanted {
        spec,
        backup_secrets: Default::default(),
        owner: OWNER.to_owned(),
        is_new: true,
        declaration: Default::default(),
    };
    match stack::apply(apps.context, &wanted)
        .await
        .map_err(|failed| failed.error)
    {
        Ok(_) => {}
        Err(StackError::Refused(issues)) => return Err(issues.into()),
        Err(StackError::Cluster(error)) => return Err(error.into()),
        Err(error @ StackError::Ended) => return ensure(false, error.to_string()),
    }
    let name = app.name.clone();
    let started = apps.apply(app, true).await?;
    let mut addresses = started.addresses.values().flatten();
    let Some(address) = addresses.find(|address| !address.contains(':')) else {
        return ensure(false, "the isolated app has got no IPv4 address");
    };
    let answers = apps.exec(&name, &download(address)).await?;
    ensure(
        answers,
        "the isolated app doesn't answer at its own address",
    )?;
    let is_open = apps.exec(&subject.server(), &download(address)).await?;
    ensure(
        !is_open,
        "an app outside an isolated stack reaches an unpublished port",
    )
}

/// Creates the private network, and connects all test servers to it. Returns the members on which that failed.
pub(super) async fn join(apps: Apps<'_>, pairs: &[[&Subject; 2]]) -> Vec<(usize, NotPassed)> {
    let created: Result = async {
        private_network::create(apps.context, &Specs::network()?, OWNER).await?;
        Ok(())
    }
    .await;
    let joins = pairs.iter().map(async |&pair| {
        let joined = match &created {
            Ok(()) => apps.apply_server(Check::PrivateNetwork, pair).await.err(),
            Err(failure) => Some(failure.clone()),
        };
        Some((pair[0].index, joined?))
    });
    join_all(Vec::from_iter(joins))
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// Checks that this member's test server can download a page from the next member's, addressed by name.
pub(super) async fn reach(
    apps: Apps<'_>,
    [subject, next]: [&Subject; 2],
    failures: &[(usize, NotPassed)],
) -> Result {
    let failure = |of: &Subject| failures.iter().find(|(index, _)| *index == of.index);
    if let Some((_, failure)) = failure(subject) {
        return Err(failure.clone());
    }
    let is_alone = next == subject || failure(next).is_some();
    let peer = if is_alone {
        let neighbour = apps.specs.neighbour(subject)?;
        let name = neighbour.name.clone();
        apps.apply(neighbour, true).await?;
        name
    } else {
        next.server()
    };
    if apps.exec(&subject.server(), &download(&peer)).await? {
        return Ok(());
    }
    if is_alone {
        let cause = "an app gets no answer from an app on the same bridge";
        return Err(blocked(cause.to_owned(), subject));
    }
    let cluster = &apps.context.cluster;
    let mut snapshot = snapshot::read_basic(cluster).await?;
    private_network::probe::refresh(cluster, &mut snapshot).await;
    let records = snapshot.fleet.networks.get(NETWORK).into_iter();
    let fault = records.flat_map(|record| &record.faults).find(|fault| {
        [subject, next]
            .iter()
            .all(|one| fault.members.contains(&one.member))
    });
    Err(NotPassed(match fault {
        Some(fault) => Outcome::failed_with_help(&fault.cause, &fault.help),
        None => Outcome::failed_with_help(
            format!("an app gets no answer from an app on {}", next.member),
            "Allow UDP port 8473 between the members, and the traffic within each bridge `homelab-n…`. Check that the LAN carries packets of the members' MTU.",
        ),
    }))
}
