//! Decides how an app with `network_of` (the client) joins the network namespace of the app that it names (the owner).
//!
//! The client's config names the owner only during a start before which the owner was seen to be healthy. Any other
//! start gives the client an empty network. So neither a boot nor a manual start can attach it to a VPN container whose
//! kill switch isn't active yet.

use std::net::IpAddr;

use domain_fleet::observation::attachment::Attachment;
use domain_fleet::observation::{Observation, Status, Workload};
use domain_fleet::report::Finding;
use domain_fleet::store::AppRecord;
use domain_fleet::view::FleetView;
use domain_spec::app::AppSpec;
use domain_spec::app::oci::{Config, raw_lxc};

const SHARE: &str = "lxc.namespace.share.net";

pub(crate) const NAME_SERVERS: &str = "oci.dns.nameservers";

/// Returns the keys with which the next start of a client joins `owner`. `resolver` is the owner's resolv.conf.
pub fn before_start(
    spec: &AppSpec,
    config: &Config,
    project: &str,
    owner: &str,
    resolver: &str,
) -> Config {
    let container = if project == "default" {
        owner.to_owned()
    } else {
        format!("{project}_{owner}")
    };
    let mut keys = Config::from([(
        raw_lxc::KEY.to_owned(),
        format!("{SHARE} = {container}\n{}", unshared(config)),
    )]);
    if !spec.workload.config.contains_key(NAME_SERVERS) {
        let server = |line: &str| {
            line.strip_prefix("nameserver")?
                .split_whitespace()
                .next()?
                .parse::<IpAddr>()
                .ok()
        };
        let servers = Vec::from_iter(
            resolver
                .lines()
                .filter_map(server)
                .map(|one| one.to_string()),
        );
        keys.insert(NAME_SERVERS.to_owned(), servers.join(","));
    }
    keys
}

/// Returns the config keys to write after a client's start, which remove the owner from `raw.lxc` again. `attachment`
/// is `None` if the start has failed.
pub fn after_start(config: &Config, attachment: Option<&Attachment>) -> Config {
    let keys = [(raw_lxc::KEY.to_owned(), unshared(config))].into_iter();
    keys.chain(attachment.map(Attachment::encode)).collect()
}

fn unshared(config: &Config) -> String {
    let lines = config
        .get(raw_lxc::KEY)
        .into_iter()
        .flat_map(|text| text.lines());
    Vec::from_iter(lines.filter(|line| !line.starts_with(SHARE))).join("\n")
}

/// Returns the workload whose network the clients of an app can join.
pub fn running<'a>(owner: &AppRecord, observation: &'a Observation) -> Option<&'a Workload> {
    let is_up = |one: &&Workload| {
        matches!(one.status, Status::Running | Status::Other)
            && !owner.rollout_record.is_pending_delete(one)
    };
    observation.workloads.iter().rfind(is_up)
}

/// Whether the owner's workload has passed its health trial since it last started. Otherwise its clients wait for
/// `min_healthy_time`.
pub fn is_proven(owner: &AppRecord, workload: &Workload) -> bool {
    owner.rollout_record.serves(workload) && workload.healthy_since.is_some() && !workload.restarted
}

/// Returns the owner for which a client must wait, because it is down, unhealthy or being changed.
pub fn awaited_owner<'a>(client: &'a AppRecord, view: &FleetView<'_>) -> Option<&'a str> {
    let name = client
        .spec()?
        .networking
        .network_of
        .as_deref()
        .filter(|_| !client.is_destroyed() && !client.must_stay_off())?;
    let owner = view.fleet.apps.get(name).zip(view.apps.get(name));
    let is_ready = owner.is_some_and(|(record, seen)| {
        running(record, seen).is_some() && !seen.health.has_failure()
    });
    (!is_ready || view.fleet.is_changing(name)).then_some(name)
}

/// Returns a note that a client is off because a user has stopped its owner.
pub fn note(app: &str, client: &AppRecord) -> Option<Finding> {
    let owner = client.network_of().filter(|_| client.is_network_stopped)?;
    Some(Finding::new(
        format!("App {app} is off, because it uses the network of the stopped app {owner}"),
        format!("Run `homelabctl start {owner}`."),
    ))
}

/// Says why a client has no network.
pub fn problem(
    app: &str,
    client: &AppRecord,
    observation: &Observation,
    view: &FleetView<'_>,
) -> Option<Finding> {
    let (owner, is_detached) = (client.network_of()?, !observation.detached.is_empty());
    if !client.is_destroyed()
        && view
            .fleet
            .apps
            .get(owner)
            .is_none_or(AppRecord::is_destroyed)
    {
        return Some(Finding::new(
            format!("App {app} uses the network of app {owner}, which is destroyed"),
            "Change its `network_of`, and run `tofu apply`.",
        ));
    }
    if awaited_owner(client, view).is_some()
        && (is_detached || observation.stopped().next().is_some())
    {
        return Some(Finding {
            is_change: view.fleet.is_changing(owner),
            ..Finding::new(
                format!("App {app} waits for app {owner}, whose network it uses"),
                format!("Run `homelabctl status {owner}`."),
            )
        });
    }
    is_detached.then(|| {
        Finding::new(
            format!("App {app} has no network, because it or app {owner} has restarted"),
            format!("The agent restarts it. Without an agent, run `homelabctl restart {app}`."),
        )
    })
}
