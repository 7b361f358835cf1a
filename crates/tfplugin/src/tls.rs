//! Mutual TLS with the OpenTofu process that started the provider. The server accepts only the client certificate in
//! `PLUGIN_CLIENT_CERT`, so other local programs can't connect. This needs a custom verifier, because OpenTofu's client
//! certificate is marked as a CA, and rustls' verifier rejects such a certificate.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, aws_lc_rs, verify_tls12_signature,
    verify_tls13_signature,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, ServerConfig, SignatureScheme,
};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("reading the host's certificate from PLUGIN_CLIENT_CERT")]
    HostCertificate(#[source] rustls::pki_types::pem::Error),
    #[error("generating the provider's certificate")]
    OwnCertificate(#[source] rcgen::Error),
    #[error("setting up TLS")]
    Setup(#[source] rustls::Error),
}

/// The provider's TLS server configuration, and the certificate that it prints to OpenTofu in the plugin handshake.
pub(crate) struct Identity {
    pub(crate) config: Arc<ServerConfig>,
    pub(crate) certificate: CertificateDer<'static>,
}

/// Generates a key and a certificate for this process, and a TLS configuration that accepts only `host_certificate`.
pub(crate) fn server_identity(host_certificate: &str) -> Result<Identity, Error> {
    let host = CertificateDer::from_pem_slice(host_certificate.as_bytes())
        .map_err(Error::HostCertificate)?;
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier = PinnedClientVerifier {
        host,
        algorithms: provider.signature_verification_algorithms,
    };
    let (certificate, key) = own_certificate()?;
    let config = configure(provider, verifier, certificate.clone(), key).map_err(Error::Setup)?;
    Ok(Identity {
        config: Arc::new(config),
        certificate,
    })
}

/// Generates a self-signed certificate for `localhost`, the server name that OpenTofu expects. The key is P-256, which
/// is fast to generate, and it never leaves this process.
fn own_certificate() -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), Error> {
    let mut parameters = rcgen::CertificateParams::new(vec!["localhost".to_owned()])
        .map_err(Error::OwnCertificate)?;
    parameters
        .distinguished_name
        .push(rcgen::DnType::CommonName, "localhost");
    parameters
        .extended_key_usages
        .push(rcgen::ExtendedKeyUsagePurpose::ServerAuth);
    let key = rcgen::KeyPair::generate().map_err(Error::OwnCertificate)?;
    let certificate = parameters
        .self_signed(&key)
        .map_err(Error::OwnCertificate)?;
    let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.serialize_der()));
    Ok((certificate.der().clone(), key))
}

fn configure(
    provider: Arc<CryptoProvider>,
    verifier: PinnedClientVerifier,
    certificate: CertificateDer<'static>,
    key: PrivateKeyDer<'static>,
) -> Result<ServerConfig, rustls::Error> {
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(Arc::new(verifier))
        .with_single_cert(vec![certificate], key)?;
    config.alpn_protocols = vec![b"h2".to_vec()];
    // Disable session resumption. OpenTofu doesn't need it, and it would be a second way to authenticate.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

/// A verifier that accepts only the pinned client certificate, and checks the client's signatures against it.
#[derive(Debug)]
struct PinnedClientVerifier {
    host: CertificateDer<'static>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ClientCertVerifier for PinnedClientVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        // Send an empty list of CAs. Given a list, OpenTofu sends its certificate only if a listed CA has issued it.
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        if *end_entity == self.host {
            Ok(ClientCertVerified::assertion())
        } else {
            Err(rustls::Error::InvalidCertificate(
                CertificateError::ApplicationVerificationFailure,
            ))
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
