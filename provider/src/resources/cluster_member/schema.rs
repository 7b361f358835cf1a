//! The schema of `homelab_cluster_member`: every attribute, described once; wire schema and pages come from here.
//!
//! Before and after: `tfplugin`. Texts that mean the same to Incus keep the spelling that they had.

use std::collections::BTreeSet;

use domain::member::certificate::Certificate;
use domain::member::declared::parse_address;
use tfplugin::{Attribute, Schema, Type, Value, timeouts_attribute};

/// The schema.
pub(super) fn schema() -> Schema {
    Schema::new(
        0,
        "Adds a machine to the cluster, keeps it as declared, and removes it. The first machine creates the cluster; the others \
         join it.\n\n\
         A create waits until the machine is installed and running, so you can apply before that. It fails after two minutes if \
         the machine answers, but does not trust the provider's client certificate. If a member has joined but still lacks \
         something, `missing` lists it and the next apply adds it. A new member gets its instances of `per-node` apps before the \
         create returns.\n\n\
         A member that no configuration owns is taken over by the first one that declares it, with or without an import. \
         Removing a member never deletes data unless `on_destroy` allows it, and that setting only counts after an apply. \
         Instances of `per-node` apps are removed with their machine.",
    )
    .attributes(inputs().into_iter().chain(outputs()))
}

fn inputs() -> Vec<Attribute> {
    vec![
        Attribute::string("name").required().replace().describe(
            "The name of the member, and of its machine: up to 48 lower-case letters, digits and hyphens. Usually `each.key`.",
        ),
        Attribute::string("address").required().same_meaning(same_address).describe(
            "Where the other members reach it, as `host` or `host:port`; without a port it is 8443. Usually \
             `homelab_instance.NAME.address`. It cannot change while the machine is a member.",
        ),
        Attribute::string("role").optional().describe(
            "`bootstrap` for the machine that creates the cluster, `join` (the default) for all others. It only counts when the \
             member is created.",
        ),
        Attribute::string("server_fingerprint").optional().same_meaning(same_fingerprint).describe(
            "The SHA-256 fingerprint of the certificate that the machine shows before it joins; any other machine is refused. \
             Unset, the machine that answers at `address` is accepted. Ignored once the machine is a member.",
        ),
        Attribute::list("groups", Type::String).optional().same_meaning(same_groups).describe(
            "All cluster groups of the member, at least one; missing groups are created. If unset, the provider does not change \
             them.",
        ),
        Attribute::map("config", Type::String).optional().describe(
            "Configuration keys of the member: `scheduler.instance` (`all`, `group` or `manual`) and `user.*`. An empty value \
             removes a key. The provider does not change other keys.",
        ),
        Attribute::string("failure_domain").optional().describe(
            "What the member shares with others that would fail together with it, such as `rack-1`. If unset, the provider does \
             not change it.",
        ),
        Attribute::string("state").optional().describe(
            "`online`, or `evacuated`, which moves its instances to other members and stops those that cannot move. If unset, the \
             provider does not change it.",
        ),
        storage(),
        Attribute::string("metrics_certificate").optional().same_meaning(same_certificate).describe(
            "A certificate in PEM form that may read the metrics of the cluster, such as `homelab_seed.NAME.metrics_certificate`. \
             The cluster trusts it until the member is removed.",
        ),
        Attribute::single("on_destroy", [
            Attribute::bool("evacuate").optional().describe(
                "Whether to move its instances to other members first. If unset, a member with instances is not removed.",
            ),
            Attribute::bool("force").optional().describe(
                "Whether to remove it even if it does not answer or still has data, which is lost then.",
            ),
        ])
        .optional()
        .describe(
            "What removing the member may do with the instances and data on it. It only counts after an apply: set it, apply, \
             then remove the member.",
        ),
        timeouts_attribute(&["create", "update", "delete"]),
    ]
}

