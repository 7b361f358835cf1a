//! Creates a TLS client certificate like the one that go-plugin generates for each provider process. The certificate
//! has a P-521 key and is marked as a CA. Some TLS servers reject either property.

use std::sync::Arc;

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P521_SHA512,
};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::{ClientConfig, RootCertStore};

/// The test client's TLS key and certificate.
pub struct HostIdentity {
    /// The certificate, as passed to the provider in `PLUGIN_CLIENT_CERT`.
    pub certificate_pem: String,
    certificate: CertificateDer<'static>,
    key: PrivateKeyDer<'static>,
}

impl HostIdentity {
    /// Generates a key and a self-signed certificate.
    pub fn new() -> Result<HostIdentity, rcgen::Error> {
        let mut parameters = CertificateParams::new(vec!["localhost".to_owned()])?;
        parameters
            .distinguished_name
            .push(DnType::CommonName, "localhost");
        parameters
            .distinguished_name
            .push(DnType::OrganizationName, "HashiCorp");
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        parameters.key_usages = vec![
            KeyUsagePurpose::DigitalSignature,
            KeyUsagePurpose::KeyEncipherment,
            KeyUsagePurpose::KeyAgreement,
            KeyUsagePurpose::KeyCertSign,
        ];
        parameters.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ClientAuth,
            ExtendedKeyUsagePurpose::ServerAuth,
        ];
        let key = KeyPair::generate_for(&PKCS_ECDSA_P521_SHA512)?;
        let certificate = parameters.self_signed(&key)?;
        Ok(HostIdentity {
            certificate_pem: certificate.pem(),
            certificate: certificate.der().clone(),
            key: PrivatePkcs8KeyDer::from(key.serialize_der()).into(),
        })
    }

    /// Returns a TLS configuration that presents this identity and trusts only the provider's certificate.
    pub(super) fn trusting(
        &self,
        provider: CertificateDer<'static>,
    ) -> Result<ClientConfig, rustls::Error> {
        let chain = vec![self.certificate.clone()];
        trusting(provider)?
            .with_client_auth_cert(chain, self.key.clone_key())
            .map(with_protocol)
    }
}

/// Returns a TLS configuration without a client certificate, to imitate a local program other than OpenTofu.
pub(super) fn anonymous_client_config(
    provider: CertificateDer<'static>,
) -> Result<ClientConfig, rustls::Error> {
    Ok(with_protocol(trusting(provider)?.with_no_client_auth()))
}

type Builder = rustls::ConfigBuilder<ClientConfig, rustls::client::WantsClientCert>;

fn trusting(provider: CertificateDer<'static>) -> Result<Builder, rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add(provider)?;
    let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    Ok(builder
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots))
}

fn with_protocol(mut config: ClientConfig) -> ClientConfig {
    config.alpn_protocols = vec![b"h2".to_vec()];
    config
}
