//! Selects a healthy endpoint, which belongs to the expected cluster and answers a request that needs the database.
//! `GET /1.0` is not enough, because a member without a database answers it too. The choice is cached until a request
//! fails.

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::certificate::Fingerprint;
use crate::envelope::{Reply, ResponseError, malformed};
use crate::error::{Attempt, TransportError, is_outage};
use crate::identity::Identity;
use crate::request::Request;
use crate::transport::{ConnectionPool, Failure};
use crate::trust::{KnownCluster, Peer};
use crate::{cluster, instance, server};

use super::Client;

/// The cached choice of an endpoint, shared by the clones of a client.
#[derive(Default)]
pub(super) struct EndpointCache(Mutex<CachedEndpoint>);

#[derive(Default)]
struct CachedEndpoint {
    /// The current endpoint's index and cluster. `None` until a health check passes, and after a failed request.
    good: Option<(usize, KnownCluster)>,
    /// The index of the endpoint that the next search for a healthy endpoint checks first.
    first: usize,
}

/// The identity of a server that passed the health check.
struct ServerIdentity {
    known: KnownCluster,
    peer: Option<Peer>,
}

impl EndpointCache {
    /// Marks an endpoint as failed. The next search starts at the endpoint after it.
    pub(super) async fn mark_failed(&self, index: usize, count: usize) {
        let mut known = self.0.lock().await;
        if known.is_good(index) {
            known.good = None;
            known.first = (index + 1) % count;
        }
    }

    /// Makes an endpoint repeat the health check before the next request.
    pub(super) async fn require_recheck(&self, index: usize) {
        let mut known = self.0.lock().await;
        if known.is_good(index) {
            known.good = None;
            known.first = index;
        }
    }
}

impl CachedEndpoint {
    fn is_good(&self, index: usize) -> bool {
        self.good.as_ref().is_some_and(|(good, _)| *good == index)
    }
}

