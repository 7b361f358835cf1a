//! The reasons why one connection or one endpoint is unusable.

use std::fmt;
use std::time::Duration;

use crate::certificate::{Fingerprint, ValidityError};
use crate::trust::TrustError;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TransportError {
    #[error("the connection failed")]
    Connect(#[source] std::io::Error),
    #[error("no connection within {}", Seconds(*_0))]
    ConnectTimeout(Duration),
    #[error("the TLS handshake failed")]
    Handshake(#[source] std::io::Error),
    /// This machine has no root certificates for HTTPS.
    #[error("this machine has no root certificates to verify the server with")]
    NoAuthorities,
    /// The client does not accept the server's certificate.
    #[error(transparent)]
    Distrusted(#[from] Box<TrustError>),
    /// The client certificate has expired or is not valid yet.
    #[error("the client certificate {certificate} {lapse}")]
    ClientCertificate {
        certificate: Fingerprint,
        lapse: ValidityError,
    },
    #[error("the request is not valid HTTP")]
    Unwritable(#[source] http::Error),
    /// The `holds` callback of `Client::send_while` returned false, so the request was not sent.
    #[error("the request was cancelled before it was sent")]
    Withheld,
    #[error("the connection broke")]
    Broken(#[source] hyper::Error),
    #[error("no answer came within {}", Seconds(*_0))]
    AnswerTimeout(Duration),
    /// The websocket broke or was refused.
    #[error("the websocket broke")]
    Websocket(#[source] Box<tokio_tungstenite::tungstenite::Error>),
    #[error("the SFTP session broke")]
    Sftp(#[source] std::io::Error),
    #[error("the server closed the websocket")]
    Closed,
    /// The websocket received nothing, not even a ping.
    #[error("the server sent nothing for {}", Seconds(*_0))]
    Silent(Duration),
    /// The server reports that it is unavailable, or it can't reach the cluster's database.
    #[error("the server is not available (error {code}: {message})")]
    Unavailable { code: u16, message: String },
    /// The server answers but cannot query its database. In a cluster, the quorum is lost or the server was removed.
    #[error("the server cannot reach {}", Database(*clustered))]
    NoDatabase {
        /// The fingerprint of the server's certificate.
        server: Box<Fingerprint>,
        clustered: bool,
        /// The error of the request that needed the database.
        #[source]
        cause: Box<TransportError>,
    },
    /// The server does not trust this client.
    #[error("the server does not trust this client, {}", Shown(shown))]
    Untrusted {
        /// The fingerprint of the client certificate, if the client presented one.
        shown: Option<Fingerprint>,
        /// The fingerprint of the server's certificate; `None` on a unix socket.
        server: Option<Box<Fingerprint>>,
    },
    /// The server is standalone, and the client accepts only clusters.
    #[error("the server is not in a cluster")]
    NotClustered,
    /// A program other than Incus answers at the endpoint.
    #[error("a server answered with HTTP status {status}, but it isn't Incus")]
    NotIncus { status: u16 },
    /// The response does not match the API.
    #[error("the response from Incus cannot be read")]
    Unreadable(#[source] serde_json::Error),
}

struct Database(bool);

impl fmt::Display for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0 {
            "the database of its cluster"
        } else {
            "its database"
        })
    }
}

struct Shown<'a>(&'a Option<Fingerprint>);

impl fmt::Display for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(certificate) => write!(f, "whose certificate is {certificate}"),
            None => f.write_str("which has shown no certificate"),
        }
    }
}

struct Seconds(Duration);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} s", self.0.as_secs_f64())
    }
}
