//! Decides which servers the client accepts: those with a pinned fingerprint or, without pins, those of one cluster.
//! On a server of another cluster, our instances and profiles don't exist, so they would seem to be deleted.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::certificate::{Fingerprint, ValidityError};
use crate::endpoint::Endpoint;
use crate::identity::Identity;

/// The client certificate, and the servers that a client accepts.
///
/// By default, a client has no certificate, trusts the first server that answers, and warns in `Client::take_notices`.
#[derive(Debug, Clone, Default)]
pub struct Trust {
    /// The client certificate for HTTPS endpoints.
    pub identity: Option<Identity>,
    /// The pinned fingerprints, of which any one must match. Empty means trust on first use.
    pub server_fingerprints: Vec<Fingerprint>,
    /// The fingerprint of the expected cluster, for example from a remote. `Client::expect_cluster` takes precedence.
    pub expected: Option<Fingerprint>,
}

/// The reason why the client rejects a server.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TrustError {
    /// The certificate matches no pinned fingerprint.
    #[error("the server's certificate is {seen}, expected {}", Either(expected))]
    NotPinned {
        seen: Fingerprint,
        expected: Vec<Fingerprint>,
    },
    /// The server is in a different cluster than the expected one or, if none is expected, than the first server seen.
    #[error(
        "the server is part of another cluster (its certificate is {seen}, expected {expected})"
    )]
    OtherCluster {
        seen: Fingerprint,
        expected: Fingerprint,
    },
    /// The certificate is not valid today, and the user has not pinned it.
    #[error(
        "the server's certificate {seen} {lapse}, so it is accepted only if its fingerprint is pinned"
    )]
    Lapsed {
        seen: Fingerprint,
        lapse: ValidityError,
    },
}

/// A warning for the operator about a server that the client has accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notice {
    /// The client had no pin and no expected cluster, so it trusted the first server.
    TrustedOnFirstUse {
        endpoint: Endpoint,
        fingerprint: Fingerprint,
    },
    /// The certificate is pinned, but has expired or is not valid yet.
    Lapsed {
        endpoint: Endpoint,
        fingerprint: Fingerprint,
        lapse: ValidityError,
    },
}

/// The identity of a cluster, by which the client recognises it later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownCluster {
    /// The fingerprint of the cluster's certificate.
    pub certificate: Fingerprint,
    /// The cluster's `name:port`, if a trusted CA has issued the certificate for that name. Incus renews such
    /// certificates with ACME, so the fingerprint changes while the name stays.
    pub host: Option<String>,
}

impl From<Fingerprint> for KnownCluster {
    fn from(certificate: Fingerprint) -> Self {
        Self {
            certificate,
            host: None,
        }
    }
}

impl KnownCluster {
    /// Whether both identities denote the same cluster.
    fn is(&self, other: &KnownCluster) -> bool {
        self.certificate == other.certificate || self.host.is_some() && self.host == other.host
    }
}

/// The identity and the validity of the certificate that a server presented in a handshake.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Peer {
    pub(crate) known: KnownCluster,
    pub(crate) lapse: Option<ValidityError>,
}

/// A client's trust settings, and the cluster that it has seen or expects.
#[derive(Default)]
pub(crate) struct TrustState {
    pub(crate) identity: Option<Identity>,
    pins: Vec<Fingerprint>,
    learnt: Mutex<TrustCache>,
}

#[derive(Default)]
struct TrustCache {
    cluster: Option<Cluster>,
    /// The certificate that the cluster had at first use. Open connections keep it.
    replaced: Option<Fingerprint>,
    notices: Vec<Notice>,
    /// The number of notices that `take_notices` has already returned.
    taken: usize,
}

/// The cluster that the client is bound to.
#[derive(Clone)]
struct Cluster {
    known: KnownCluster,
    /// Whether the caller has set this cluster as expected. Otherwise it is the first cluster that answered.
    is_expected: bool,
}

impl TrustState {
    pub(crate) fn new(trust: Trust) -> Self {
        Self {
            identity: trust.identity,
            pins: trust.server_fingerprints,
            learnt: Mutex::new(TrustCache {
                cluster: trust.expected.map(|certificate| Cluster {
                    known: certificate.into(),
                    is_expected: true,
                }),
                ..TrustCache::default()
            }),
        }
    }

