//! Table tests for invalid networks. Each case checks the path and the message of every issue.

use super::*;

#[test]
fn a_pin_on_a_held_address_names_the_holder() {
    check_issues(
        &lan("a=10.0.0.11 b"),
        "b=10.0.0.11",
        &[&[
            "claims[\"a\"]: ",
            "pinned to the address of machine \"b\"",
            "pinned to 10.0.0.11",
            "to a free address",
            "pin \"b\" to another",
        ]],
    );
}

#[test]
fn a_state_with_one_address_twice_is_refused() {
    let twice = "a=10.0.0.11 b=10.0.0.11";
    check_issues(&lan("a b"), twice, &[&["claims[\"b\"]", "\"a\" and \"b\""]]);
    check_plan(
        &lan("a=10.0.0.10 b"),
        twice,
        "a=10.0.0.10 b=10.0.0.11 free=3",
    );
}

/// If addresses run out, the error counts the machines and the addresses, and names the machines that get none.
#[test]
fn an_exhausted_range_reports_the_counts() {
    check_issues(
        &lan("a b c=10.0.0.12 d e f g"),
        "a=10.0.0.10",
        &[&[
            "static_range: The network has 5 addresses for 7 machines",
            "7 machines claim an address of 10.0.0.10-10.0.0.14, which has 5 usable ones, 2 of them pinned or held",
            "2 without an address: f, g.",
            "Widen static_range",
        ]],
    );
    let mut config = overlay("a b");
    config.cidr = known("10.100.0.0/30");
    check_issues(
        &config,
        "",
        &[&["cidr: The network has 0 addresses for 2", "Widen cidr"]],
    );
    // Too many machines are an error even while the pinned address of `a` is unknown.
    check_issues(
        &lan("a=? b c d e f"),
        "",
        &[&["The network has 5 addresses for 6 machines"]],
    );
}

#[test]
fn a_full_range_names_the_addresses_that_need_a_pin() {
    let mut config = lan("a b c d");
    config.dns = Given::Known(vec![known("10.0.0.10"), known("10.0.0.11")]);
    check_issues(
        &config,
        "",
        &[&[
            "3 addresses for 4 machines",
            "10.0.0.11, from dns",
            "pin a machine",
        ]],
    );
}

/// The error names every machine that the changed network would exclude.
#[test]
fn a_change_that_strands_machines_is_refused() {
    let mut config = lan("a b c");
    config.static_range = known("10.0.0.12-10.0.0.20");
    let before = "a=10.0.0.10 b=10.0.0.11 c=10.0.0.12";
    check_issues(
        &config,
        before,
        &[&[
            "static_range: ",
            "outside of 10.0.0.12-10.0.0.20: a (10.0.0.10), b (10.0.0.11).",
            "pin each",
            "Changing the name of the network replaces it",
        ]],
    );
    config.claims = claims("a=10.0.0.20 b=10.0.0.13 c");
    check_plan(
        &config,
        before,
        "a=10.0.0.20 b=10.0.0.13 c=10.0.0.12 free=6",
    );

    let mut config = lan("a b");
    config.gateway = known("10.0.0.11");
    check_issues(
        &config,
        "a=10.0.0.10 b=10.0.0.11",
        &[&["gateway: ", "the gateway's: b (10.0.0.11)."]],
    );

    let mut config = overlay("a b");
    config.cidr = known("10.100.1.0/24");
    check_issues(
        &config,
        "a=10.100.0.2 b=10.100.0.3",
        &[&["cidr: ", "a (10.100.0.2), b (10.100.0.3)"]],
    );
    config.cidr = known("10.100.0.0/30");
    config.claims = claims("a");
    check_issues(
        &config,
        "a=10.100.0.2",
        &[
            &["cidr: ", "reserved for a peer", "a (10.100.0.2)"],
            &["cidr: The network has 0 addresses for 1 machine"],
        ],
    );
}

/// A LAN needs all four addressing attributes, and an overlay allows only `cidr`.
#[test]
fn each_kind_of_network_requires_its_own_attributes() {
    let nothing = Config {
        name: known("lan"),
        ..Config::default()
    };
    check_issues(
        &nothing,
        "",
        &[
            &["cidr: A LAN needs cidr"],
            &["gateway: A LAN needs gateway"],
            &["dns: A LAN needs dns"],
            &["static_range: A LAN needs static_range"],
        ],
    );
    let mut config = lan("");
    config.kind = known("overlay");
    check_issues(
        &config,
        "",
        &[
            &["gateway: An overlay has no gateway"],
            &["dns: An overlay has no dns"],
            &["static_range: An overlay has no static_range"],
        ],
    );
    config = overlay("");
    config.cidr = Given::Absent;
    check_issues(&config, "", &[&["cidr: An overlay needs cidr"]]);
    config = lan("");
    config.kind = known("wan");
    check_issues(
        &config,
        "",
        &[&["kind: ", "The kind is \"wan\"", "\"lan\" or \"overlay\""]],
    );
}

