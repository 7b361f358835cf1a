//! The Incus client. It sends each request to a healthy endpoint, and fails over to the next endpoint when that is
//! safe.

mod choice;
mod follow;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;

use crate::Identity;
use crate::certificate::Fingerprint;
use crate::endpoint::Endpoint;
use crate::envelope::{Reply, ResponseError};
use crate::error::{Attempt, Error, TransportError};
use crate::event::{EventFilter, EventStream};
use crate::request::Request;
use crate::transport::{ConnectionPool, Failure, Messages, UpgradeError, UpgradedStream};
use crate::trust::{KnownCluster, Notice, Trust, TrustState};

use choice::EndpointCache;

pub use follow::Outcome;

/// A client of one Incus server or cluster, with one or more endpoints. It is cheap to clone, and connects at the first
/// request.
#[derive(Clone)]
pub struct Client {
    links: Arc<[ConnectionPool]>,
    trusted: Arc<TrustState>,
    limits: Limits,
    choice: Arc<EndpointCache>,
    /// Whether to reject standalone servers.
    only_clusters: bool,
}

/// The client's timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// How long to wait for an endpoint's health check before the next endpoint is checked in parallel.
    pub next_endpoint: Duration,
    /// The timeout of each request of a health check. While a cluster elects a new database leader, every member takes
    /// 9 seconds to answer, and up to 35 in bad cases.
    pub health_check: Duration,
    /// The timeout of one `/wait` request for an operation, in whole seconds.
    pub wait_slice: Duration,
    /// How long an event stream may be silent, without even a ping, before it counts as lost.
    pub event_silence: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            next_endpoint: Duration::from_secs(2),
            health_check: Duration::from_secs(45),
            wait_slice: Duration::from_secs(30),
            event_silence: Duration::from_secs(35),
        }
    }
}

impl Client {
    /// Creates a client that tries the endpoints in order.
    pub fn new(endpoints: Vec<Endpoint>) -> Self {
        Self::with_limits(endpoints, Limits::default())
    }

    pub fn with_limits(endpoints: Vec<Endpoint>, limits: Limits) -> Self {
        Self::with_trust(endpoints, limits, Trust::default())
    }

    /// Creates a client with a client certificate or with pinned server certificates.
    pub fn with_trust(endpoints: Vec<Endpoint>, limits: Limits, trust: Trust) -> Self {
        let trusted = Arc::new(TrustState::new(trust));
        let link = |endpoint| ConnectionPool::new(endpoint, Arc::clone(&trusted));
        Self {
            links: endpoints.into_iter().map(link).collect(),
            trusted,
            limits,
            choice: Arc::default(),
            only_clusters: false,
        }
    }

    /// Returns a client that rejects standalone servers. A standalone server lists no members, so a caller could
    /// otherwise conclude that the cluster has lost all its members.
    pub fn only_clusters(&self) -> Self {
        Self {
            choice: Arc::default(),
            only_clusters: true,
            ..self.clone()
        }
    }

    /// Returns a client for the same endpoints that presents another certificate.
    pub fn with_identity(&self, identity: Identity) -> Self {
        let endpoints = self
            .links
            .iter()
            .map(|link| link.endpoint.clone())
            .collect();
        Self::with_trust(
            endpoints,
            self.limits,
            Trust {
                identity: Some(identity),
                ..Trust::default()
            },
        )
    }

    pub fn identity(&self) -> Option<&Identity> {
        self.trusted.identity.as_ref()
    }

