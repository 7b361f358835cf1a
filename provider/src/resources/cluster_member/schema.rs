//! The schema of `homelab_cluster_member`. Rewriting a value in an equivalent form causes no change in the plan.

use std::collections::BTreeSet;

use domain_fleet::member::address::parse_address;
use domain_spec::certificate::Certificate;
use tfplugin::{Attribute, Schema, Type, Value, timeouts_attribute};

pub(super) fn schema() -> Schema {
    Schema::new(
        0,
        "Adds a machine to the cluster, keeps it as declared, and removes it. The first machine creates the cluster; \
         the others join it.\n\nCreating a member waits until the machine is installed and running, so you can start \
         the apply first. The create fails if the machine answers for two minutes without trusting the provider's client \
         certificate. If a member has joined but still lacks something, `missing` lists it and the next apply adds it. \
         A new member gets its instances of `per-node` apps before the create returns.\n\nA member that no \
         configuration owns is taken over by the first configuration that declares it, with or without an import. \
         Removing a member never deletes data unless `on_destroy` allows it, and that setting only takes effect after \
         an apply. Instances of `per-node` apps are removed with their machine.",
    )
    .attributes(inputs().into_iter().chain(outputs()))
}

fn inputs() -> Vec<Attribute> {
    vec![
        Attribute::string("name").required().replace().describe(
            "The name of the member, and of its machine: up to 48 lower-case letters, digits and hyphens. Usually `each.key`.",
        ),
        Attribute::string("address").required().same_meaning(same_address).describe(
            "The address at which the other members reach this member, as `host` or `host:port`. The default port is \
             8443. Usually `homelab_instance.NAME.address`. It cannot change while the machine is a member.",
        ),
        Attribute::string("role").optional().describe(
            "`bootstrap` for the machine that creates the cluster, `join` (the default) for all others. Changing the \
             role of an existing member has no effect.",
        ),
        Attribute::string("server_fingerprint").optional().same_meaning(same_fingerprint).describe(
            "The SHA-256 fingerprint of the certificate that the machine presents before it joins. The provider \
             refuses any other machine. If unset, any machine at `address` is accepted. Ignored once the \
             machine is a member.",
        ),
        Attribute::list("groups", Type::String).optional().same_meaning(same_groups).describe(
            "The complete list of the member's cluster groups, with at least one entry. The provider creates missing \
             groups. If unset, the provider does not change the member's groups.",
        ),
        Attribute::map("config", Type::String).optional().describe(
            "Configuration keys of the member: `scheduler.instance` (`all`, `group` or `manual`) and `user.*`. An empty value \
             removes a key. The provider does not change other keys.",
        ),
        Attribute::string("failure_domain").optional().describe(
            "The member's failure domain, such as `rack-1`. Give members that are likely to fail together the same \
             domain. If unset, the member keeps its current failure domain.",
        ),
        Attribute::string("state").optional().describe(
            "The desired state: `online` or `evacuated`. Evacuating first moves the apps and stacks that have \
             `allow_stop` or an automatic failover, with their volumes. Incus then moves the other instances to other members, and \
             stops those that cannot move. If unset, the member keeps its current state.",
        ),
        storage(),
        Attribute::string("metrics_certificate").optional().same_meaning(same_certificate).describe(
            "A certificate in PEM form that may read the metrics of the cluster, such as `homelab_seed.NAME.metrics_certificate`. \
             The cluster trusts it until you replace it, or the member is removed.",
        ),
        super::os::attribute(),
Attribute::bool("wait").optional().describe(
            "Whether the apply waits for the machine; true if unset. With `false`, the apply leaves a machine that is not \
             ready to the agent, which needs `joiner_certificate` and `joiner_key_wo`.",
        ),
Attribute::single("on_destroy", [
            Attribute::bool("evacuate").optional().describe(
                "Whether to move the member's instances to other members before the removal, and the volumes of apps \
                 and stacks that have `allow_stop` or an automatic failover. If unset, the provider \
                 refuses to remove a member that has instances.",
            ),
            Attribute::bool("force").optional().describe(
                "Whether to remove the member even if it does not answer or still has data. That data is lost.",
            ),
        ])
        .optional()
        .describe(
            "What happens to the member's instances and data when you remove it. The setting takes effect only after \
             an apply: set it, apply, then remove the member.",
        ),
        Attribute::bool("allow_lockout").optional().describe(
            "Whether an apply in [strict mode](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-rollouts.md#strict-mode) may remove or replace the member \
             although it runs IncusOS. You must then erase the machine to use it again. Apply this setting before the removal.",
        ),
        timeouts_attribute(&["create", "update", "delete"]),
    ]
}

fn storage() -> Attribute {
    Attribute::single("storage", [
        // Our validation requires `pool` and `driver`. Unlike OpenTofu's error, ours can suggest IncusOS's values.
        Attribute::string("pool").optional().describe("The name of the pool. Required."),
        Attribute::string("driver").optional().describe("The storage driver: `btrfs`, `dir`, `lvm` or `zfs`. Required."),
        Attribute::string("source").optional().describe("The pool's `source` on the machine, such as a disk, a folder \
            or a ZFS dataset. If unset, Incus chooses."),
    ])
    .optional()
    .describe(
        "The storage pool that exists on every member and holds Incus's own volumes `backups`, `images` and `logs`. On \
         IncusOS the default is pool `local` with driver `zfs` and source `local/incus`. On other systems the provider \
         creates no pool by default.",
    )
}

fn outputs() -> Vec<Attribute> {
    let computed = |attribute: Attribute| attribute.computed().keep_prior();
    vec![
        computed(Attribute::list("missing", Type::String)).describe(
            "Declared pools, volumes, settings or trusted certificates that the member does not have. The next apply adds them.",
        ),
        computed(Attribute::string("owner")).describe(
            "The ID of the configuration that owns the member. If you import a member that has no owner, this is null \
             until an apply changes the member.",
        ),
        computed(Attribute::string("status")).describe(
            "The member's status: `Online`, `Offline`, `Evacuated`, `Blocked`, `Evacuating` or `Restoring`. It is `waiting` until the agent has joined a member with `wait = false`.",
        ),
        computed(Attribute::string("join_state")).describe(
            "While `status` is `waiting`, the agent's progress: `waiting-for-host`, `initializing`, `version-mismatch`, \
             `joining`, `fixing-up`, `disturbed`, `refused` or `suspect`. Otherwise null.",
        ),
computed(Attribute::list("roles", Type::String)).describe(
            "The member's roles in the cluster. Members with `database` or `database-leader` count towards the quorum.",
        ),
        computed(Attribute::string("server_version")).describe("The member's Incus version."),
        computed(Attribute::string("architecture")).describe(
            "The architecture of the machine, such as `x86_64`.",
        ),
        computed(Attribute::string("location")).describe(
            "The address that the cluster uses for this member, as `host:port`.",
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
    // Compare the lengths too, so that validation still sees and rejects a duplicate group.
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
    fn equivalent_spellings_are_no_change() {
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
