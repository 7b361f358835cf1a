//! Executes the steps that `domain_machines::member` chooses. Steps may run twice, so "already exists" and "not found" count as
//! success.

use std::collections::BTreeMap;

use domain_fleet::member::{Address, MemberSpec};
use domain_machines::install::seed::{TOKEN_EXPIRY, TOKEN_EXPIRY_KEY};
use domain_machines::member::observation::Candidate;
use domain_machines::member::step::Step;
use domain_workloads::rollout::grace::Grace;
use futures_util::future::join_all;
use incus::certificate_store::{self, Kind};
use incus::cluster::member::{self, MemberPut, Removal};
use incus::cluster::{group, token};
use incus::server::patch_config;
use incus::storage::{create_pool, delete_pool, volume};
use incus::{Fingerprint, network};

use super::{join, observe};
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::{Error, StepError, ignore_not_found};
use crate::volume::copies;
use crate::workload::{delete, unguarded};

type Done = Result<(), Error>;

pub(super) async fn execute(
    context: &Context,
    spec: &MemberSpec,
    candidate: &Candidate,
    step: &Step,
) -> Result<(), Error> {
    let (cluster, incus) = (&context.cluster, Fence::new(context));
    // Accept only the certificate that this pass saw, in case another machine has since taken the address.
    let seen = candidate
        .fingerprint()
        .and_then(|text| Fingerprint::parse(text).ok());
    let machine = || observe::machine(cluster, &spec.address, seen);
    let done = match step {
        Step::SetAddress { key, address } => {
            set_address(incus.with_client(&machine()?), key.as_str(), address).await
        }
        Step::ShortenTokenExpiry => {
            let config = BTreeMap::from([(TOKEN_EXPIRY_KEY.to_owned(), TOKEN_EXPIRY.to_owned())]);
            incus
                .with_client(&machine()?)
                .send(patch_config(&config))
                .await
        }
        Step::Bootstrap { name } => return join::bootstrap(context, spec, &machine()?, name).await,
        Step::RemoveCertificate { fingerprint } => distrust(incus, fingerprint).await,
        Step::RevokeToken { operation } => revoke(incus, operation).await,
        Step::DeleteLeftoverNetwork { network } => ignore_not_found(
            incus
                .with_client(&machine()?)
                .send(network::delete("default", network))
                .await,
        ),
        Step::DeleteLeftoverPool { pool } => {
            ignore_not_found(incus.with_client(&machine()?).send(delete_pool(pool)).await)
        }
        Step::Join(step) => return join::join(context, step).await,
        Step::CreateGroup { group } => ignore_conflict(incus.send(group::create(group)).await),
        Step::ChangeMember {
            name,
            groups,
            failure_domain,
            config,
        } => {
            let change = |put: &mut MemberPut| {
                if let Some(groups) = groups {
                    put.groups = groups.iter().cloned().collect();
                }
                if let Some(domain) = failure_domain {
                    put.failure_domain.clone_from(domain);
                }
                merge(&mut put.config, config);
            };
            change_member(incus, name, change).await
        }
        Step::DefinePool {
            name,
            pool,
            driver,
            source,
        } => {
            let source = source
                .iter()
                .map(|source| ("source".to_owned(), source.clone()));
            let request = create_pool(pool, driver, &source.collect());
            ignore_conflict(incus.send(request.target(name)).await)
        }
        Step::CreatePool { pool, driver } => ignore_conflict(
            incus
                .send(create_pool(pool, driver, &BTreeMap::new()))
                .await,
        ),
        Step::UseRefquota { pool } => {
            let seen = cluster.client.send(incus::storage::pool(pool)).await?;
            let key = [(
                domain_fleet::volume_config::POOL_REFQUOTA.to_owned(),
                "true".to_owned(),
            )];
            incus
                .send(incus::storage::patch_pool(&seen, &key.into()))
                .await
        }
        Step::CreateVolume { name, pool, volume } => {
            let request = volume::create(pool, volume, &BTreeMap::new());
            ignore_conflict(incus.send(request.target(name)).await)
        }
        #[expect(
            clippy::disallowed_methods,
            reason = "it holds only Incus's images or backups"
        )]
        Step::DeleteVolume { name, pool, volume } => {
            ignore_not_found(incus.send(volume::delete(pool, volume).target(name)).await)
        }
        #[expect(clippy::disallowed_methods, reason = "it is a cache")]
        Step::DeleteCache(cache) => {
            let request = volume::delete(&cache.pool, &cache.name).project(&cache.project);
            ignore_not_found(incus.send(request.target(&cache.member)).await)
        }
        #[expect(clippy::disallowed_methods, reason = "the user removes their member")]
        Step::DeleteCopies { volumes, .. } => {
            let deletions = volumes.iter().map(|one| copies::delete(&incus, one));
            join_all(deletions).await.into_iter().collect()
        }
        Step::DeleteWorkload { workload, .. } => {
            let seen = match cluster
                .client
                .send(incus::instance::get(&cluster.project, workload))
                .await
            {
                Err(error) if error.is_not_found() => return Ok(()),
                seen => seen?,
            };
            let grace = Grace::of_instance(
                &seen.expanded_config.unwrap_or_default(),
                &seen.last_used_at,
            );
            return delete(&incus, workload, grace).await.map(drop);
        }
        Step::SetServer { name, config } => incus.send(patch_config(config).target(name)).await,
        Step::SetOs {
            name,
            section,
            settings,
        } => super::os::write(incus, name, *section, settings).await,
        Step::TrustMetrics { name, certificate } => trust(incus, name, &certificate.pem).await,
        Step::Move { name, unit } => {
            return Box::pin(crate::protection::moves::away_from(context, unit, name)).await;
        }
        Step::Evacuate { name } => {
            crate::service::hand_over(cluster, Some(name), None).await;
            Box::pin(unguarded::restart_all(&incus, name)).await?;
            incus.finish(member::evacuate(name)).await.map(drop)
        }
        Step::Restore { name } => {
            ignore_already_restored(incus.finish(member::restore(name)).await.map(drop))
        }
        Step::Remove { name, force } => {
            let removal = match force {
                true => Removal::Forced,
                false => Removal::Graceful,
            };
            ignore_not_found(incus.send(member::remove(name, removal)).await)
        }
    };
    done.map_err(|error| match error {
        Error::Incus(cause) => Error::Member(StepError::MemberStep {
            doing: step.to_string(),
            cause: Box::new(cause),
        }),
        other => other,
    })
}

