//! Applies and destroys a `homelab_trust`, which declares the certificates that the cluster trusts.
//! `domain_machines::trust` makes the decisions.

pub(crate) mod fallback;
mod proof;

use std::collections::{BTreeMap, BTreeSet};

use domain_automation::doctor::{Certificate, CertificateKind};
use domain_fleet::observation::MemberStatus;
use domain_fleet::store::record::Record as _;
use domain_fleet::store::trust::{Certificates, OutdatedMembers, TrustKind, TrustRecord};
use domain_machines::trust::step::{self, Location, Step};
use domain_machines::trust::{ObservedTrust, StoreEntry, check, outdated};
use domain_spec::value::issue::Issue;
use incus::certificate_store::{self, Kind};
use incus::{Fingerprint, Identity};

use crate::cluster::Cluster;
use crate::context::retry::retry_transient;
use crate::error::{Error, ignore_not_found};
use crate::observe::{self, Listing};
use crate::store::note;
use crate::{clock, store};

/// A declaration that is to be applied.
#[derive(Debug)]
pub struct Wanted {
    pub certificates: Certificates,
    /// The random id of the configuration.
    pub owner: String,
    /// The declared break-glass certificate with the key from `break_glass_key_wo`.
    pub break_glass: Option<Identity>,
}

/// Returns the trust record, if the fleet has one, and the certificates that the cluster actually trusts.
pub async fn read(cluster: &Cluster) -> Result<(Option<TrustRecord>, ObservedTrust), Error> {
    cluster.server().await?;
    let list = || async { Ok(cluster.client.send(certificate_store::list()).await?) };
    let (record, outdated, entries, listing) = tokio::try_join!(
        retry_transient(|| note::read::<TrustRecord>(cluster, &())),
        retry_transient(|| note::read::<OutdatedMembers>(cluster, &())),
        retry_transient(list),
        retry_transient(|| observe::list(cluster))
    )?;
    let entry = |one: certificate_store::TrustedCertificate| {
        let entry = StoreEntry {
            name: one.name,
            kind: TrustKind::parse(&one.r#type)?,
            is_restricted: one.restricted,
        };
        Some((one.fingerprint, entry))
    };
    let members = listing.members.iter();
    let offline = members.filter(|member| member.status == MemberStatus::Offline);
    let seen = ObservedTrust {
        store: entries.into_iter().filter_map(entry).collect(),
        fallback: fallback::read_all(cluster, &listing).await,
        at: clock::now(),
        offline: offline.map(|member| member.name.clone()).collect(),
        outdated: outdated.unwrap_or_default().0,
        in_use: cluster
            .client
            .identity()
            .map(|one| one.fingerprint().to_string()),
    };
    Ok((record, seen))
}

/// Makes the cluster trust what is declared. Returns the warnings.
pub async fn apply(cluster: &Cluster, wanted: &Wanted) -> Result<Vec<Issue>, Error> {
    let (stored, seen) = read(cluster).await?;
    let stored = stored.unwrap_or_default();
    if stored.is_created && stored.owner != wanted.owner {
        return Err(Error::refused(
            "the fleet has a `homelab_trust` of another configuration. To manage it here, run `tofu import ADDRESS trust`".to_owned(),
        ));
    }
    let record = TrustRecord {
        owner: wanted.owner.clone(),
        ..stored.declaring(&wanted.certificates)
    };
    Error::unless_empty(TrustRecord::PROFILE, check::refusals(&record, &seen))?;
    retry_transient(|| store::project::create(cluster)).await?;
    write_record(cluster, &record).await?;
    let decision = step::decide(&record, &seen, wanted.break_glass.is_some());
    let left_out = outdated::after(&decision.steps, &seen);
    write_outdated(cluster, &(&seen.outdated | &left_out)).await?;
    execute_all(cluster, &decision.steps, wanted.break_glass.as_ref()).await?;
    write_outdated(cluster, &left_out).await?;
    write_record(
        cluster,
        &record.clone().finished(&decision.kept_fingerprints()),
    )
    .await?;
    let warnings = [
        decision.warnings(&seen),
        outdated::warnings(&record, &decision.steps, &seen),
        check::unmanaged(&record, &seen),
    ];
    Ok(warnings.concat())
}

/// Revokes the managed certificates, except the break-glass ones and the one in use. Returns the warnings.
pub async fn destroy(cluster: &Cluster, owner: &str) -> Result<Vec<Issue>, Error> {
    let (stored, seen) = read(cluster).await?;
    let Some(stored) = stored.filter(|record| record.owner == owner) else {
        return Ok(Vec::new());
    };
    let record = stored.declaring(&Certificates::new());
    // Leave the fallback listeners alone. Without a break-glass certificate their list could become empty, which
    // IncusOS might reject.
    let seen = ObservedTrust {
        fallback: BTreeMap::new(),
        ..seen
    };
    let decision = step::decide(&record, &seen, false);
    execute_all(cluster, &decision.steps, None).await?;
    write_outdated(cluster, &BTreeSet::new()).await?;
    retry_transient(|| note::delete::<TrustRecord>(cluster, &())).await?;
    let left_out = outdated::warnings(&record, &decision.steps, &seen);
    Ok([decision.warnings(&seen), left_out].concat())
}

async fn write_outdated(cluster: &Cluster, members: &BTreeSet<String>) -> Result<(), Error> {
    if members.is_empty() {
        retry_transient(|| note::delete::<OutdatedMembers>(cluster, &())).await
    } else {
        let record = OutdatedMembers(members.clone());
        retry_transient(|| note::write(cluster, &(), &record)).await
    }
}

async fn write_record(cluster: &Cluster, record: &TrustRecord) -> Result<(), Error> {
    retry_transient(|| note::write(cluster, &(), record)).await
}

async fn execute_all(
    cluster: &Cluster,
    steps: &[Step<'_>],
    break_glass: Option<&Identity>,
) -> Result<(), Error> {
    let listing = retry_transient(|| observe::list(cluster)).await?;
    for step in steps {
        retry_transient(|| Box::pin(execute(cluster, &listing, *step, break_glass))).await?;
    }
    Ok(())
}

async fn execute(
    cluster: &Cluster,
    listing: &Listing,
    step: Step<'_>,
    break_glass: Option<&Identity>,
) -> Result<(), Error> {
    let invalid = |error: &dyn std::error::Error| Error::refused(format!("{step}: {error}"));
    match step {
        Step::Trust((_, one), Location::Store) => {
            let (name, kind) = match one.purpose.entry() {
                Some((name, TrustKind::Metrics)) => (name, Kind::Metrics),
                Some((name, _)) => (name, Kind::Client),
                None => return Ok(()),
            };
            let request = certificate_store::create(name, kind, &one.pem);
            match cluster
                .client
                .send(request.map_err(|error| invalid(&error))?)
                .await
            {
                Err(error) if error.is_conflict() => Ok(()),
                answer => Ok(answer?),
            }
        }
        Step::Reload(fingerprint) => {
            let parsed = Fingerprint::parse(fingerprint).map_err(|error| invalid(&error))?;
            Ok(cluster
                .client
                .send(certificate_store::touch(&parsed))
                .await?)
        }
        Step::Revoke((fingerprint, _), Location::Store) => revoke(cluster, fingerprint).await,
        Step::Trust((fingerprint, one), Location::Fallback(member)) => {
            fallback::set(cluster, listing, member, fingerprint, Some(&one.pem)).await
        }
        Step::Revoke((fingerprint, _), Location::Fallback(member)) => {
            fallback::set(cluster, listing, member, fingerprint, None).await
        }
        Step::Prove => proof::on_every_member(cluster, listing, break_glass).await,
    }
}

/// Removes a certificate from the trust store of Incus. Treats 404 as success.
pub async fn revoke(cluster: &Cluster, fingerprint: &str) -> Result<(), Error> {
    let parsed = Fingerprint::parse(fingerprint)
        .map_err(|error| Error::refused(format!("revoking {fingerprint}: {error}")))?;
    ignore_not_found(
        cluster
            .client
            .send(certificate_store::delete(&parsed))
            .await,
    )
}

/// Returns the certificates of the server and of its clients, for the warnings about their expiry.
pub async fn certificates(cluster: &Cluster) -> Result<Vec<Certificate>, Error> {
    let server = cluster.server().await?;
    let own = Certificate {
        kind: if server.environment.server_clustered {
            CertificateKind::Cluster
        } else {
            CertificateKind::Server
        },
        pem: server.environment.certificate.clone(),
    };
    let trusted = cluster.client.send(certificate_store::list()).await?;
    let clients = trusted
        .into_iter()
        .filter(|one| one.r#type != "server")
        .map(|one| Certificate {
            kind: CertificateKind::Trusted {
                name: one.name,
                fingerprint: one.fingerprint,
            },
            pem: one.certificate,
        });
    Ok(clients.chain([own]).collect())
}
