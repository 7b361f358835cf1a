//! The `homelab_network` resource: assigns an address to each machine during the plan. The state is the only record of
//! the assignments, so create, read, update and delete have nothing to do.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use async_trait::async_trait;
use domain_machines::install::network::{self, Assignments, Config, CurrentAddresses};
use tfplugin::{
    Applied, Attribute, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest,
    Imported, Path, Plan, ReadRequest, ReadState, Resource, Schema, Type, UpdateRequest, Value,
};

use crate::diagnose;
use crate::given::{given, list, text, texts};

#[derive(Debug)]
pub(crate) struct Network;

fn model(config: &Value) -> Config {
    Config {
        name: text(config.attr("name")),
        kind: text(config.attr("kind")),
        cidr: text(config.attr("cidr")),
        gateway: text(config.attr("gateway")),
        dns: given(config.attr("dns"), list),
        static_range: text(config.attr("static_range")),
        claims: given(config.attr("claims"), texts),
    }
}

/// Reads the assigned addresses from the prior state. An unparsable address is an error, because ignoring it would give
/// the machine a new address.
fn held(prior: &Value) -> Result<CurrentAddresses, Diagnostics> {
    let mut held = CurrentAddresses::new();
    let mut diagnostics = Diagnostics::new();
    let assignments = prior.attr("assignments").as_map();
    for (machine, address) in assignments.into_iter().flatten() {
        let Some(address) = address.as_str() else {
            // Null means that the machine never got an address.
            continue;
        };
        match address.parse::<Ipv4Addr>() {
            Ok(address) => {
                held.insert(machine.clone(), address);
            }
            Err(_) => diagnostics.push(
                Diagnostic::error(format!("The state has no address for machine {machine:?}"))
                    .detail(format!(
                        "The state has {address:?} as the address of machine {machine:?}. Expected an IPv4 \
                         address. Restore the state from a backup, or correct this value in the state."
                    ))
                    .at(Path::new("assignments").key(machine)),
            ),
        }
    }
    if diagnostics.is_empty() {
        Ok(held)
    } else {
        Err(diagnostics)
    }
}

/// Writes the assignments into the plan. Values that depend on unknown inputs are unknown.
fn set_assignments(plan: &mut Plan<'_>, assignments: Assignments) {
    let known = |value: Option<Value>| value.unwrap_or(Value::Unknown);
    let address = |(machine, address): (String, Option<Ipv4Addr>)| {
        let address = known(address.map(|address| Value::from(address.to_string())));
        (machine, address)
    };
    let addresses = assignments.addresses.map(|addresses| {
        let addresses: BTreeMap<String, Value> = addresses.into_iter().map(address).collect();
        Value::Map(addresses)
    });
    let prefix_length = assignments.prefix_length.map(u64::from).map(Value::from);
    plan.set("assignments", known(addresses));
    plan.set("prefix_length", known(prefix_length));
    plan.set("free", known(assignments.free.map(Value::from)));
}

#[async_trait]
impl Resource for Network {
    fn schema(&self) -> Schema {
        Schema::new(
            0,
            "Gives every machine of a network a fixed IPv4 address. It works offline, and the plan shows the final \
             addresses.\n\nMachines without a pinned address get the lowest free ones, in the order of their names. A \
             machine keeps its address when you add or remove others; only pinning it in `claims` changes the \
             address. The addresses are recorded in the state, so keep a backup of it.",
        )
        .attributes([
            Attribute::string("name").required().replace().describe(
                "The name of the network, with at most 48 lower-case letters, digits and hyphens. If you change it, \
                 OpenTofu replaces the network and every machine gets a new address.",
            ),
            Attribute::string("kind").optional().describe(
                "`lan` (the default) or `overlay`. A LAN needs `cidr`, `gateway`, `dns` and `static_range`. An overlay \
                 has only `cidr` and `claims`. The WireGuard hub gets its first address, and its last address stays free.",
            ),
            Attribute::string("cidr").optional().describe(
                "The IPv4 network, such as `192.168.1.0/24`. The prefix length is between 8 and 30.",
            ),
            Attribute::string("gateway").optional().describe("The address of the router."),
            Attribute::list("dns", Type::String).optional().describe(
                "The addresses of the DNS servers. Machines don't get these addresses, unless you pin them in \
                 `claims`.",
            ),
            Attribute::string("static_range").optional().describe(
                "The addresses for machines, such as `192.168.1.210-192.168.1.239`. Your DHCP server must not use them.",
            ),
            Attribute::map("claims", Type::String).optional().describe(
                "A map from each machine's name to its pinned address, or to null for the next free address. To rename \
                 a machine and keep its address, pin the new name to the old address.",
            ),
            Attribute::map("assignments", Type::String)
                .computed()
                .describe("The address of every machine in `claims`."),
            Attribute::number("prefix_length")
                .computed()
                .describe("The prefix length of `cidr`, such as 24 for `192.168.1.0/24`."),
            Attribute::number("free")
                .computed()
                .describe("How many more machines can get an address."),
        ])
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        diagnostics.extend(diagnose::issues(&network::check(&model(config))));
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        if plan.is_destroy() {
            return;
        }
        // Ignore the old addresses if `name` changes. OpenTofu replaces a renamed network and plans it again without
        // the prior state, so the old addresses can't conflict with anything.
        let replaced = plan.attr_changed("name");
        let held = if replaced {
            Ok(CurrentAddresses::new())
        } else {
            held(plan.prior)
        };
        match held.and_then(|held| {
            network::plan(&model(plan.config), &held).map_err(|issues| diagnose::issues(&issues))
        }) {
            Ok(assignments) => set_assignments(plan, assignments),
            Err(diagnostics) => plan.diagnostics.extend(diagnostics),
        }
    }

