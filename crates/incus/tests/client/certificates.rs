//! Generates test certificates and the TLS settings of servers that present them.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use incus::{Fingerprint, Identity};
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{DigitallySignedStruct, ServerConfig, SignatureScheme};

/// A self-signed certificate with its key.
pub(crate) struct Certificate {
    certificate: rcgen::Certificate,
    key: KeyPair,
}

impl Certificate {
    /// Creates a certificate that is valid now.
    pub(crate) fn new(name: &str) -> Self {
        Self::between(name, 2020, 4000)
    }

    pub(crate) fn between(name: &str, from: i32, to: i32) -> Self {
        Self::with_key(name, from, to, KeyPair::generate().expect("a key"))
    }

    pub(crate) fn rsa(name: &str) -> Self {
        let key = KeyPair::generate_for(&rcgen::PKCS_RSA_SHA256);
        Self::with_key(name, 2020, 4000, key.expect("a key"))
    }

    fn with_key(name: &str, from: i32, to: i32, key: KeyPair) -> Self {
        let mut parameters = CertificateParams::new([name.to_owned()]).expect("names");
        parameters.distinguished_name = DistinguishedName::new();
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters.not_before = rcgen::date_time_ymd(from, 1, 1);
        parameters.not_after = rcgen::date_time_ymd(to, 1, 1);
        let certificate = parameters.self_signed(&key).expect("a certificate");
        Self { certificate, key }
    }

    pub(crate) fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of_der(self.certificate.der())
    }

    pub(crate) fn identity(&self) -> Identity {
        let (certificate, key) = (self.certificate.pem(), self.key.serialize_pem());
        let identity = Identity::from_pem(Some(&certificate), Some(&key));
        identity.expect("an identity").expect("an identity")
    }

    /// Returns the certificate as X.509 version 1 in PEM, like those from `openssl x509 -req`.
    pub(crate) fn version_1(&self) -> String {
        let whole = children(self.certificate.der());
        let is_of_version_3 = |part: &&[u8]| matches!(part[0], 0xa0 | 0xa3);
        let mut signed = children(whole[0]);
        signed.retain(|part| !is_of_version_3(part));
        let signed = sequence(&signed);
        pem("CERTIFICATE", &sequence(&[&signed, whole[1], whole[2]]))
    }

    /// Returns the key in two PEM formats: PKCS#8, and the older PKCS#1 or SEC1.
    pub(crate) fn keys(&self) -> [String; 2] {
        let whole = self.key.serialize_der();
        let inner = content(children(&whole)[2]);
        let is_rsa = self.key.algorithm() == &rcgen::PKCS_RSA_SHA256;
        let label = if is_rsa {
            "RSA PRIVATE KEY"
        } else {
            "EC PRIVATE KEY"
        };
        [self.key.serialize_pem(), pem(label, inner)]
    }

    /// Returns server settings that present the certificate as X.509 version 1.
    pub(crate) fn server_of_version_1(&self) -> ServerConfig {
        let certificate = CertificateDer::from_pem_slice(self.version_1().as_bytes());
        let key = PrivateKeyDer::try_from(self.key.serialize_der()).expect("a key");
        let crypto = rustls::crypto::aws_lc_rs::default_provider();
        let key = crypto.key_provider.load_private_key(key).expect("a key");
        let shown = CertifiedKey::new(vec![certificate.expect("a certificate")], key);
        ServerConfig::builder_with_provider(Arc::new(crypto))
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(shown)))
    }

    /// Returns server settings that present this certificate and request an optional client certificate, as Incus does.
    pub(crate) fn server(&self) -> ServerConfig {
        self.server_with(AcceptAnyClient { required: false })
    }

    /// Like `server`, but requires a client certificate.
    pub(crate) fn strict_server(&self) -> ServerConfig {
        self.server_with(AcceptAnyClient { required: true })
    }

    fn server_with(&self, verifier: AcceptAnyClient) -> ServerConfig {
        let key = PrivateKeyDer::try_from(self.key.serialize_der()).expect("a key");
        let crypto = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        ServerConfig::builder_with_provider(crypto)
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_client_cert_verifier(Arc::new(verifier))
            .with_single_cert(vec![self.certificate.der().clone()], key)
            .expect("a certificate with its key")
    }
}

/// Returns the header length and the content length of a DER value.
fn lengths(der: &[u8]) -> (usize, usize) {
    let first = usize::from(der[1]);
    let more = first.saturating_sub(0x80);
    let long = der[2..2 + more].iter();
    let length = long.fold(0, |length, byte| length << 8 | usize::from(*byte));
    (2 + more, if more == 0 { first } else { length })
}

fn content(der: &[u8]) -> &[u8] {
    let (header, length) = lengths(der);
    &der[header..header + length]
}

/// Returns the encoded elements of a DER sequence.
fn children(der: &[u8]) -> Vec<&[u8]> {
    let mut rest = content(der);
    let mut children = Vec::new();
    while !rest.is_empty() {
        let (header, length) = lengths(rest);
        let (child, behind) = rest.split_at(header + length);
        children.push(child);
        rest = behind;
    }
    children
}

fn sequence(children: &[&[u8]]) -> Vec<u8> {
    let content = children.concat();
    let length = u16::try_from(content.len()).expect("a short one");
    let [high, low] = length.to_be_bytes();
    // DER requires the shortest encoding of the length.
    let header = match (high, low) {
        (0, ..0x80) => vec![0x30, low],
        (0, _) => vec![0x30, 0x81, low],
        _ => vec![0x30, 0x82, high, low],
    };
    [header, content].concat()
}

fn pem(label: &str, der: &[u8]) -> String {
    let text = STANDARD.encode(der);
    let lines: Vec<&str> = (0..text.len())
        .step_by(64)
        .map(|from| &text[from..text.len().min(from + 64)])
        .collect();
    let lines = lines.join("\n");
    format!("-----BEGIN {label}-----\n{lines}\n-----END {label}-----\n")
}

/// A verifier that accepts any client certificate. Incus does the same, and checks its trust store after the handshake.
#[derive(Debug)]
struct AcceptAnyClient {
    required: bool,
}

impl ClientCertVerifier for AcceptAnyClient {
    fn root_hint_subjects(&self) -> &[rustls::DistinguishedName] {
        &[]
    }

    fn client_auth_mandatory(&self) -> bool {
        self.required
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General("only TLS 1.3".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        // Accept any signature, because rustls can't verify X.509 version 1 certificates, which Incus accepts.
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let crypto = rustls::crypto::aws_lc_rs::default_provider();
        crypto.signature_verification_algorithms.supported_schemes()
    }
}