#[test]
fn every_issue_is_reported_at_once() {
    let mut config =
        lan("a=10.0.0.99 b=10.0.0.1 c=x d=10.0.0.10 e=10.0.0.10 Bad=10.9.9.9 g h=10.0.0.14");
    config.name = known("");
    config.dns = Given::Known(vec![known("10.0.0.1"), known("resolver"), Given::Absent]);
    check_issues(
        &config,
        "g=10.0.0.14",
        &[
            &["name: The network name is not valid", "is empty"],
            &["dns[1]: ", "\"resolver\" is not an IP address"],
            &["dns[2]: ", "is null"],
            &["claims[\"Bad\"]: The machine name", "contains 'B'"],
            &["claims[\"Bad\"]: The pin", "outside of the network"],
            &[
                "claims[\"a\"]: ",
                "outside of the static range 10.0.0.10-10.0.0.14",
            ],
            &["claims[\"b\"]: ", "10.0.0.1 is the gateway"],
            &["claims[\"c\"]: ", "\"x\" is not an IPv4 address"],
            &[
                "claims[\"e\"]: ",
                "10.0.0.10 is also the pin of machine \"d\"",
            ],
            &["claims[\"h\"]: ", "pinned to the address of machine \"g\""],
        ],
    );
}

/// An obvious mistake, such as host bits in the CIDR, doesn't hide the issues of other attributes.
#[test]
fn validation_continues_with_corrected_values() {
    let mut config = lan("a=10.0.0.99 b=10.0.0.10 c d e f g");
    config.cidr = known("10.0.0.7/24");
    config.static_range = known("10.0.0.14-10.0.0.10");
    config.gateway = known("10.0.0.255");
    check_issues(
        &config,
        "",
        &[
            &["cidr: ", "10.0.0.0/24"],
            &["gateway: ", "is the broadcast address"],
            &["static_range: ", "10.0.0.10-10.0.0.14"],
            &["claims[\"a\"]: ", "outside of the static range"],
            &["static_range: The network has 5 addresses for 7 machines"],
        ],
    );
}

/// Each case makes one attribute invalid and expects exactly one issue.
#[test]
fn addressing_has_to_fit_together() {
    type Change = fn(&mut Config);
    let table: [(Change, &[&str]); 10] = [
        (
            |config| config.cidr = known("10.0.0.7/24"),
            &["cidr: ", "host bits", "Set cidr = \"10.0.0.0/24\""],
        ),
        (
            |config| config.cidr = known("fd00::/64"),
            &["cidr: ", "is IPv6"],
        ),
        (
            |config| config.gateway = known("10.0.1.1"),
            &["gateway: ", "outside of 10.0.0.0/24"],
        ),
        (
            |config| config.gateway = known("10.0.0.0"),
            &["gateway: ", "is the network address"],
        ),
        (
            |config| config.gateway = known("10.0.0.255"),
            &["gateway: ", "is the broadcast address"],
        ),
        (
            |config| config.gateway = known("fe80::1"),
            &["gateway: ", "is IPv6"],
        ),
        (
            |config| config.static_range = known("10.0.0.10-10.0.1.10"),
            &["static_range: ", "not entirely inside of 10.0.0.0/24"],
        ),
        (
            |config| config.static_range = known("10.0.0.20-10.0.0.10"),
            &["static_range: ", "10.0.0.10-10.0.0.20"],
        ),
        (
            |config| config.static_range = known("10.0.0.10"),
            &["static_range: ", "is not two addresses"],
        ),
        (
            |config| config.claims = claims("web_1"),
            &["claims[\"web_1\"]: ", "Rename the machine"],
        ),
    ];
    for (change, parts) in table {
        let mut config = lan("a");
        change(&mut config);
        check_issues(&config, "", &[parts]);
        let alone: Vec<String> = check(&config).iter().map(ToString::to_string).collect();
        assert_eq!(alone.len(), 1, "the check alone finds the same: {alone:#?}");
    }
}

#[test]
fn unknown_values_hide_no_issues() {
    let mut config = lan("a=10.0.1.1 b=? c=10.0.0.10 d");
    config.static_range = Given::Unknown;
    config.gateway = known("10.0.0.255");
    check_issues(
        &config,
        "d=10.0.0.10",
        &[
            &["gateway: ", "is the broadcast address"],
            &["claims[\"a\"]: ", "outside of the network 10.0.0.0/24"],
            &["claims[\"c\"]: ", "pinned to the address of machine \"d\""],
        ],
    );
}
