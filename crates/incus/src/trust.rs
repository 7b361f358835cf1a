//! Whom this client takes for its cluster: a judgement about fingerprints, and nothing is sent.
//!
//! `tls.rs` asks while a connection comes about, `client/choice.rs` before an endpoint is used.
//! Some fingerprints may be given beforehand; else the first server that answers is remembered,
//! and no other cluster's server is taken for it afterwards, or everything would look deleted.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::certificate::{Fingerprint, Lapse};
use crate::endpoint::Endpoint;
use crate::identity::Identity;

/// What a client shows to servers, and which servers it accepts.
///
/// The default has no client certificate and trusts the first server. `Client::take_notices` reports that.
#[derive(Debug, Clone, Default)]
pub struct Trust {
    /// The certificate to show to https endpoints.
    pub identity: Option<Identity>,
    /// The accepted servers' certificates; any match counts. Empty means trust on first use.
    pub server_fingerprints: Vec<Fingerprint>,
    /// The cluster that is the right one, as it was learnt elsewhere. It overrides nothing that was kept.
    pub expected: Option<Fingerprint>,
}

/// Why a server is not used although it answers.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Distrust {
    /// The certificate is none of those that were given.
    #[error("the server's certificate is {seen}, expected {}", Either(expected))]
    NotPinned {
        /// The certificate's fingerprint.
        seen: Fingerprint,
        /// The accepted ones.
        expected: Vec<Fingerprint>,
    },
    /// The server belongs to something else than the one that answered before.
    #[error("the server is of another cluster (its certificate is {seen}, expected {expected})")]
    OtherCluster {
        /// The certificate's fingerprint.
        seen: Fingerprint,
        /// The fingerprint of the cluster that has answered before.
        expected: Fingerprint,
    },
    /// The certificate is not valid today, and the user has not pinned it.
    #[error(
        "the server's certificate {seen} {lapse}, so it is accepted only if its fingerprint is given beforehand"
    )]
    Lapsed {
        /// The certificate's fingerprint.
        seen: Fingerprint,
        /// What is wrong with its dates.
        lapse: Lapse,
    },
}

/// Something that an operator should know about a server that is used.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notice {
    /// Nothing was known about the server before it was trusted.
    TrustedOnFirstUse {
        /// Where it is.
        endpoint: Endpoint,
        /// Its certificate.
        fingerprint: Fingerprint,
    },
    /// The certificate was given beforehand, but its dates say that it does not count.
    Lapsed {
        /// Where the server is.
        endpoint: Endpoint,
        /// Its certificate.
        fingerprint: Fingerprint,
        /// What is wrong with its dates.
        lapse: Lapse,
    },
}

/// By what a cluster is recognised at a later time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownCluster {
    /// The certificate that it has shown.
    pub certificate: Fingerprint,
    /// Where it answers, as `name:port`, if an authority that this machine trusts vouches for that name. Incus renews such
    /// certificates by itself (ACME), so the certificate of tomorrow is not known today.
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
    /// Whether both are one cluster.
    fn is(&self, other: &KnownCluster) -> bool {
        self.certificate == other.certificate || self.host.is_some() && self.host == other.host
    }
}

/// The certificate that a server has shown on a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Peer {
    pub(crate) known: KnownCluster,
    pub(crate) lapse: Option<Lapse>,
}

/// A client's trust, and what it has learnt since it was made.
#[derive(Default)]
pub(crate) struct Trusted {
    pub(crate) identity: Option<Identity>,
    pins: Vec<Fingerprint>,
    learnt: Mutex<Learnt>,
}

#[derive(Default)]
struct Learnt {
    cluster: Option<Cluster>,
    notices: Vec<Notice>,
    /// How many of the notices were taken.
    taken: usize,
}

/// How the cluster is known.
#[derive(Clone)]
struct Cluster {
    known: KnownCluster,
    /// Whether it was said to be the right one; else it is just the one that has answered.
    told: bool,
}

impl Trusted {
    pub(crate) fn new(trust: Trust) -> Self {
        Self {
            identity: trust.identity,
            pins: trust.server_fingerprints,
            learnt: Mutex::new(Learnt {
                cluster: trust.expected.map(|certificate| Cluster {
                    known: certificate.into(),
                    told: true,
                }),
                ..Learnt::default()
            }),
        }
    }