    async fn create(&self, request: CreateRequest, _call: &Call) -> Applied {
        Applied::new(request.planned).private(request.private)
    }

    async fn read(&self, request: ReadRequest, _call: &Call) -> ReadState {
        ReadState::from(request)
    }

    async fn update(&self, request: UpdateRequest, _call: &Call) -> Applied {
        Applied::new(request.planned).private(request.private)
    }

    async fn delete(&self, _request: DeleteRequest, _call: &Call) -> Applied {
        Applied::new(Value::Null)
    }

    /// Always fails: an import can't know the addresses, so the next plan would renumber running machines.
    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        let refusal =
            Diagnostic::error(format!("The network {:?} cannot be imported", request.id)).detail(
                "A network exists only in the state, so an import can't read the addresses. Write the address of each \
                 machine into claims, as in claims = { node-a = \"192.168.1.210\" }, and apply. Afterwards you can set \
                 the claims to null: the machines keep their addresses.",
            );
        Imported::new(Err(refusal))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claims<const N: usize>(claims: [(&str, Value); N]) -> Value {
        let owned = claims.map(|(machine, pin)| (machine.to_owned(), pin));
        Value::Map(BTreeMap::from(owned))
    }

    fn lan(claims: Value) -> Value {
        Value::object([
            ("name", "lan".into()),
            ("kind", Value::Null),
            ("cidr", "10.0.0.0/24".into()),
            ("gateway", "10.0.0.1".into()),
            ("dns", Value::List(vec!["10.0.0.1".into()])),
            ("static_range", "10.0.0.10-10.0.0.14".into()),
            ("claims", claims),
            ("assignments", Value::Null),
            ("prefix_length", Value::Null),
            ("free", Value::Null),
        ])
    }

    fn changed(config: &Value, name: &str, value: impl Into<Value>) -> Value {
        let mut config = config.clone();
        config.set_attr(name, value);
        config
    }

    /// Runs the plan and returns the planned state. Like `tfplugin`, first marks the computed attributes as unknown if
    /// anything changed.
    fn planned(config: &Value, prior: &Value) -> Result<Value, Diagnostics> {
        let mut proposed = config.clone();
        for name in ["assignments", "prefix_length", "free"] {
            proposed.set_attr(name, prior.attr(name).clone());
        }
        if &proposed != prior {
            for name in ["assignments", "prefix_length", "free"] {
                proposed.set_attr(name, Value::Unknown);
            }
        }
        let mut plan = Plan {
            config,
            prior,
            planned: proposed,
            private: Vec::new(),
            requires_replace: Vec::new(),
            diagnostics: Diagnostics::new(),
        };
        Network.plan(&mut plan);
        if plan.diagnostics.is_empty() {
            Ok(plan.planned)
        } else {
            Err(plan.diagnostics)
        }
    }

    #[test]
    fn the_plan_shows_final_addresses_and_the_next_one_is_empty() {
        let config = lan(claims([("a", Value::Null), ("b", "10.0.0.10".into())]));
        let first = planned(&config, &Value::Null).expect("the configuration is valid");
        let addresses = claims([("a", "10.0.0.11".into()), ("b", "10.0.0.10".into())]);
        assert_eq!(first.attr("assignments"), &addresses);
        assert_eq!(first.attr("prefix_length"), &Value::from(24_u64));
        assert_eq!(first.attr("free"), &Value::from(3_u64));
        assert!(first.is_wholly_known());
        assert!(
            first.attr("kind").is_null(),
            "defaults are not written back"
        );
        assert_eq!(planned(&config, &first), Ok(first));
    }

