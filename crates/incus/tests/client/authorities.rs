//! Tests servers whose certificate a CA has issued. Incus renews such certificates, so the host name identifies the
//! cluster.

use std::process::Command;
use std::sync::{Arc, Mutex};

use incus::{Endpoint, Error, KnownCluster, profile};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::https::profiles;
use crate::server::{Server, client};

/// The environment variable that holds the path of the CA file. It is set only when the test reruns itself.
const AUTHORITIES: &str = "TEST_AUTHORITIES";

/// A process loads its root certificates only once, so this test reruns itself in a child that trusts the test CA.
#[tokio::test]
async fn a_renewed_certificate_is_accepted_for_the_name_that_an_authority_vouches_for() {
    let Ok(file) = std::env::var(AUTHORITIES) else {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("authorities.pem");
        let name = "authorities::a_renewed_certificate_is_accepted_for_the_name_that_an_authority_vouches_for";
        let run = Command::new(std::env::current_exe().expect("this program"))
            .args(["--exact", name])
            .env(AUTHORITIES, &file)
            .env("SSL_CERT_FILE", &file)
            .env_remove("SSL_CERT_DIR")
            .output()
            .expect("a process");
        let said = String::from_utf8_lossy(&run.stdout);
        assert!(run.status.success() && said.contains("1 passed"), "{said}");
        return;
    };
    let authority = Authority::new();
    std::fs::write(file, authority.pem()).expect("a file");

    let shown = Arc::new(SwappableCertificate(Mutex::new(authority.issue())));
    let server = Server::start_tls(shown.configuration(), profiles).await;
    let at = |server: &Server, host: &str| {
        let address = server.endpoint.to_string().replace("127.0.0.1", host);
        Endpoint::parse(&address).expect("an endpoint")
    };
    let named = at(&server, "localhost");

    let first = client(&[&named]);
    first.send(profile::names("p")).await.expect("names");
    assert_eq!(
        first.take_notices(),
        [],
        "a CA-verified server needs no notice"
    );
    let kept = first.known_cluster().expect("a cluster");
    let port = named.to_string().replace("https://", "");
    assert_eq!(kept.host, Some(port));

    shown.replace(authority.issue());
    let ask = async |endpoint: &Endpoint, kept: &KnownCluster| {
        let client = client(&[endpoint]);
        client.expect_cluster(kept.clone()).expect("the first");
        client.send(profile::names("p")).await?;
        Ok::<_, Error>(client.known_cluster().expect("a cluster"))
    };
    let renewed = ask(&named, &kept).await.expect("the same cluster");
    assert_ne!(renewed.certificate, kept.certificate);
    assert_eq!(renewed.host, kept.host);
    // The client accepts both the old certificate (`kept`) and the renewed one as the same cluster.
    first.expect_cluster(renewed.clone()).expect("one cluster");
    first.expect_cluster(kept.clone()).expect("one cluster");

    let is_refused = |asked: Result<KnownCluster, Error>| {
        let told = asked.expect_err("another cluster").to_string();
        assert!(told.contains("another cluster"), "{told}");
    };
    // Older homelab versions stored a fingerprint without a host name. The renewed certificate doesn't match it.
    is_refused(ask(&named, &kept.certificate.into()).await);
    // An IP address does not identify a cluster, because it may be reassigned.
    is_refused(ask(&at(&server, "127.0.0.1"), &kept).await);
    // A server on another port counts as another cluster, even with the same host name and the same CA.
    let other = Arc::new(SwappableCertificate(Mutex::new(authority.issue())));
    let other = Server::start_tls(other.configuration(), profiles).await;
    is_refused(ask(&at(&other, "localhost"), &kept).await);
    shown.replace(Authority::new().issue());
    is_refused(ask(&named, &renewed).await);
}

/// A test CA that issues certificates for localhost.
struct Authority(Issuer<'static, KeyPair>, String);

impl Authority {
    fn new() -> Self {
        let key = KeyPair::generate().expect("a key");
        let mut parameters = CertificateParams::new([]).expect("no names");
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = parameters.self_signed(&key).expect("a certificate").pem();
        Self(Issuer::new(parameters, key), certificate)
    }

    fn pem(&self) -> &str {
        &self.1
    }

    fn issue(&self) -> Arc<CertifiedKey> {
        let key = KeyPair::generate().expect("a key");
        let names = ["localhost".to_owned(), "127.0.0.1".to_owned()];
        let parameters = CertificateParams::new(names).expect("names");
        let certificate = parameters.signed_by(&key, &self.0).expect("a certificate");
        let crypto = rustls::crypto::aws_lc_rs::default_provider();
        let key = PrivateKeyDer::try_from(key.serialize_der()).expect("a key");
        let key = crypto.key_provider.load_private_key(key).expect("a key");
        Arc::new(CertifiedKey::new(vec![certificate.der().clone()], key))
    }
}

/// A server certificate that the test can replace while the server runs.
#[derive(Debug)]
struct SwappableCertificate(Mutex<Arc<CertifiedKey>>);

impl SwappableCertificate {
    fn replace(&self, certificate: Arc<CertifiedKey>) {
        *self.0.lock().expect("an unpoisoned lock") = certificate;
    }

    fn configuration(self: &Arc<Self>) -> ServerConfig {
        let crypto = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        ServerConfig::builder_with_provider(crypto)
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_cert_resolver(Arc::<Self>::clone(self))
    }
}

impl ResolvesServerCert for SwappableCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.lock().expect("an unpoisoned lock")))
    }
}
