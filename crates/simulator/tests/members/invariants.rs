//! The invariants of joins and removals.

use serde_json::json;
use simulator::server::{Machine, System};

use crate::direct::{fields, get, names, tokens, volumes};
use crate::site::NAMES;
use crate::testbed::Testbed;
use crate::traffic::Request;

/// Asserts that `machine` gets no second join token, and is empty and ready if `request` joins it to the cluster.
pub(crate) fn invariant_only_an_empty_and_ready_machine_joins(
    request: &Request,
    machine: &Machine,
    first: &Machine,
) {
    if request.line.ends_with("POST /1.0/cluster/members") {
        assert!(!tokens(first).contains(&machine.name), "a second token");
    }
    if request.body["cluster_token"].is_string() {
        for kind in ["instances", "storage-pools", "networks"] {
            assert_eq!(names(machine, kind), [""; 0], "{kind}");
        }
        assert_eq!(machine.host().system, System::incusos(true));
        assert_eq!(machine.host().extensions, first.host().extensions);
    }
}

/// An apply of one member changes no other member, and deletes no volume, instance or member.
pub(crate) fn invariant_an_apply_only_adds_to_its_own_member(request: &Request, own: &str) {
    let line = &request.line;
    let named = ["target=", "/members/"].map(|before| Some(line.split_once(before)?.1));
    let named = named.into_iter().flatten();
    for name in named.chain(request.body["server_name"].as_str()) {
        assert_eq!(name, own, "{line}");
    }
    let is_kept = ["/volumes/", "/instances/", "/members/"].map(|part| line.contains(part));
    assert!(
        !(line.contains("DELETE") && is_kept.contains(&true)),
        "{line}"
    );
}

fn trusted(first: &Machine) -> Vec<String> {
    fields(
        &get(first, "/certificates?recursion=1"),
        &["/type", "/name"],
    )
}

/// Asserts that three members are fully set up, unrelated objects still exist, and failed joins left nothing behind.
pub(crate) fn invariant_settled_means_complete(testbed: &Testbed) {
    let first = &testbed["a"];
    let expected = ["client b", "server a", "server b", "server c", "server z"];
    assert_eq!(trusted(first), expected);
    assert_eq!(tokens(first), ["z"]);
    invariant_others_keep_what_they_have(first);
    for name in NAMES {
        for volume in ["backups", "images", "logs"] {
            assert!(volumes(first).contains(&format!("{name} {volume}")));
        }
        let expected = json!({
            "cluster.https_address": testbed[name].address,
            "cluster.join_token_expiry": "10M",
            "core.https_address": format!(":{}", testbed.joiner(name).address.port),
            "storage.backups_volume": "local/backups",
            "storage.images_volume": "local/images",
            "storage.logs_volume": "local/logs",
        });
        assert_eq!(get(first, &format!("?target={name}"))["config"], expected);
        let member = get(first, &format!("/cluster/members/{name}"));
        assert_eq!(member["failure_domain"], format!("rack-{name}"));
        assert_eq!(member["groups"], json!(["default", "lab"]));
        assert_eq!(member["config"], json!({ "user.rack": name }));
    }
}

/// Asserts that the certificates, token and volume from `Site::add_foreign_objects` still exist.
pub(crate) fn invariant_others_keep_what_they_have(first: &Machine) {
    let all = [trusted(first), tokens(first), volumes(first)].concat();
    for theirs in ["client b", "server z", "z", "a data"] {
        assert!(all.iter().any(|one| one == theirs), "{theirs}: {all:?}");
    }
}