impl Client {
    /// Returns the index of a healthy endpoint, or `None` if all fail the check. Appends each failure to `attempts`.
    pub(super) fn choose<'a>(
        &'a self,
        attempts: &'a mut Vec<Attempt>,
    ) -> BoxFuture<'a, Option<usize>> {
        Box::pin(async move {
            // The lock is held during the search, so concurrent callers wait for one search and share its result.
            let mut known = self.choice.0.lock().await;
            if let Some((index, cluster)) = &known.good {
                // Check the cached endpoint again, because another caller may have changed which cluster is expected.
                if self.trusted.check_cluster(cluster).is_ok() {
                    return Some(*index);
                }
            }
            let (index, verdict) = self.search(&known, attempts).await?;
            let endpoint = &self.links[index].endpoint;
            self.trusted
                .remember(endpoint, &verdict.known, verdict.peer.as_ref());
            known.good = Some((index, verdict.known));
            known.first = index;
            Some(index)
        })
    }

    /// Returns the first endpoint that passes the health check. If a check is slow, the check of the next endpoint
    /// starts too. The slow check keeps running, because all endpoints may be equally slow.
    async fn search(
        &self,
        known: &CachedEndpoint,
        attempts: &mut Vec<Attempt>,
    ) -> Option<(usize, ServerIdentity)> {
        let count = self.links.len();
        let mut untried = (0..count).map(|step| (known.first + step) % count);
        let mut tried = FuturesUnordered::new();
        loop {
            let next = untried.next();
            let all_tried = next.is_none();
            tried.extend(next.map(|index| async move {
                let judged = self.check_health(&self.links[index]).await;
                (index, judged)
            }));
            let verdict = if all_tried {
                tried.next().await
            } else {
                match timeout(self.limits.next_endpoint, tried.next()).await {
                    Ok(verdict) => verdict,
                    Err(_) => continue,
                }
            };
            match verdict {
                Some((index, Ok(verdict))) => return Some((index, verdict)),
                Some((index, Err(cause))) => attempts.push(Attempt {
                    endpoint: self.links[index].endpoint.clone(),
                    cause,
                }),
                None if all_tried => return None,
                None => {}
            }
        }
    }

    /// Runs the health check: the server must trust this client, belong to the expected cluster, and reach its
    /// database.
    async fn check_health(&self, link: &ConnectionPool) -> Result<ServerIdentity, TransportError> {
        let (server, peer) = self.send_check(link, server::get()).await?;
        if server.auth == "untrusted" {
            let identity = self.trusted.identity.as_ref().filter(|_| peer.is_some());
            return Err(TransportError::Untrusted {
                shown: identity.map(Identity::fingerprint),
                server: peer.map(|peer| Box::new(peer.known.certificate)),
            });
        }
        if self.only_clusters && !server.environment.server_clustered {
            return Err(TransportError::NotClustered);
        }
        // Over TLS, use the certificate from the handshake, not the fingerprint that the server reports.
        let known = match &peer {
            Some(peer) => peer.known.clone(),
            None => KnownCluster {
                certificate: Fingerprint::parse(&server.environment.certificate_fingerprint)
                    .map_err(|error| TransportError::Unreadable(malformed(&error.to_string())))?,
                // ACME renewals change the certificate's fingerprint, so also identify the cluster by its
                // `acme.domain`.
                host: server
                    .config
                    .get("acme.domain")
                    .map(|name| format!("acme:{name}")),
            },
        };
        self.trusted.check_cluster(&known).map_err(Box::new)?;
        let clustered = server.environment.server_clustered;
        let asked = if clustered {
            self.send_check(link, cluster::member_names())
                .await
                .map(drop)
        } else {
            self.send_check(link, instance::names("default"))
                .await
                .map(drop)
        };
        // A 403 counts as healthy: Incus denies the database check to clients that are restricted to some projects.
        let asked = match asked {
            Err(TransportError::Unavailable { code: 403, .. }) => Ok(()),
            asked => asked,
        };
        asked.map_err(|cause| TransportError::NoDatabase {
            server: Box::new(known.certificate),
            clustered,
            cause: Box::new(cause),
        })?;
        Ok(ServerIdentity { known, peer })
    }

    async fn send_check<T>(
        &self,
        link: &ConnectionPool,
        request: Request<T>,
    ) -> Result<(T, Option<Peer>), TransportError> {
        let request = request.with_timeout(self.limits.health_check);
        let mut reply = link.exchange(&request, &|| true).await;
        // Like any other read, a check gets a second attempt after a broken connection.
        if matches!(reply, Err(Failure::CutOff(_))) {
            reply = link.exchange(&request, &|| true).await;
        }
        let reply = reply.map_err(|failure| match failure {
            Failure::NotSent(cause) | Failure::CutOff(cause) | Failure::TimedOut(cause) => cause,
        })?;
        if !reply.is_from_incus() {
            let status = reply.status.as_u16();
            return Err(TransportError::NotIncus { status });
        }
        let answer = (request.read)(&reply).map_err(|unusable| match unusable {
            ResponseError::Refused { code, message } => {
                TransportError::Unavailable { code, message }
            }
            ResponseError::Malformed(cause) => TransportError::Unreadable(cause),
        })?;
        Ok((answer, reply.peer))
    }
}

impl Reply {
    /// Returns an error if the response is a 503 that means the whole server is unavailable. Returns `None` if the 503
    /// concerns only a storage pool, a network or a target member.
    pub(super) fn outage(&self) -> Option<TransportError> {
        if self.status != http::StatusCode::SERVICE_UNAVAILABLE {
            return None;
        }
        let message = match crate::envelope::nothing(self) {
            Err(ResponseError::Refused { message, .. }) => message,
            Ok(()) | Err(ResponseError::Malformed(_)) => String::new(),
        };
        let code = self.status.as_u16();
        is_outage(code, &message).then_some(TransportError::Unavailable { code, message })
    }
}
