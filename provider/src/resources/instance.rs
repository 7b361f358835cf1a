//! The `homelab_instance` resource: validates the description of a machine, which seeds and members then use. It exists
//! only in the state.

use async_trait::async_trait;
use domain_machines::install::machine::{Advice, Declared};
use domain_spec::value::mac::Mac;
use domain_spec::value::name;
use tfplugin::{
    Applied, Attribute, Call, CreateRequest, DeleteRequest, Diagnostic, Diagnostics, ImportRequest,
    Imported, Plan, ReadRequest, ReadState, Resource, Schema, Type, UpdateRequest, Value,
};

use crate::diagnose;
use crate::given::fields;

#[derive(Debug)]
pub(crate) struct Instance;

fn model(config: &Value) -> Declared {
    fields(config)
}

/// Whether two strings are the same MAC address in any format.
fn same_mac(one: &Value, other: &Value) -> bool {
    let read = |value: &Value| Mac::parse(value.as_str()?).ok();
    read(one).is_some() && read(one) == read(other)
}

#[async_trait]
impl Resource for Instance {
    fn schema(&self) -> Schema {
        Schema::new(
            0,
            "Describes a machine: its network card, its address, its role in the cluster, and how to install IncusOS \
             on it. It changes nothing outside of the state. Pass the whole resource to `homelab_seed`, which makes \
             the install seed. Pass its `name`, `address` and `role` to `homelab_cluster_member`, which adds the machine \
             to the cluster.",
        )
        .attributes(declared_attributes().into_iter().chain([
            Attribute::string("hostname").computed().describe("The machine's hostname."),
            Attribute::bool("clusterable").computed().describe(
                "Whether the machine can join a cluster: it has a role and a fixed address.",
            ),
        ]))
    }

    fn validate(&self, config: &Value, diagnostics: &mut Diagnostics) {
        diagnostics.extend(diagnose::issues(&model(config).check()));
    }

    fn plan(&self, plan: &mut Plan<'_>) {
        if plan.is_destroy() || !plan.changed() {
            return;
        }
        let machine = model(plan.config);
        plan.set("hostname", plan.config.attr("name").clone());
        let clusterable = machine.clusterable().map(Value::from);
        plan.set("clusterable", clusterable.unwrap_or(Value::Unknown));
        let name = plan
            .config
            .attr("name")
            .as_str()
            .unwrap_or("(not known yet)");
        let advice = machine.advice();
        plan.diagnostics
            .extend(advice.into_iter().map(|advice| warning(name, advice)));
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
    // Import.

    /// Imports only the name, because this resource has no object in Incus. The next plan adds the other attributes.
    async fn import(&self, request: ImportRequest, _call: &Call) -> Imported {
        let issue = name::issue(
            domain_spec::value::issue::attribute("name"),
            "machine",
            &request.id,
        );
        Imported {
            state: match &issue {
                None => Value::object([("name", request.id.into())]),
                Some(_) => Value::Null,
            },
            private: Vec::new(),
            diagnostics: diagnose::issues(issue.as_slice()),
        }
    }
}

fn warning(name: &str, advice: Advice) -> Diagnostic {
    match advice {
        Advice::RoleWithoutAddress => {
            Diagnostic::warning(format!("Machine {name} has a role and no address"))
                .detail(
                    "Only a machine with a fixed address can join a cluster. Set `network` and `address`, or remove `role`.",
                )
                .at("role")
        }
        Advice::NoTpm => weaker_encryption(name, "TPM"),
        Advice::NoSecureBoot => weaker_encryption(name, "Secure Boot"),
    }
}

fn weaker_encryption(name: &str, lacking: &str) -> Diagnostic {
    Diagnostic::warning(format!("Machine {name} has no {lacking}"))
        .detail(format!(
            "Without {lacking}, a thief may be able to decrypt the machine's disk. If the machine supports {lacking}, enable it \
             in the firmware, and remove the matching `false` setting from `security`."
        ))
        .at("security")
}

/// Returns the configurable attributes of `homelab_instance`. The `machine` attribute of `homelab_seed` has them too.
pub(super) fn declared_attributes() -> [Attribute; 9] {
    [
        Attribute::string("name").required().replace().describe(
            "The machine's hostname and its name in the cluster, with at most 48 lower-case letters, digits and \
             hyphens. If you change it, OpenTofu replaces the machine.",
        ),
        Attribute::string("mac").required().same_meaning(same_mac).describe(
            "The MAC address of the network card, such as `52:54:00:00:00:0a`, `52-54-00-00-00-0A` or `5254.0000.000a`.",
        ),
        Attribute::single("network", network_attributes()).optional().describe(
            "The machine's network, usually a whole `homelab_network`. If you set it, set `address` too.",
        ),
        Attribute::string("address").optional().describe(
            "The machine's address, usually `homelab_network.NAME.assignments[each.key]`. To choose the address, pin \
             it in `claims` of the network.",
        ),
        Attribute::string("role").optional().describe(
            "`bootstrap` for the first machine of the cluster, `join` for the others. Without a role the machine is in \
             no cluster.",
        ),
        Attribute::string("os").optional().describe(
            "`incusos` (the default), or `linux` for a machine that already runs another Linux with Incus.",
        ),
        Attribute::bool("dhcp").optional().describe(
            "Whether the machine asks for an address by DHCP. If unset, it does so only when it has no `address`.",
        ),
        Attribute::single("security", security_attributes())
            .optional()
            .describe(
                "Set `tpm` or `secure_boot` to false if the machine lacks it. IncusOS needs at least one of them.",
            ),
        Attribute::single("install_disk", disk_attributes()).optional().describe(
            "The disk that IncusOS is installed on. The disk must match all attributes set here. If unset, the machine \
             must have exactly one disk of 50 GiB or more.",
        ),
    ]
}

fn network_attributes() -> [Attribute; 4] {
    [
        Attribute::string("name")
            .required()
            .describe("The name of the network."),
        Attribute::string("cidr")
            .required()
            .describe("The IPv4 network, such as `192.168.1.0/24`."),
        Attribute::string("gateway")
            .optional()
            .describe("The router's address."),
        Attribute::list("dns", Type::String)
            .optional()
            .describe("The addresses of the DNS servers."),
    ]
}

fn security_attributes() -> [Attribute; 2] {
    [
        Attribute::bool("tpm")
            .optional()
            .describe("Whether the machine has a TPM; true if unset."),
        Attribute::bool("secure_boot")
            .optional()
            .describe("Whether Secure Boot is on; true if unset."),
    ]
}

fn disk_attributes() -> [Attribute; 5] {
    [
        Attribute::string("id").optional().describe(
            "A part of the disk's name in `/dev/disk/by-id`. Paths such as `/dev/sda` are refused, because they can \
             change at each boot.",
        ),
        Attribute::string("bus").optional().describe(
            "How the disk is connected: `nvme`, `scsi` (also for SATA), `usb`, `mmc` or `virtio`.",
        ),
        Attribute::string("min_size").optional().describe("The minimum size of the disk, such as `100GB` or `50GiB`."),
        Attribute::string("max_size").optional().describe("The maximum size of the disk."),
        Attribute::string("sort_order").optional().describe(
            "`smallest` or `largest`: which disk to take if several match. If unset, several matches are an error.",
        ),
    ]
}

#[cfg(test)]
mod tests {
    use tfplugin::testing;

