//! Tests that the lab can configure a fresh Incus 7.0 with a preseed, as IncusOS does. The product is not involved.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::lab::{Incus, Lab, Member};
use crate::pair::ClientCertificate;
use crate::process::{in_network, run};
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "a_preseed_makes_a_fresh_server_a_cluster_of_one",
    proves: "A server with nothing configured becomes a cluster of one by a preseed, listens on every address, and trusts \
             the client of the preseed and nobody else.",
    group: "preseed",
    needs: &[Need::Incus7],
    seconds: 4,
    tier: Tier::Test,
    run: cluster_of_one,
}];

fn cluster_of_one(_: &Context) -> Result<()> {
    let lab = Lab::up_bare("preseed", 2, Incus::V7)?;
    let observer = lab.observer();
    for fresh in ["storage-pools", "certificates", "images"] {
        let found = observer.list(&format!("/1.0/{fresh}"))?;
        ensure!(found.is_empty(), "a fresh server has {found:?}");
    }
    let (operator, metrics) = (ClientCertificate::new(2200)?, ClientCertificate::new(2200)?);
    let first = lab.first();
    first.preseed(&json!({
        "config": {
            "cluster.https_address": format!("{}:8443", first.address()),
            "core.https_address": ":8443",
        },
        "certificates": [
            { "name": "operator", "type": "client", "certificate": operator.certificate },
            { "name": "metrics", "type": "metrics", "certificate": metrics.certificate },
        ],
        "cluster": { "server_name": first.name(), "enabled": true },
    }))?;

    let members = observer.list("/1.0/cluster/members?recursion=1")?;
    ensure!(
        members.len() == 1 && members[0]["server_name"] == first.name(),
        "{members:#?}"
    );
    let mut certificates = observer.list("/1.0/certificates?recursion=1")?;
    // Ignore the member's own certificate, which clustering adds.
    certificates.retain(|certificate| certificate["type"] != "server");
    let kinds: Vec<&Value> = certificates.iter().map(|one| &one["type"]).collect();
    ensure!(
        kinds.len() == 2 && kinds.contains(&&json!("client")) && kinds.contains(&&json!("metrics")),
        "{certificates:#?}"
    );
    // Connect over loopback, which the preseed doesn't mention, to prove that the daemon listens on all addresses.
    let network = first.network();
    in_network(&network, || {
        TcpStream::connect((Ipv4Addr::LOCALHOST, 8443)).context("connecting to any address")
    })?;

    // Check that the preseeded server trusts only the operator's certificate, using the real Incus client on m2.
    let client = lab.member("m2")?;
    ensure!(trust(client, first, &operator)? == "trusted");
    ensure!(trust(client, first, &metrics)? == "untrusted");
    lab.down()
}

/// Returns the `auth` value that `server` reports to a client with this certificate.
fn trust(client: &Member, server: &Member, pair: &ClientCertificate) -> Result<Value> {
    let folder = client.client_folder();
    fs::create_dir_all(&folder)?;
    fs::write(folder.join("client.crt"), &pair.certificate)?;
    fs::write(folder.join("client.key"), &pair.key)?;
    let remote = json!({ "remotes": { "server": {
        "addr": server.https(), "auth_type": "tls", "protocol": "incus",
    } } });
    fs::write(folder.join("config.yml"), remote.to_string())?;
    let known = server.observer().server_info("certificate")?;
    fs::create_dir_all(folder.join("servercerts"))?;
    fs::write(folder.join("servercerts/server.crt"), known)?;
    let told = run(&mut client.tool("incus", &["query", "server:/1.0"])?)?;
    let mut told: Value =
        serde_json::from_str(&told).context("parsing the output of incus query")?;
    Ok(told["auth"].take())
}
