//! Bootstraps a cluster or joins one.
//!
//! A bootstrap or join request goes to the new machine, and replaces that machine's certificate. The response can get
//! lost in the process. That is not a failure: the next pass reads the result from Incus.

use domain_fleet::member::MemberSpec;
use domain_machines::member::step::Join;
use incus::cluster::join as request;
use incus::cluster::token::{self, Token};
use incus::{Client, Fingerprint, operation, server};

use super::observe;
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::fence::Fence;
use crate::error::{Error, StepError};

/// Enables clustering on the machine.
pub(super) async fn bootstrap(
    context: &Context,
    spec: &MemberSpec,
    machine: &Client,
    name: &str,
) -> Result<(), Error> {
    let (cluster, fence) = (&context.cluster, Fence::new(context));
    let result = fence
        .with_client(machine)
        .finish(request::bootstrap(name))
        .await;
    ignore_interrupted(result.map(drop), || format!("create a cluster on {name}"))?;
    pin(cluster, &observe::machine(cluster, &spec.address, None)?).await;
    Ok(())
}

/// Makes the client expect the new cluster's certificate, which the machine serves after its bootstrap.
async fn pin(cluster: &Cluster, machine: &Client) {
    let Ok(server) = machine.send(server::get()).await else {
        // The machine may be restarting its listener, so skip pinning its certificate. The client then trusts the first
        // clustered server that answers.
        return;
    };
    if let (true, Some(fingerprint)) = (server.environment.server_clustered, machine.cluster()) {
        // Ignore a mismatch with an already pinned cluster, because the client reports it on the next request.
        let _ = cluster.client.expect_cluster(fingerprint);
    }
}

/// Verifies the machine's certificate again, creates a join token, and joins the machine. The token is never stored.
///
/// # Errors
/// `StepError::MemberStep` if the machine received the request. Any other error occurred earlier and doesn't count as a
/// join attempt.
pub(super) async fn join(context: &Context, step: &Join) -> Result<(), Error> {
    let (cluster, fence) = (&context.cluster, Fence::new(context));
    let doing = || format!("join {} at {}", step.name, step.address);
    let not_begun = |cause| {
        Error::Member(StepError::JoinNotBegun {
            doing: doing(),
            cause: Box::new(cause),
        })
    };
    let pinned = Fingerprint::parse(&step.server_fingerprint).ok();
    let machine = observe::machine(cluster, &step.address, pinned)?;
    // Check the certificate before creating a token, because another machine may have taken this address.
    machine.send(server::get()).await.map_err(not_begun)?;
    super::raft::request_removal(cluster, &step.address).await;
    let incus = &cluster.client;
    let server = incus.send(server::get()).await.map_err(not_begun)?;
    let certificate = server.environment.certificate;
    let mint = token::mint(&step.name);
    let minted = fence.send(mint).await.map_err(|error| match error {
        Error::Incus(cause) => not_begun(cause),
        other => other,
    })?;
    if let Err(error) = expect_same(step, &certificate, &minted) {
        // If the cancel fails, the next apply revokes the token.
        let _ = incus.send(operation::cancel(&minted.operation)).await;
        return Err(error);
    }
    let join = request::Join {
        server_name: step.name.clone(),
        server_address: step.address.to_string(),
        cluster_address: cluster_address(step, &minted),
        cluster_certificate: certificate,
        token: minted,
        member_config: step.member_config.iter().map(setting).collect(),
    };
    match fence
        .with_client(&machine)
        .finish(request::join(&join))
        .await
    {
        // The machine was unreachable and never got the join request, so this doesn't count as a join attempt.
        Err(Error::Incus(cause @ incus::Error::Unreachable { .. })) => Err(not_begun(cause)),
        done => ignore_interrupted(done.map(drop), doing),
    }
}

/// Checks that the cluster certificate and the token both match the fingerprint in the step.
fn expect_same(step: &Join, certificate: &str, token: &Token) -> Result<(), Error> {
    let seen = Fingerprint::of_pem(certificate).map(|one| one.to_string());
    let seen = seen.unwrap_or_default();
    if seen == step.cluster_fingerprint && token.fingerprint == step.cluster_fingerprint {
        return Ok(());
    }
    Err(Error::Member(StepError::OtherCertificate {
        seen,
        token: token.fingerprint.clone(),
        expected: step.cluster_fingerprint.clone(),
    }))
}

fn cluster_address(step: &Join, token: &Token) -> String {
    let wanted = step.through.as_ref().map(ToString::to_string);
    let named = token
        .addresses
        .iter()
        .find(|one| Some(*one) == wanted.as_ref());
    named
        .or(token.addresses.first())
        .cloned()
        .unwrap_or_default()
}

fn setting(setting: &domain_machines::member::step::MemberSetting) -> request::MemberKey {
    request::MemberKey {
        entity: setting.entity.clone(),
        name: setting.name.clone(),
        key: setting.key.clone(),
        value: setting.value.clone(),
    }
}

/// Treats a lost response as success. The next observation shows the real result.
fn ignore_interrupted(done: Result<(), Error>, doing: impl Fn() -> String) -> Result<(), Error> {
    match done {
        Err(error) if error.is_interrupted() => Ok(()),
        Err(Error::Incus(cause)) => Err(Error::Member(StepError::MemberStep {
            doing: doing(),
            cause: Box::new(cause),
        })),
        other => other,
    }
}
