//! Tests `private_networks`, `private_aliases`, `lan` and `network_of`.

use super::*;

type Change<T> = fn(&mut T);

fn list(texts: &[&str]) -> Given<Vec<Given<String>>> {
    Given::Known(texts.iter().copied().map(known).collect())
}

fn exclusive() -> Declared {
    Declared {
        r#type: known("generic-exclusive"),
        replicas: known("1"),
        ..image(|image| image.reference = known("busybox:1.37"))
    }
}

fn on_lan(change: impl FnOnce(&mut DeclaredLan)) -> Declared {
    let mut lan = DeclaredLan {
        address: known("192.168.1.53/24"),
        gateway: known("192.168.1.1"),
        ..DeclaredLan::default()
    };
    change(&mut lan);
    let mut app = exclusive();
    app.networking.lan = Given::Known(lan);
    app
}

#[track_caller]
fn assert_refused(app: &Declared, words: &str) {
    let issues = app.check();
    assert!(
        matches!(&issues[..], [only] if only.detail.contains(words)),
        "{words}: {issues:?}"
    );
}

#[test]
fn a_mistake_in_lan_says_what_to_write() {
    let mistakes: [(Change<DeclaredLan>, &str); 12] = [
        (
            |lan| lan.address = known("192.168.1.53/32"),
            "size of your LAN",
        ),
        (
            |lan| lan.address = known("192.168.1.1/24"),
            "The gateway has",
        ),
        (
            |lan| lan.address = known("192.168.1.53"),
            "\"192.168.1.53/24\"",
        ),
        (|lan| lan.address = known("dhcp"), "leave `address` out"),
        (
            |lan| lan.address = known("192.168.1.255/24"),
            "Choose a free address",
        ),
        (|lan| lan.address = Given::Absent, "need a static address"),
        (|lan| lan.gateway = Given::Absent, "needs a gateway"),
        (|lan| lan.gateway = known("192.168.2.1"), "192.168.1.0/24"),
        (|lan| lan.dns = list(&["router"]), "192.168.1.1"),
        (|lan| lan.ipv6_address = known("fd00::53"), "fd00::53/64"),
        (|lan| lan.parent = known("br0; id"), "name of an interface"),
        (|lan| lan.ports = list(&["8080:80"]), "its own port, 80"),
    ];
    for (mistake, words) in mistakes {
        assert_refused(&on_lan(mistake), words);
    }
}

#[test]
fn a_homelab_network_gives_the_prefix_and_the_gateway() {
    let app = on_lan(|lan| {
        lan.network = Given::Known(DeclaredLanNetwork {
            cidr: known("192.168.1.0/24"),
            gateway: core::mem::take(&mut lan.gateway),
            dns: Given::Absent,
        });
        lan.address = known("192.168.1.53");
    });
    assert_eq!(
        app.spec().expect("a spec"),
        on_lan(|_| {}).spec().expect("a spec")
    );
}

#[test]
fn only_one_exclusive_replica_without_a_service_gets_a_card_on_the_lan() {
    let mistakes: [(Change<Declared>, &str); 4] = [
        (|app| app.replicas = known("2"), "replicas = 1"),
        (
            |app| app.r#type = known("generic-stateless"),
            "generic-exclusive",
        ),
        (
            |app| app.image = valid_app().image,
            "configures its own cards",
        ),
        (
            |app| {
                app.service = Given::Known(DeclaredService {
                    ports: list(&["80"]),
                    ..DeclaredService::default()
                })
            },
            "lan.ports",
        ),
    ];
    for (mistake, words) in mistakes {
        let mut app = on_lan(|_| {});
        mistake(&mut app);
        assert_refused(&app, words);
    }
}

#[test]
fn an_app_in_the_network_of_another_has_a_stack_and_no_card() {
    let mistakes: [(Change<Declared>, &str); 3] = [
        (|app| app.stack = Given::Absent, "one `stack`"),
        (|app| app.name = known("vpn"), "the app itself"),
        (
            |app| app.networking.private_networks = list(&["web"]),
            "no card of its own",
        ),
    ];
    for (mistake, words) in mistakes {
        let mut app = Declared {
            stack: known("media"),
            ..exclusive()
        };
        app.networking.network_of = known("vpn");
        mistake(&mut app);
        assert_refused(&app, words);
    }
}

#[test]
fn only_a_change_of_the_cards_starts_a_new_generation() {
    let hash = |app: &Declared| app.spec().expect("a spec").hash();
    let mut app = on_lan(|lan| lan.ports = list(&["53/udp"]));
    app.networking.private_networks = list(&[]);
    let without = hash(&on_lan(|_| {}));
    assert_eq!(hash(&app), without);
    assert_ne!(hash(&exclusive()), without);

    app.networking.private_networks = list(&["iot", "web"]);
    let joined = hash(&app);
    assert_ne!(joined, without);
    app.networking.private_networks = list(&["web", "iot"]);
    app.networking.private_aliases = Given::Known([("iot".to_owned(), list(&["mqtt"]))].into());
    assert_eq!(hash(&app), joined);

    app.networking.private_networks = list(&["web"]);
    assert_refused(&app, "not on the private network \"iot\"");
}

#[test]
fn a_virtual_machine_only_names_its_address() {
    let machine = |change: Change<DeclaredLan>| Declared {
        image: valid_app().image,
        workload: oci_as("vm").workload,
        ..on_lan(change)
    };
    assert_refused(&machine(|_| {}), "Remove `gateway`");
    let named = machine(|lan| lan.gateway = Given::Absent)
        .spec()
        .expect("a spec");
    assert_eq!(
        named.networking.guest_address(),
        Some([192, 168, 1, 53].into())
    );
    let unnamed = machine(|lan| *lan = DeclaredLan::default())
        .spec()
        .expect("a spec");
    assert_eq!(named.hash(), unnamed.hash());
    assert_eq!(
        serde_json::to_string(&unnamed.networking).expect("a document"),
        r#"{"lan":{}}"#
    );
}