/// Sets a listen address. A dropped connection counts as success, because Incus may restart its listener.
async fn set_address(machine: Fence<'_>, key: &str, address: &Address) -> Done {
    let config = BTreeMap::from([(key.to_owned(), address.to_string())]);
    match machine.send(patch_config(&config)).await {
        Err(Error::Incus(error)) if error.is_interrupted() => Ok(()),
        done => done,
    }
}

async fn distrust(incus: Fence<'_>, fingerprint: &str) -> Done {
    match Fingerprint::parse(fingerprint) {
        Ok(fingerprint) => {
            ignore_not_found(incus.send(certificate_store::delete(&fingerprint)).await)
        }
        // The trust store can't contain an invalid fingerprint, so there is nothing to delete.
        Err(_) => Ok(()),
    }
}

async fn revoke(incus: Fence<'_>, operation: &str) -> Done {
    let pending = incus.cluster().client.send(token::pending()).await?;
    match pending.iter().find(|one| one.operation.id == operation) {
        Some(pending) => ignore_not_found(incus.send(token::revoke(pending)).await),
        None => Ok(()),
    }
}

async fn change_member(incus: Fence<'_>, name: &str, change: impl FnOnce(&mut MemberPut)) -> Done {
    let mut put = MemberPut::from(incus.cluster().client.send(member::get(name)).await?);
    change(&mut put);
    incus.send(member::replace(name, &put)).await
}

/// Applies `changes` to `config`. An empty value removes its key.
fn merge(config: &mut BTreeMap<String, String>, changes: &BTreeMap<String, String>) {
    for (key, value) in changes {
        match value.as_str() {
            "" => drop(config.remove(key)),
            _ => drop(config.insert(key.clone(), value.clone())),
        }
    }
}

async fn trust(incus: Fence<'_>, name: &str, pem: &str) -> Done {
    match certificate_store::create(&format!("{name}-metrics"), Kind::Metrics, pem) {
        Ok(request) => ignore_conflict(incus.send(request).await),
        // Cannot happen: `domain` has already parsed this certificate.
        Err(_) => Ok(()),
    }
}

/// Treats the "already restored" error of Incus as success.
fn ignore_already_restored(done: Done) -> Done {
    match done {
        Err(error) if error.to_string().contains("already restored") => Ok(()),
        done => done,
    }
}

/// Treats a conflict ("already exists") as success.
fn ignore_conflict(done: Done) -> Done {
    match done {
        Err(Error::Incus(error)) if error.is_conflict() => Ok(()),
        done => done,
    }
}