    /// Says whether a server that is known by this may be used.
    pub(crate) fn judge(&self, seen: &KnownCluster) -> Result<(), Distrust> {
        if !self.pins.is_empty() {
            return match self.pins.contains(&seen.certificate) {
                true => Ok(()),
                false => Err(Distrust::NotPinned {
                    seen: seen.certificate,
                    expected: self.pins.clone(),
                }),
            };
        }
        match self.cluster() {
            Some(expected) if !expected.is(seen) => Err(Distrust::OtherCluster {
                seen: seen.certificate,
                expected: expected.certificate,
            }),
            _ => Ok(()),
        }
    }

    /// Says whether a certificate that was shown on a connection is accepted.
    pub(crate) fn judge_peer(&self, peer: &Peer) -> Result<(), Distrust> {
        self.judge(&peer.known)?;
        let seen = peer.known.certificate;
        match peer.lapse {
            // A pin overrides the dates, so users can still reach a server whose certificate has expired.
            Some(lapse) if !self.pins.contains(&seen) => Err(Distrust::Lapsed { seen, lapse }),
            _ => Ok(()),
        }
    }

    /// Remembers a server that passed and is going to be used. A socket of this machine shows no
    /// certificate (`peer`), and needs no notice.
    pub(crate) fn remember(&self, endpoint: &Endpoint, seen: &KnownCluster, peer: Option<&Peer>) {
        let mut learnt = self.learnt();
        let before = learnt.cluster.take().filter(|_| self.pins.is_empty());
        let is_first = before.is_none();
        learnt.cluster = Some(match before {
            // A bootstrap has named the right cluster since this server was judged by its old certificate.
            Some(cluster) if !cluster.known.is(seen) => cluster,
            // Over a socket, or at an address without a name, the server is still the one with the name.
            Some(Cluster { known, told }) => Cluster {
                known: KnownCluster {
                    certificate: seen.certificate,
                    host: seen.host.clone().or(known.host),
                },
                told,
            },
            None => Cluster {
                known: seen.clone(),
                told: false,
            },
        });
        let Some(peer) = peer else {
            return;
        };
        // Who is vouched for is no stranger.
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

    /// Takes note which cluster is the right one. Pins say it already, and may be newer.
    pub(crate) fn expect(&self, expected: KnownCluster) -> Result<(), Distrust> {
        if !self.pins.is_empty() {
            return Ok(());
        }
        let mut learnt = self.learnt();
        match &mut learnt.cluster {
            // What was learnt meanwhile is newer than what was kept.
            Some(cluster) if cluster.known.is(&expected) => {
                cluster.told = true;
                cluster.known.host = cluster.known.host.take().or(expected.host);
                Ok(())
            }
            Some(cluster) if cluster.told => Err(Distrust::OtherCluster {
                seen: cluster.known.certificate,
                expected: expected.certificate,
            }),
            _ => {
                learnt.cluster = Some(Cluster {
                    known: expected,
                    told: true,
                });
                Ok(())
            }
        }
    }

    /// Whether the right cluster was named. Otherwise it is the first one that answers.
    pub(crate) fn is_told(&self) -> bool {
        let cluster = &self.learnt().cluster;
        !self.pins.is_empty() || cluster.as_ref().is_some_and(|cluster| cluster.told)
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

    fn learnt(&self) -> MutexGuard<'_, Learnt> {
        // Every change is complete when the lock is released, so a panic elsewhere spoils nothing.
        self.learnt.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Learnt {
    /// An endpoint is chosen again and again; once is enough to say it.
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

impl fmt::Debug for Trusted {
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
    fn a_late_answer_does_not_replace_the_cluster_that_was_named() {
        let known = |byte: &str| {
            KnownCluster::from(Fingerprint::parse(&byte.repeat(32)).expect("a fingerprint"))
        };
        let (old, new) = (known("aa"), known("bb"));
        let endpoint = Endpoint::parse("https://192.0.2.1:8443").expect("an endpoint");
        let trusted = Trusted::default();
        trusted.expect(new.clone()).expect("the first cluster");
        trusted.remember(&endpoint, &old, None);
        assert_eq!(trusted.cluster(), Some(new));
    }
}