    /// Machines keep their addresses when others are added or removed.
    #[test]
    fn adding_and_removing_machines_keeps_other_addresses() {
        let config = lan(claims([("b", Value::Null), ("c", Value::Null)]));
        let first = planned(&config, &Value::Null).expect("the configuration is valid");
        let config = lan(claims([("a", Value::Null), ("c", Value::Null)]));
        let second = planned(&config, &first).expect("the configuration is valid");
        let addresses = claims([("a", "10.0.0.10".into()), ("c", "10.0.0.11".into())]);
        assert_eq!(second.attr("assignments"), &addresses);
    }

    /// Only the values that depend on an unknown input are unknown.
    #[test]
    fn unknown_inputs_are_tolerated() {
        let config = lan(claims([("b", Value::Null)]));
        let first = planned(&config, &Value::Null).expect("the configuration is valid");
        let config = lan(claims([
            ("a", Value::Unknown),
            ("b", Value::Null),
            ("c", Value::Null),
        ]));
        let second = planned(&config, &first).expect("unknown values should be accepted");
        let addresses = claims([
            ("a", Value::Unknown),
            ("b", "10.0.0.10".into()),
            ("c", Value::Unknown),
        ]);
        assert_eq!(second.attr("assignments"), &addresses);
        assert_eq!(second.attr("prefix_length"), &Value::from(24_u64));
        for name in [
            "name",
            "kind",
            "cidr",
            "gateway",
            "dns",
            "static_range",
            "claims",
        ] {
            let config = changed(&config, name, Value::Unknown);
            planned(&config, &first).expect(name);
            let mut diagnostics = Diagnostics::new();
            Network.validate(&config, &mut diagnostics);
            assert_eq!(diagnostics, Diagnostics::new(), "{name}");
        }
    }

    #[test]
    fn validation_reports_all_issues_at_their_paths() {
        let config = lan(claims([("a", "10.0.0.1".into()), ("B", Value::Null)]));
        let config = changed(&config, "cidr", "10.0.0.3/24");
        let mut diagnostics = Diagnostics::new();
        Network.validate(&config, &mut diagnostics);
        let paths: Vec<String> = diagnostics
            .iter()
            .filter_map(|diagnostic| Some(diagnostic.path.as_ref()?.to_string()))
            .collect();
        assert_eq!(paths, ["cidr", "claims[\"B\"]", "claims[\"a\"]"]);
    }

    /// Pinning an address that another machine holds fails in `plan`. `validate` can't see this, as it has no state.
    #[test]
    fn a_pin_on_a_held_address_is_refused_by_the_plan() {
        let first = planned(&lan(claims([("b", Value::Null)])), &Value::Null).expect("valid");
        let config = lan(claims([("a", "10.0.0.10".into()), ("b", Value::Null)]));
        let mut diagnostics = Diagnostics::new();
        Network.validate(&config, &mut diagnostics);
        assert!(diagnostics.is_empty());
        let refused = planned(&config, &first).expect_err("machine b holds the address");
        let diagnostic = refused.iter().next().expect("a refusal has a diagnostic");
        assert_eq!(diagnostic.path, Some(Path::new("claims").key("a")));
        assert!(diagnostic.summary.contains("machine \"b\""));
    }

    /// Renaming a network must assign new addresses, because the error for an out-of-range address suggests a rename.
    #[test]
    fn another_name_gives_new_addresses() {
        let first = planned(&lan(claims([("b", Value::Null)])), &Value::Null).expect("valid");
        let moved = changed(
            &lan(claims([("b", Value::Null)])),
            "static_range",
            "10.0.0.20-10.0.0.29",
        );
        planned(&moved, &first).expect_err("machine b holds an address outside");
        let renamed = changed(&moved, "name", "lan2");
        let replaced = planned(&renamed, &first).expect("another network");
        let addresses = claims([("b", "10.0.0.20".into())]);
        assert_eq!(replaced.attr("assignments"), &addresses);
    }

    #[test]
    fn unparsable_address_in_the_state_is_an_error() {
        let config = lan(claims([("a", Value::Null)]));
        let prior = changed(&config, "assignments", claims([("a", "10.0.0.".into())]));
        let refused = planned(&config, &prior).expect_err("the address cannot be read");
        let diagnostic = refused.iter().next().expect("a refusal has a diagnostic");
        assert_eq!(diagnostic.path, Some(Path::new("assignments").key("a")));
    }

    #[test]
    fn a_destroy_plan_never_fails() {
        let prior = changed(
            &lan(Value::Null),
            "assignments",
            claims([("a", "x".into())]),
        );
        let mut plan = Plan {
            config: &Value::Null,
            prior: &prior,
            planned: Value::Null,
            private: Vec::new(),
            requires_replace: Vec::new(),
            diagnostics: Diagnostics::new(),
        };
        Network.plan(&mut plan);
        assert!(plan.planned.is_null() && plan.diagnostics.is_empty());
    }

    #[test]
    fn the_schema_is_consistent() {
        assert_eq!(Network.schema().check(), []);
    }
}