    pub fn endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        self.links.iter().map(|link| &link.endpoint)
    }

    /// Whether this client's certificate has the same key as `other`.
    pub fn has_key_of(&self, other: &Identity) -> bool {
        self.trusted
            .identity
            .as_ref()
            .is_some_and(|own| own.has_key_of(other))
    }

    /// Returns a client for `endpoint` that reuses this client's certificate. The new client accepts only the server
    /// certificate with the fingerprint `server`. If `server` is `None`, it trusts the first certificate that it sees.
    pub fn for_server(
        &self,
        endpoint: Endpoint,
        server: Option<Fingerprint>,
        limits: Limits,
    ) -> Self {
        let trust = Trust {
            identity: self.trusted.identity.clone(),
            server_fingerprints: server.into_iter().collect(),
            expected: None,
        };
        Self::with_trust(vec![endpoint], limits, trust)
    }

    /// Returns the fingerprint of the cluster's certificate, as learned from a server or [`Client::expect_cluster`].
    pub fn cluster(&self) -> Option<Fingerprint> {
        self.trusted.cluster().map(|known| known.certificate)
    }

    /// Like [`Client::cluster`], but returns the full identity, which can be passed to [`Client::expect_cluster`].
    pub fn known_cluster(&self) -> Option<KnownCluster> {
        self.trusted.cluster()
    }

    /// Whether the client has several endpoints and no pinned or expected cluster. The endpoints may then belong to
    /// different clusters, so a 404 does not prove that an object is gone.
    pub fn is_ambiguous(&self) -> bool {
        self.links.len() > 1 && !self.trusted.has_expected_cluster()
    }

    /// Sets the expected cluster, usually from stored state. The client then rejects the servers of all other clusters,
    /// even a server that it has used before. Has no effect if server fingerprints are pinned.
    ///
    /// # Errors
    /// [`Error::TwoClusters`] if another cluster is already expected.
    pub fn expect_cluster(&self, cluster: impl Into<KnownCluster>) -> Result<(), Error> {
        // The cached endpoint can stay: before the next request, `choose` checks that it belongs to `cluster`.
        let expected = self.trusted.expect(cluster.into());
        expected.map_err(Error::TwoClusters)
    }

    /// Follows the server that was trusted on first use to its new certificate. Returns whether it has one. Incus changes
    /// its certificate some seconds after it has begun to call itself a cluster.
    pub async fn follow_first_use(&self) -> bool {
        let Some(endpoint) = self.trusted.first_use() else {
            return false;
        };
        let fresh = self.for_server(endpoint, None, self.limits);
        fresh.send(crate::server::get()).await.is_ok()
            && fresh
                .known_cluster()
                .is_some_and(|now| self.trusted.replace_first_use(now))
    }

    /// Returns the warnings since the last call, for example that a server's certificate was trusted on first use.
    pub fn take_notices(&self) -> Vec<Notice> {
        self.trusted.take_notices()
    }

    /// Sends a request to a healthy endpoint and parses the response.
    ///
    /// If the request could not be sent, the client tries the next healthy endpoint. After a broken connection or a
    /// timeout, it retries only reads. So a write reaches at most one server, once.
    ///
    /// Dropping the future closes the connection, but the server may still execute the request.
    ///
    /// # Errors
    /// After [`Error::Interrupted`] the server may have executed the request, so the caller must read the object again.
    pub async fn send<T>(&self, request: Request<T>) -> Result<T, Error> {
        self.send_while(&request, &|| true).await
    }

    /// Like [`Client::send`], but sends only if `holds` returns true immediately before the attempt. A request can
    /// become obsolete while the client is still looking for an endpoint or connecting.
    ///
    /// # Errors
    /// [`Error::Withheld`] if `holds` returns false. The request was not sent.
    pub async fn send_while<T>(
        &self,
        request: &Request<T>,
        holds: &(dyn Fn() -> bool + Sync),
    ) -> Result<T, Error> {
        // The box keeps each caller's future small. It also hides the type, which the compiler would check for `Send` again.
        let (index, reply) = self.deliver(request, holds).boxed().await?;
        let endpoint = &self.links[index].endpoint;
        (request.read)(&reply).map_err(|unusable| unusable.at(endpoint, request.doing()))
    }

    /// Opens the event stream.
    pub async fn events(&self, filter: EventFilter) -> Result<EventStream, Error> {
        let doing = "opening the stream of events";
        let (endpoint, messages) = self.websocket(doing, &filter.path_and_query()).await?;
        Ok(EventStream::new(endpoint, messages))
    }

    /// Opens a websocket at a healthy endpoint. Returns the endpoint and the socket.
    pub(crate) async fn websocket(
        &self,
        doing: &str,
        path_and_query: &str,
    ) -> Result<(Endpoint, Messages), Error> {
        self.upgrade(doing, |link| {
            link.websocket(path_and_query, self.limits.event_silence)
        })
        .await
    }

    /// Opens an SFTP connection, for a client library to use.
    pub async fn open_stream(&self, request: Request<()>) -> Result<UpgradedStream, Error> {
        Ok(self
            .upgrade(request.doing(), |link| link.open_stream(&request))
            .await?
            .1)
    }

    /// Sends `to` with the response to `from` as its body. The size doesn't matter, because the client stores nothing.
    pub async fn pipe<S, T>(&self, from: &Request<S>, to: &Request<T>) -> Result<T, Error> {
        let (endpoint, (link, body)) = self
            .upgrade(from.doing(), |link| async move {
                Ok((link, link.download(from).await?))
            })
            .await?;
        match link.upload(to, body).await {
            Ok(reply) => (to.read)(&reply).map_err(|unusable| unusable.at(&endpoint, to.doing())),
            Err(cause) => Err(Error::Interrupted {
                doing: to.doing().to_owned(),
                endpoint,
                cause,
            }),
        }
    }

    /// Opens a connection with another protocol, with failover.
    async fn upgrade<'a, T, F>(
        &'a self,
        doing: &str,
        open: impl Fn(&'a ConnectionPool) -> F,
    ) -> Result<(Endpoint, T), Error>
    where
        F: Future<Output = Result<T, UpgradeError>>,
    {
        let mut attempts = Vec::new();
        for _ in 0..self.links.len() {
            let Some(index) = self.choose(&mut attempts).await else {
                break;
            };
            let link = &self.links[index];
            match open(link).await {
                Ok(stream) => return Ok((link.endpoint.clone(), stream)),
                Err(UpgradeError::Answered(reply)) => match reply.outage() {
                    Some(outage) => self.record_failure(index, outage, &mut attempts).await,
                    None => return Err(reply.not_upgraded().at(&link.endpoint, doing)),
                },
                Err(UpgradeError::Lost(cause)) => {
                    self.record_failure(index, cause, &mut attempts).await
                }
            }
        }
        Err(Error::Unreachable {
            doing: doing.to_owned(),
            attempts,
        })
    }

    /// Sends a request with failover. Returns the index of the endpoint that answered, and its response.
    async fn deliver<T>(
        &self,
        request: &Request<T>,
        holds: &(dyn Fn() -> bool + Sync),
    ) -> Result<(usize, Reply), Error> {
        let mut attempts = Vec::new();
        let mut timeouts = 0;
        // Allow one attempt more than there are endpoints, so that even a single endpoint gets a retry of a read.
        for _ in 0..=self.links.len() {
            let Some(index) = self.choose(&mut attempts).await else {
                break;
            };
            let cause = match self.links[index].exchange(request, holds).await {
                Ok(reply) => match reply.outage() {
                    Some(outage) if request.is_read() => outage,
                    _ => {
                        // A 5xx status may be the first sign of an outage, so check the endpoint again before the next
                        // request.
                        if reply.status.is_server_error() {
                            self.choice.require_recheck(index).await;
                        }
                        return Ok((index, reply));
                    }
                },
                Err(Failure::NotSent(TransportError::Withheld)) => {
                    return Err(Error::Withheld {
                        doing: request.doing().to_owned(),
                    });
                }
                Err(Failure::NotSent(cause)) => cause,
                Err(Failure::CutOff(cause) | Failure::TimedOut(cause)) if !request.is_read() => {
                    self.choice.mark_failed(index, self.links.len()).await;
                    return Err(Error::Interrupted {
                        doing: request.doing().to_owned(),
                        endpoint: self.links[index].endpoint.clone(),
                        cause,
                    });
                }
                Err(Failure::CutOff(cause)) => cause,
                Err(Failure::TimedOut(cause)) => {
                    timeouts += 1;
                    cause
                }
            };
            self.record_failure(index, cause, &mut attempts).await;
            if timeouts == self.links.len() {
                break;
            }
        }
        Err(Error::Unreachable {
            doing: request.doing().to_owned(),
            attempts,
        })
    }

    async fn record_failure(
        &self,
        index: usize,
        cause: TransportError,
        attempts: &mut Vec<Attempt>,
    ) {
        self.choice.mark_failed(index, self.links.len()).await;
        attempts.push(Attempt {
            endpoint: self.links[index].endpoint.clone(),
            cause,
        });
    }
}

impl ResponseError {
    fn at(self, endpoint: &Endpoint, doing: &str) -> Error {
        let (endpoint, doing) = (endpoint.clone(), doing.to_owned());
        match self {
            Self::Refused { code, message } => Error::Refused {
                doing,
                endpoint,
                code,
                message,
            },
            Self::Malformed(cause) => Error::Malformed {
                doing,
                endpoint,
                cause,
            },
        }
    }
}
