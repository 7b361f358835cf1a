//! Converts the objects of Incus to the types of `domain_machines::member`.

use domain_fleet::member::address::parse_address;
use domain_fleet::member::os::OsSettings;
use domain_fleet::store::trust::TrustKind;
use domain_machines::member::observation::{
    Member, MemberKey, MemberServer, PendingToken, Pool, Roles, Status, TrustedCertificate,
    Version, Volume,
};
use incus::certificate_store;
use incus::cluster::{self, join, token};
use incus::network;
use incus::server::Server;
use incus::storage::{self, volume};

/// The API extension that lets a server store its logs in a volume.
const LOGS_EXTENSION: &str = "daemon_storage_logs";

pub(super) fn member(listed: &cluster::Member, server: Option<&Server>) -> Member {
    let address = listed.url.strip_prefix("https://").unwrap_or(&listed.url);
    let roles = Roles::read(&listed.roles);
    Member {
        name: listed.server_name.clone(),
        address: parse_address(address).ok(),
        status: Status::read(&listed.status),
        votes: roles.votes,
        leads: roles.leads,
        abstains: roles.abstains,
        groups: listed.groups.iter().cloned().collect(),
        config: listed.config.clone(),
        failure_domain: listed.failure_domain.clone(),
        server: server.map(|server| MemberServer {
            version: version(server),
            incusos: is_incusos(server),
            initializing: false,
            os: OsSettings::default(),
            supports_logs_volume: server
                .api_extensions
                .iter()
                .any(|one| one == LOGS_EXTENSION),
            config: server.config.clone(),
        }),
        ..Member::default()
    }
}

pub(super) fn version(server: &Server) -> Version {
    Version {
        text: server.environment.server_version.clone(),
        extensions: server.api_extensions.len(),
    }
}

pub(super) fn managed(networks: Vec<network::Network>) -> impl Iterator<Item = String> {
    let managed = networks.into_iter().filter(|network| network.managed);
    managed.map(|network| network.name)
}

pub(super) fn pool_of(pool: storage::Pool) -> Pool {
    Pool {
        has_refquota: pool
            .config
            .contains_key(domain_fleet::volume_config::POOL_REFQUOTA),
        created: pool.status == "Created",
        name: pool.name,
        driver: pool.driver,
        members: pool.locations.into_iter().collect(),
    }
}

pub(super) fn volume_of(pool: &str, volume: volume::Volume) -> Volume {
    Volume {
        pool: pool.to_owned(),
        project: volume.project,
        name: volume.name,
        member: volume.location,
    }
}

pub(super) fn trusted_of(one: certificate_store::TrustedCertificate) -> Option<TrustedCertificate> {
    let kind = TrustKind::parse(&one.r#type)?;
    Some(TrustedCertificate {
        name: one.name,
        kind,
        fingerprint: one.fingerprint,
    })
}

pub(super) fn token_of(pending: token::Pending) -> PendingToken {
    PendingToken {
        operation: pending.operation.id,
        member: pending.server_name,
    }
}

pub(super) fn key_of(key: join::MemberKey) -> MemberKey {
    MemberKey {
        entity: key.entity,
        name: key.name,
        key: key.key,
    }
}

pub(super) fn is_incusos(server: &Server) -> bool {
    server.environment.os_name == "IncusOS"
}
