//! The TLS settings for Incus servers, whose self-signed certificates are verified by fingerprint.
//! The client verifies the server before it sends its own certificate.

use std::net::IpAddr;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{
    CryptoProvider, verify_tls12_signature, verify_tls13_signature,
    verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::SingleCertAndKey;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, OtherError, SignatureScheme, version,
};

use crate::certificate::{Fingerprint, public_key, validity_error};
use crate::endpoint::Endpoint;
use crate::roots;
use crate::trust::{KnownCluster, Peer, TrustError, TrustState};

/// Returns the only crypto provider that this workspace uses.
pub(crate) fn crypto() -> CryptoProvider {
    rustls::crypto::aws_lc_rs::default_provider()
}

/// Builds the TLS settings for one endpoint.
pub(crate) fn configuration(
    endpoint: &Endpoint,
    trusted: &Arc<TrustState>,
) -> Result<ClientConfig, rustls::Error> {
    let crypto = Arc::new(crypto());
    let verifier = Verifier {
        endpoint: endpoint.clone(),
        trusted: Arc::clone(trusted),
        crypto: Arc::clone(&crypto),
    };
    // Incus requires TLS 1.3, which also encrypts the client certificate.
    let builder = ClientConfig::builder_with_provider(crypto)
        .with_protocol_versions(&[&version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut configuration = match &trusted.identity {
        Some(identity) => {
            let certified = Arc::clone(&identity.certified);
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(certified)))
        }
        None => builder.with_no_client_auth(),
    };
    // Disable resumption. A resumed session sends no certificate, but every connection must be verified.
    configuration.resumption = Resumption::disabled();
    configuration.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(configuration)
}

/// Extracts the server's identity and validity from the certificate chain that it presented.
pub(crate) fn peer(
    endpoint: &Endpoint,
    certificate: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    now: UnixTime,
) -> Peer {
    let host = match endpoint {
        // A DNS name can identify a cluster. An IP address can't, because it may be reassigned to another machine.
        Endpoint::Https { host, .. } if host.parse::<IpAddr>().is_err() => {
            roots::is_ca_verified(host, certificate, intermediates, now)
                .then(|| endpoint.authority())
        }
        _ => None,
    };
    let certificate_of = Fingerprint::of_der(certificate);
    Peer {
        known: KnownCluster {
            certificate: certificate_of,
            host,
        },
        lapse: validity_error(certificate, now),
    }
}

/// Returns the reason if a handshake failed because [`Verifier`] rejected the server.
pub(crate) fn distrust(error: &std::io::Error) -> Option<TrustError> {
    let error = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    match error {
        rustls::Error::InvalidCertificate(CertificateError::Other(OtherError(reason))) => {
            reason.downcast_ref::<TrustError>().cloned()
        }
        _ => None,
    }
}

/// A verifier that accepts a server by its fingerprint, or by its host name if a trusted CA has issued its certificate.
#[derive(Debug)]
struct Verifier {
    endpoint: Endpoint,
    trusted: Arc<TrustState>,
    crypto: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let peer = peer(&self.endpoint, end_entity, intermediates, now);
        match self.trusted.check_peer(&peer) {
            Ok(()) => Ok(ServerCertVerified::assertion()),
            Err(distrust) => Err(CertificateError::Other(OtherError(Arc::new(distrust))).into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.crypto.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.crypto.signature_verification_algorithms;
        match public_key(certificate) {
            // Prefer the raw public key, because `verify_tls13_signature` rejects X.509 version 1 certificates.
            Some(key) => verify_tls13_signature_with_raw_key(message, &key, signature, algorithms),
            None => verify_tls13_signature(message, certificate, signature, algorithms),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let algorithms = &self.crypto.signature_verification_algorithms;
        algorithms.supported_schemes()
    }
}