    /// Checks a server's identity against the pins, or else against the known cluster.
    pub(crate) fn check_cluster(&self, seen: &KnownCluster) -> Result<(), TrustError> {
        if !self.pins.is_empty() {
            return if self.pins.contains(&seen.certificate) {
                Ok(())
            } else {
                Err(TrustError::NotPinned {
                    seen: seen.certificate,
                    expected: self.pins.clone(),
                })
            };
        }
        let is_replaced = self.learnt().replaced == Some(seen.certificate);
        match self.cluster() {
            Some(expected) if !expected.is(seen) && !is_replaced => Err(TrustError::OtherCluster {
                seen: seen.certificate,
                expected: expected.certificate,
            }),
            _ => Ok(()),
        }
    }

    /// Like [`Self::check_cluster`], but also checks the validity dates of the certificate.
    pub(crate) fn check_peer(&self, peer: &Peer) -> Result<(), TrustError> {
        self.check_cluster(&peer.known)?;
        let seen = peer.known.certificate;
        match peer.lapse {
            // A pin overrides the dates, so users can still reach a server whose certificate has expired.
            Some(lapse) if !self.pins.contains(&seen) => Err(TrustError::Lapsed { seen, lapse }),
            _ => Ok(()),
        }
    }

    /// Records the cluster of an accepted server, and adds notices for it. `peer` is `None` for a unix socket, which
    /// needs no notice.
    pub(crate) fn remember(&self, endpoint: &Endpoint, seen: &KnownCluster, peer: Option<&Peer>) {
        let mut learnt = self.learnt();
        let before = learnt.cluster.take().filter(|_| self.pins.is_empty());
        let is_first = before.is_none();
        learnt.cluster = Some(match before {
            // `seen` differs from the known certificate only if a cluster bootstrap replaced the certificate after the
            // client checked this server. `seen` is then outdated, so keep `cluster`.
            Some(cluster) if !cluster.known.is(seen) => cluster,
            // Keep the known host name if this endpoint has none, as with a unix socket or an IP address.
            Some(Cluster {
                known,
                is_expected: told,
            }) => Cluster {
                known: KnownCluster {
                    certificate: seen.certificate,
                    host: seen.host.clone().or(known.host),
                },
                is_expected: told,
            },
            None => Cluster {
                known: seen.clone(),
                is_expected: false,
            },
        });
        let Some(peer) = peer else {
            return;
        };
        // A server that a CA has verified needs no notice about first use.
        if is_first && self.pins.is_empty() && seen.host.is_none() {
            learnt.note(Notice::TrustedOnFirstUse {
                endpoint: endpoint.clone(),
                fingerprint: seen.certificate,
            });
        }
        if let Some(lapse) = peer.lapse {
            learnt.note(Notice::Lapsed {
                endpoint: endpoint.clone(),
                fingerprint: seen.certificate,
                lapse,
            });
        }
    }

    /// Sets the cluster that servers must belong to. Does nothing if fingerprints are pinned: pins take precedence.
    pub(crate) fn expect(&self, expected: KnownCluster) -> Result<(), TrustError> {
        if !self.pins.is_empty() {
            return Ok(());
        }
        let mut learnt = self.learnt();
        match &mut learnt.cluster {
            // The client already knows the expected cluster. Keep the certificate it has, as `expected` may be older.
            Some(cluster) if cluster.known.is(&expected) => {
                cluster.is_expected = true;
                cluster.known.host = cluster.known.host.take().or(expected.host);
                Ok(())
            }
            Some(cluster) if cluster.is_expected => Err(TrustError::OtherCluster {
                seen: cluster.known.certificate,
                expected: expected.certificate,
            }),
            _ => {
                learnt.replaced = None;
                learnt.cluster = Some(Cluster {
                    known: expected,
                    is_expected: true,
                });
                Ok(())
            }
        }
    }

    /// Returns the endpoint that was trusted on first use, if nothing else binds the client to its cluster.
    pub(crate) fn first_use(&self) -> Option<Endpoint> {
        if self.has_expected_cluster() {
            return None;
        }
        self.learnt()
            .notices
            .iter()
            .find_map(|notice| match notice {
                Notice::TrustedOnFirstUse { endpoint, .. } => Some(endpoint.clone()),
                Notice::Lapsed { .. } => None,
            })
    }

