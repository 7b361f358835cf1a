//! Tests the release of leases by a person, after two of three members have lost their power.

use domain_protection::network_lease::release::{Proof, Reply, Request};
use incus::Identity;
use incus::certificate::Fingerprint;
use incus::certificate_store::{self, Kind};
use tokio::time::sleep;

use super::{arm, db, with_agents};
use crate::site::{Site, play, seconds};

struct Person {
    identity: Identity,
    certificate: rcgen::Certificate,
}

impl Person {
    fn new() -> Self {
        let key = rcgen::KeyPair::generate().expect("a key");
        let certificate = rcgen::CertificateParams::default()
            .self_signed(&key)
            .expect("a certificate");
        let identity = Identity::from_pem(Some(&certificate.pem()), Some(&key.serialize_pem()));
        Self {
            identity: identity.expect("a pair").expect("a pair"),
            certificate,
        }
    }

    async fn sign(&self, site: &Site, challenge: u64) -> Reply {
        let text = request(None).text_to_sign(challenge);
        let proof = Proof {
            challenge,
            fingerprint: Fingerprint::of_der(self.certificate.der()).to_string(),
            signature: self.identity.sign(&text).expect("a signature"),
        };
        ask(site, Some(proof)).await
    }

    async fn release(&self, site: &Site) -> Reply {
        self.sign(site, challenge(site).await).await
    }
}

fn request(proof: Option<Proof>) -> Request {
    Request {
        fleet_project: "homelab".to_owned(),
        member: "m1".to_owned(),
        proof,
    }
}

async fn ask(site: &Site, proof: Option<Proof>) -> Reply {
    let payload = serde_json::to_vec(&request(proof)).expect("JSON");
    let replies = site.lan().ask("m1", payload).await;
    assert_eq!(replies.len(), 1);
    serde_json::from_slice(&replies[0]).expect("a reply")
}

async fn challenge(site: &Site) -> u64 {
    match ask(site, None).await {
        Reply::Challenge(challenge) => challenge,
        other => panic!("{other:?} is no challenge"),
    }
}

/// Returns an armed fleet, and a person whom the cluster trusts.
async fn with_administrator() -> (Site, Person) {
    let (site, person) = (with_agents().await, Person::new());
    let trust = certificate_store::create("laptop", Kind::Client, &person.certificate.pem());
    site.cluster
        .client
        .send(trust.expect("a request"))
        .await
        .expect("trust");
    arm(&site).await;
    (site, person)
}

async fn lose_majority(site: &Site) {
    site.control.power_off("m2");
    site.control.power_off("m3");
    site.expect_serving(&[], 18).await;
}

#[test]
fn a_release_opens_the_survivor_and_no_second_writer_follows() {
    play(async {
        let (site, person) = with_administrator().await;
        lose_majority(&site).await;
        assert_eq!(person.release(&site).await, Reply::Released(vec![db()]));
        site.expect_serving(&["m1"], 2).await;
        site.keep_serving(&["m1"], 40).await;
        site.control.cut_off("m1");
        site.control.bring_back("m2");
        site.control.bring_back("m3");
        site.keep_serving(&["m1"], 90).await;
        site.control.bring_back("m1");
        site.keep_serving(&["m1"], 30).await;
        site.expect_armed().await;
        let history = site.history().await;
        assert!(history.contains("on m1 without a majority"), "{history}");
    });
}

#[test]
fn a_release_needs_a_silent_majority_a_trusted_certificate_and_a_fresh_challenge() {
    play(async {
        let (site, person) = with_administrator().await;
        assert_eq!(person.release(&site).await, Reply::Released(Vec::new()));
        lose_majority(&site).await;
        assert_eq!(Person::new().release(&site).await, Reply::Untrusted);
        let expired = challenge(&site).await;
        sleep(seconds(11)).await;
        let reply = person.sign(&site, expired).await;
        assert!(
            matches!(reply, Reply::Challenge(new) if new != expired),
            "{reply:?}"
        );
        site.keep_serving(&[], 5).await;
    });
}
