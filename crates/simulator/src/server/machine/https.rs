//! The HTTPS port of a machine. It does not request a client certificate.

use std::error::Error;
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::pki_types::PrivatePkcs8KeyDer;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

use super::super::http::{self, Listener};
use super::super::{FaultInjector, trust};
use super::Machine;

/// The certificate of a machine or of a cluster.
#[derive(Clone)]
pub struct Certificate {
    pub pem: String,
    /// The SHA-256 fingerprint in hex, as Incus prints it.
    pub fingerprint: String,
    tls: TlsAcceptor,
}

impl Certificate {
    pub(super) fn generate() -> Self {
        Self::self_signed().expect("the name is valid, and rustls supports the keys of rcgen")
    }

    fn self_signed() -> Result<Self, Box<dyn Error>> {
        let pair = rcgen::generate_simple_self_signed(["simulator".to_owned()])?;
        let key = PrivatePkcs8KeyDer::from(pair.signing_key.serialize_der());
        let crypto = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let tls = ServerConfig::builder_with_provider(crypto)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![pair.cert.der().clone()], key.into())?;
        Ok(Self {
            pem: pair.cert.pem(),
            fingerprint: trust::fingerprint(pair.cert.der()),
            tls: Arc::new(tls).into(),
        })
    }
}

/// Accepts connections. Dropping the future closes all of them.
pub(super) async fn accept(
    listener: TcpListener,
    machine: Arc<Machine>,
    fates: Option<Arc<dyn FaultInjector>>,
) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        while connections.try_join_next().is_some() {}
        if !machine.is_on() || stream.set_nodelay(true).is_err() {
            continue;
        }
        let handshake = machine.certificate().tls.accept(stream);
        let door = Listener {
            incus: machine.incus(),
            fates: fates.clone(),
            member: Some(machine.name.clone()),
            machine: Some(Arc::clone(&machine)),
        };
        connections.spawn(async move {
            // A client that pins another certificate aborts the handshake.
            if let Ok(stream) = handshake.await {
                http::serve(stream, door).await;
            }
        });
    }
}