    /// Binds the client to the certificate that the endpoint of [`Self::first_use`] has now. Returns whether that is
    /// another one. It works only once.
    pub(crate) fn replace_first_use(&self, now: KnownCluster) -> bool {
        let learnt = &mut *self.learnt();
        let Some(cluster) = &mut learnt.cluster else {
            return false;
        };
        if cluster.is_expected || cluster.known.is(&now) || learnt.replaced.is_some() {
            return false;
        }
        for notice in &mut learnt.notices {
            if let Notice::TrustedOnFirstUse { fingerprint, .. } = notice {
                *fingerprint = now.certificate;
            }
        }
        learnt.replaced = Some(cluster.known.certificate);
        cluster.known = now;
        true
    }

    /// Whether the cluster is pinned or expected. Otherwise the client uses the first cluster that answers.
    pub(crate) fn has_expected_cluster(&self) -> bool {
        let cluster = &self.learnt().cluster;
        !self.pins.is_empty() || cluster.as_ref().is_some_and(|cluster| cluster.is_expected)
    }

    pub(crate) fn cluster(&self) -> Option<KnownCluster> {
        let cluster = &self.learnt().cluster;
        cluster.as_ref().map(|cluster| cluster.known.clone())
    }

    pub(crate) fn take_notices(&self) -> Vec<Notice> {
        let mut learnt = self.learnt();
        let news = learnt.notices[learnt.taken..].to_vec();
        learnt.taken = learnt.notices.len();
        news
    }

    fn learnt(&self) -> MutexGuard<'_, TrustCache> {
        // Ignore poisoning, because a panic can't leave this state half updated.
        self.learnt.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl TrustCache {
    /// Adds a notice unless it is a duplicate. Duplicates arise each time the client selects an endpoint again.
    fn note(&mut self, notice: Notice) {
        if !self.notices.contains(&notice) {
            self.notices.push(notice);
        }
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TrustedOnFirstUse {
                endpoint,
                fingerprint,
            } => write!(
                f,
                "{endpoint} was trusted on first use: its certificate is {fingerprint}"
            ),
            Self::Lapsed {
                endpoint,
                fingerprint,
                lapse,
            } => write!(f, "the certificate {fingerprint} of {endpoint} {lapse}"),
        }
    }
}

impl fmt::Debug for TrustState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Trusted")
            .field("identity", &self.identity)
            .field("pins", &self.pins)
            .finish_non_exhaustive()
    }
}

struct Either<'a>(&'a [Fingerprint]);

impl fmt::Display for Either<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, fingerprint) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { " or " };
            write!(f, "{separator}{fingerprint}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_first_use_follows_a_new_certificate_and_only_once() {
        let [server, cluster, other] = ["aa", "bb", "cc"].map(|byte| {
            KnownCluster::from(Fingerprint::parse(&byte.repeat(32)).expect("a fingerprint"))
        });
        let endpoint = Endpoint::parse("https://192.0.2.1:8443").expect("an endpoint");
        let first_used = || {
            let (trusted, known) = (TrustState::default(), server.clone());
            trusted.remember(&endpoint, &server, Some(&Peer { known, lapse: None }));
            trusted
        };
        let trusted = first_used();
        assert_eq!(trusted.first_use().as_ref(), Some(&endpoint));
        assert!(trusted.replace_first_use(cluster.clone()));
        assert!(trusted.check_cluster(&server).is_ok() && trusted.check_cluster(&cluster).is_ok());
        assert!(
            !trusted.replace_first_use(other.clone()) && trusted.check_cluster(&other).is_err()
        );
        assert_eq!(trusted.cluster().as_ref(), Some(&cluster));
        let expecting = first_used();
        expecting.expect(server.clone()).expect("the same cluster");
        assert!(expecting.first_use().is_none() && !expecting.replace_first_use(cluster));
    }

    #[test]
    fn a_late_response_does_not_replace_the_expected_cluster() {
        let known = |byte: &str| {
            KnownCluster::from(Fingerprint::parse(&byte.repeat(32)).expect("a fingerprint"))
        };
        let (old, new) = (known("aa"), known("bb"));
        let endpoint = Endpoint::parse("https://192.0.2.1:8443").expect("an endpoint");
        let trusted = TrustState::default();
        trusted.expect(new.clone()).expect("the first cluster");
        trusted.remember(&endpoint, &old, None);
        assert_eq!(trusted.cluster(), Some(new));
    }
}
