//! Tests that the client loads every format of certificate and key that Incus accepts.

use incus::{Fingerprint, Identity, Trust, profile};

use crate::certificates::Certificate;
use crate::https::profiles;
use crate::server::{Server, client, client_with_trust};

fn identity(certificate: &str, key: &str) -> Identity {
    let identity = Identity::from_pem(Some(certificate), Some(key));
    identity.expect("accepted").expect("an identity")
}

#[tokio::test]
async fn a_certificate_of_version_1_is_shown_to_the_server() {
    for (name, certificate) in [
        ("ecdsa", Certificate::new("me")),
        ("rsa", Certificate::rsa("me")),
    ] {
        let text = certificate.version_1();
        let [key, _] = certificate.keys();
        let identity = identity(&text, &key);
        let expected = Fingerprint::of_pem(&text).expect("a certificate");
        assert_eq!(identity.fingerprint(), expected, "{name}");
        assert_eq!(identity.validity_error(), None, "{name}");
        let server = Server::start_tls(Certificate::new("m1").strict_server(), profiles).await;
        let trust = Trust {
            identity: Some(identity),
            ..Trust::default()
        };
        let client = client_with_trust(&[&server.endpoint], trust);
        client.send(profile::names("p")).await.expect(name);
    }
}

#[tokio::test]
async fn a_server_with_a_certificate_of_version_1_is_used() {
    let certificate = Certificate::new("m1");
    let server = Server::start_tls(certificate.server_of_version_1(), profiles).await;
    let client = client(&[&server.endpoint]);
    let names = client.send(profile::names("p")).await.expect("names");
    assert_eq!(names, ["web"]);
    let seen = Fingerprint::of_pem(&certificate.version_1()).ok();
    assert_eq!(client.cluster(), seen);
}

#[test]
fn the_dates_of_a_certificate_of_version_1_are_read() {
    let certificate = Certificate::between("me", 2020, 2021);
    let [key, _] = certificate.keys();
    let lapse = identity(&certificate.version_1(), &key).validity_error();
    let lapse = lapse.expect("it has expired").to_string();
    assert_eq!(lapse, "expired on 2021-01-01T00:00:00Z");
}

#[test]
fn certificates_and_keys_are_read_in_every_usual_form() {
    for certificate in [Certificate::new("me"), Certificate::rsa("me")] {
        let authority = Certificate::new("authority").version_1();
        let (text, keys) = (certificate.version_1(), certificate.keys());
        let chain = format!("{text}{authority}");
        let remarks = format!("Certificate:\n    Data:\n        Version: 1 (0x0)\n{text}");
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let unended = text.trim_end().to_owned();
        let expected = Fingerprint::of_pem(&text).expect("a certificate");
        for text in [&text, &chain, &remarks, &windows, &unended] {
            for key in &keys {
                let windows = key.replace('\n', "\r\n");
                let parameters = "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n";
                let behind = format!("{parameters}{key}");
                for key in [key, &windows, &behind] {
                    assert_eq!(identity(text, key).fingerprint(), expected);
                }
            }
        }
    }
}