    use super::*;

    fn machine(mac: &str) -> Value {
        Value::object([
            ("name", "a".into()),
            ("mac", mac.into()),
            ("role", "join".into()),
        ])
    }

    /// Returns the planned state and the summaries of its diagnostics.
    fn planned(config: Value, prior: Value) -> (Value, Vec<String>) {
        let plan = testing::plan(&Instance, config, prior, Vec::new()).expect("a machine");
        let said = plan
            .diagnostics
            .iter()
            .map(|one| one.summary.clone())
            .collect();
        (plan.state, said)
    }

    #[test]
    fn plan_sets_computed_attributes_and_warns_only_on_change() {
        let mut config = machine("52-54-00-00-00-0A");
        config.set_attr("security", Value::object([("tpm", false.into())]));
        let (made, said) = planned(config.clone(), Value::Null);
        assert_eq!(made.attr("hostname"), &Value::from("a"));
        assert_eq!(made.attr("clusterable"), &Value::from(false));
        assert_eq!(
            said,
            [
                "Machine a has a role and no address",
                "Machine a has no TPM"
            ]
        );
        assert_eq!(planned(config, made.clone()), (made, Vec::new()));
    }

    #[test]
    fn another_spelling_of_a_mac_address_is_no_change() {
        let (made, _) = planned(machine("52-54-00-00-00-0A"), Value::Null);
        assert_eq!(
            planned(machine("5254.0000.000a"), made.clone()),
            (made.clone(), Vec::new())
        );
        let (other, _) = planned(machine("52:54:00:00:00:0b"), made.clone());
        assert_ne!(other, made);
    }

    #[test]
    fn an_address_makes_a_machine_clusterable() {
        let (before, _) = planned(machine("52:54:00:00:00:0a"), Value::Null);
        let mut config = machine("52:54:00:00:00:0a");
        config.set_attr("address", "192.168.1.210");
        let (after, said) = planned(config.clone(), before.clone());
        assert_eq!(
            (after.attr("clusterable"), said),
            (&Value::from(true), Vec::new())
        );
        config.set_attr("address", Value::Unknown);
        let (later, _) = planned(config, before);
        assert!(later.attr("clusterable").is_unknown());
    }
}