fn storage() -> Attribute {
    Attribute::single("storage", [
        // Both are required by a check, whose message says what IncusOS has.
        Attribute::string("pool").optional().describe("The name of the pool; required."),
        Attribute::string("driver").optional().describe("Its driver: `btrfs`, `dir`, `lvm` or `zfs`; required."),
        Attribute::string("source").optional().describe("Where it is on the machine; unset, Incus chooses."),
    ])
    .optional()
    .describe(
        "The storage pool that every member has, with the volumes `backups`, `images` and `logs` of Incus itself. If unset, it is \
         the pool of IncusOS (`local`, `zfs`, `local/incus`); on other systems the provider creates none.",
    )
}

fn outputs() -> Vec<Attribute> {
    let computed = |attribute: Attribute| attribute.computed().keep_prior();
    vec![
        computed(Attribute::list("missing", Type::String)).describe(
            "Declared pools, volumes, settings or trusted certificates that the member does not have. The next apply adds them.",
        ),
        computed(Attribute::string("owner")).describe(
            "The id of the configuration that owns the member. Null after the import of a member without an owner, until its \
             first change.",
        ),
        computed(Attribute::string("status")).describe(
            "`Online`, `Offline`, `Evacuated`, `Blocked`, `Evacuating` or `Restoring`.",
        ),
        computed(Attribute::list("roles", Type::String)).describe(
            "Its roles in the cluster. A member with `database` or `database-leader` votes.",
        ),
        computed(Attribute::string("server_version")).describe("The version of Incus on it."),
        computed(Attribute::string("architecture")).describe(
            "The architecture of the machine, such as `x86_64`.",
        ),
        computed(Attribute::string("location")).describe(
            "Where the cluster reaches it, as `host:port`.",
        ),
    ]
}

fn texts<'a>(one: &'a Value, other: &'a Value) -> Option<(&'a str, &'a str)> {
    Some((one.as_str()?, other.as_str()?))
}

fn same_address(one: &Value, other: &Value) -> bool {
    texts(one, other).is_some_and(|(one, other)| {
        let address = parse_address(one);
        address.is_ok() && address == parse_address(other)
    })
}

fn same_fingerprint(one: &Value, other: &Value) -> bool {
    let digits = |text: &str| text.replace(':', "").to_lowercase();
    texts(one, other).is_some_and(|(one, other)| digits(one) == digits(other))
}

fn same_groups(one: &Value, other: &Value) -> bool {
    let set = |list: &Value| -> Option<BTreeSet<String>> {
        let names = list.as_list()?.iter();
        names.map(|name| name.as_str().map(str::to_owned)).collect()
    };
    let length = |list: &Value| list.as_list().map(<[Value]>::len);
    // A group that is named twice is a mistake, and the check has to see it.
    length(one) == length(other) && set(one).is_some() && set(one) == set(other)
}

fn same_certificate(one: &Value, other: &Value) -> bool {
    let fingerprint = |text| Certificate::parse(text).ok().map(|one| one.fingerprint);
    texts(one, other).is_some_and(|(one, other)| {
        fingerprint(one).is_some() && fingerprint(one) == fingerprint(other)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(names: &[&str]) -> Value {
        Value::List(names.iter().map(|name| Value::from(*name)).collect())
    }

    #[test]
    fn other_spellings_of_the_same_are_no_change() {
        let pem = include_str!("../seed/tests/break-glass.crt");
        let crlf = pem.replace('\n', "\r\n");
        type Same = fn(&Value, &Value) -> bool;
        let cases: [(Same, Value, Value, bool); 9] = [
            (
                same_address,
                "10.0.0.2".into(),
                "10.0.0.2:8443".into(),
                true,
            ),
            (
                same_address,
                "10.0.0.2".into(),
                "10.0.0.2:443".into(),
                false,
            ),
            (same_address, "".into(), "".into(), false),
            (same_fingerprint, "AB:cd".into(), "abcd".into(), true),
            (same_fingerprint, "abcd".into(), "abce".into(), false),
            (same_groups, list(&["a", "b"]), list(&["b", "a"]), true),
            (same_groups, list(&["a"]), list(&["a", "a"]), false),
            (same_certificate, pem.into(), crlf.as_str().into(), true),
            (same_certificate, "x".into(), "x".into(), false),
        ];
        for (same, one, other, expected) in cases {
            assert_eq!(same(&one, &other), expected, "{one:?} {other:?}");
        }
    }
}
