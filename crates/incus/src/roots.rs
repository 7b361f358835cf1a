//! Verifies servers against this machine's root certificates: image servers, and Incus servers with an ACME
//! certificate.
//! `SSL_CERT_FILE` and `SSL_CERT_DIR` override the root certificates.

use std::io;
use std::sync::{Arc, OnceLock};

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::error::TransportError;
use crate::tls::crypto;

static BUNDLED: OnceLock<&[CertificateDer<'static>]> = OnceLock::new();

/// Trusts these root certificates too, for a program whose machine has none. Call it before the first request.
pub fn add_bundled(roots: &'static [CertificateDer<'static>]) {
    BUNDLED.get_or_init(|| roots);
}

/// Returns the root certificates, or `None` if this machine has none.
fn authorities() -> Option<Arc<RootCertStore>> {
    // Load the root certificates once and on demand, because parsing hundreds of them takes milliseconds.
    static LOADED: OnceLock<Option<Arc<RootCertStore>>> = OnceLock::new();
    LOADED
        .get_or_init(|| {
            let mut roots = load();
            roots.extend_from_slice(BUNDLED.get().copied().unwrap_or_default());
            parse_roots(roots)
        })
        .clone()
}

#[cfg(not(target_os = "macos"))]
fn load() -> Vec<CertificateDer<'static>> {
    rustls_native_certs::load_native_certs().certs
}

/// Reads the CA bundle file of macOS instead of the keychain, so this crate links without Apple's frameworks.
#[cfg(target_os = "macos")]
fn load() -> Vec<CertificateDer<'static>> {
    use rustls::pki_types::pem::PemObject as _;
    let bundle = std::env::var_os("SSL_CERT_FILE").unwrap_or_else(|| "/etc/ssl/cert.pem".into());
    CertificateDer::pem_file_iter(bundle)
        .into_iter()
        .flatten()
        .flatten()
        .collect()
}

fn parse_roots(authorities: Vec<CertificateDer<'static>>) -> Option<Arc<RootCertStore>> {
    let mut roots = RootCertStore::empty();
    // Skip certificates that can't be parsed.
    roots.add_parsable_certificates(authorities);
    (!roots.is_empty()).then(|| Arc::new(roots))
}

/// Whether the certificate is valid for `host` at `now` and chains to a root certificate of this machine.
pub(crate) fn is_ca_verified(
    host: &str,
    certificate: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    now: UnixTime,
) -> bool {
    static VERIFIER: OnceLock<Option<Arc<WebPkiServerVerifier>>> = OnceLock::new();
    let verifier = VERIFIER.get_or_init(|| {
        let builder =
            WebPkiServerVerifier::builder_with_provider(authorities()?, Arc::new(crypto()));
        builder.build().ok()
    });
    let (Some(verifier), Ok(name)) = (verifier, ServerName::try_from(host)) else {
        return false;
    };
    verifier
        .verify_server_cert(certificate, intermediates, &name, &[], now)
        .is_ok()
}

/// Returns the TLS settings for image servers, or `None` if this machine has no root certificates.
pub(crate) fn configuration() -> Option<Arc<ClientConfig>> {
    static MADE: OnceLock<Option<Arc<ClientConfig>>> = OnceLock::new();
    MADE.get_or_init(|| config_with_roots(authorities()?))
        .clone()
}

fn config_with_roots(authorities: Arc<RootCertStore>) -> Option<Arc<ClientConfig>> {
    let builder = ClientConfig::builder_with_provider(Arc::new(crypto()));
    let builder = builder.with_safe_default_protocol_versions().ok()?;
    let mut configuration = builder
        .with_root_certificates(authorities)
        .with_no_client_auth();
    configuration.alpn_protocols = vec![b"http/1.1".to_vec()];
    Some(Arc::new(configuration))
}

/// Performs the TLS handshake and verifies that the server is `host`.
pub(crate) async fn handshake<S: AsyncRead + AsyncWrite + Unpin>(
    configuration: Arc<ClientConfig>,
    host: &str,
    stream: S,
) -> Result<TlsStream<S>, TransportError> {
    let name = ServerName::try_from(host.to_owned())
        .map_err(|error| TransportError::Connect(io::Error::other(error)))?;
    TlsConnector::from(configuration)
        .connect(name, stream)
        .await
        .map_err(TransportError::Handshake)
}

#[cfg(test)]
mod tests {
    use rcgen::{CertifiedKey, generate_simple_self_signed};
    use rustls::ServerConfig;
    use rustls::pki_types::PrivatePkcs8KeyDer;
    use tokio::net::{TcpListener, TcpStream};
    use tokio_rustls::TlsAcceptor;

    use super::*;

    /// Starts a TLS server that accepts every client. Returns its address and its certificate.
    async fn server() -> (std::net::SocketAddr, CertificateDer<'static>) {
        let names = vec!["localhost".to_owned()];
        let CertifiedKey { cert, signing_key } =
            generate_simple_self_signed(names).expect("a certificate");
        let key = PrivatePkcs8KeyDer::from(signing_key.serialize_der());
        let certificate = cert.der().clone();
        let configuration = ServerConfig::builder_with_provider(Arc::new(crypto()))
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_single_cert(vec![certificate.clone()], key.into())
            .expect("a key that fits");
        let acceptor = TlsAcceptor::from(Arc::new(configuration));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let _ = acceptor.accept(stream).await;
            }
        });
        (address, certificate)
    }

    #[tokio::test]
    async fn the_handshake_verifies_issuer_and_host_name() {
        let (address, certificate) = server().await;
        let (_, stranger) = server().await;
        for (authority, host, believed) in [
            (&certificate, "localhost", true),
            (&certificate, "elsewhere", false),
            (&stranger, "localhost", false),
        ] {
            let authorities = parse_roots(vec![authority.clone()]).expect("an authority");
            let configuration = config_with_roots(authorities).expect("a configuration");
            let stream = TcpStream::connect(address).await.expect("a connection");
            let shaken = handshake(configuration, host, stream).await;
            assert_eq!(shaken.is_ok(), believed, "{host}: {:?}", shaken.err());
        }
    }

    #[test]
    fn there_is_no_root_store_without_valid_certificates() {
        let nonsense = CertificateDer::from(vec![1, 2, 3]);
        assert!(parse_roots(Vec::new()).is_none() && parse_roots(vec![nonsense]).is_none());
    }
}
