//! `homelab_device`: its attributes, and what a refresh shows of it.

use std::collections::BTreeMap;

use domain_devices::image::AgentImage;
use domain_devices::inventory::{self, Inventory, Records};
use domain_devices::renames::label_warnings;
use domain_devices::report::Snapshot;
use domain_devices::wait::Subject;
use domain_spec::value::issue::attribute;
use domain_spec::value::name;
use nats::Kind;
use tfplugin::{Attribute, Diagnostic, Diagnostics, Schema, Type, Value};

use super::{Declaration, finding};
use crate::diagnose;
use crate::given::{validate_no_nulls, validate_whole};

#[derive(Default)]
pub(crate) struct Device;

impl Declaration for Device {
    type Settings = inventory::Device;
    const KIND: Kind = Kind::Device;
    const STORED: &[&str] = &["name", "labels", "agent", "password_wo_version"];
    const OBSERVED: &[&str] = &["state", "agent_version", "architecture", "apps"];

    fn schema() -> Schema {
        Schema::new(
            0,
            "Manages a device: a machine outside the cluster that runs apps with Podman, such as a Raspberry Pi. It reads them from \
             the NATS server of the provider block, and needs no open port. A destroy removes its apps, and keeps their volumes.",
        )
        .attributes([
            Attribute::string("name").required().replace().describe(
                "The name of the device, as in `homelabctl device install`. It must be a valid hostname label of at most 48 characters.",
            ),
            Attribute::map("labels", Type::String).optional().validate(validate_no_nulls).describe(
                "The labels by which `placement.labels` of an app selects the device.",
            ),
            Attribute::string("password_wo").optional().write_only().describe(
                "The device's password on the NATS server. The apply logs in with it. It changes nothing if that fails, or if the \
                 server lets the device read the secrets of others. The password is stored nowhere.",
            ),
            Attribute::number("password_wo_version").optional().validate(validate_whole).describe(
                "Raise this number to check a changed `password_wo`.",
            ),
            Attribute::single("agent", [Attribute::string("reference").required().validate(validate_agent).describe(
                "An OCI image with the file `/homelab-device`. The tag must be the program's version, and the digest is required: \
                 `ghcr.io/org/homelab-device:0.2.0@sha256:…`.",
            )])
            .optional()
            .describe(
                "The version of `homelab-device` that the device must run. The device returns to its old version if the new one \
                 doesn't become ready, and the next apply tries again. If unset, the device keeps the version that it has.",
            ),
            Attribute::string("state").computed().describe("`online`, `offline`, or `new` for a device that has never connected."),
            Attribute::string("agent_version").computed().describe("The version of `homelab-device` that has last reported."),
            Attribute::string("architecture").computed().describe("The device's processor: `x86_64` or `aarch64`."),
            Attribute::map("apps", Type::String).computed().describe("The last known `phase` of each app on the device."),
        ])
    }

    fn validate(config: &Value) -> Diagnostics {
        let issue = config
            .attr("name")
            .as_str()
            .and_then(|text| name::issue(attribute("name"), "device", text));
        diagnose::issues(issue.as_slice())
    }

    fn settings(
        config: &Value,
        _previous: Option<&inventory::Device>,
    ) -> Result<inventory::Device, Diagnostics> {
        Ok(inventory::Device {
            labels: labels(config),
            agent: config
                .attr("agent")
                .attr("reference")
                .as_str()
                .map(parse_agent)
                .transpose()?,
        })
    }

    fn subject(name: &str) -> Subject<'_> {
        Subject::Device(name)
    }

    fn records(fleet: &Inventory) -> &Records<inventory::Device> {
        &fleet.devices
    }

    fn records_mut(fleet: &mut Inventory) -> &mut Records<inventory::Device> {
        &mut fleet.devices
    }

    fn check_stored(config: &Value, fleet: &Inventory) -> Diagnostics {
        if !config.attr("labels").is_wholly_known() {
            return Diagnostics::new();
        }
        diagnose::warnings(&label_warnings(
            fleet,
            super::name_of(config),
            &labels(config),
        ))
    }

    fn observe(snapshot: &Snapshot, name: &str, state: &mut Value) -> Diagnostics {
        let device = snapshot.device(name);
        let apps = device
            .apps
            .iter()
            .map(|(app, condition)| (app.clone(), condition.phase.as_str().into()));
        state.set_attr("state", device.state());
        state.set_attr(
            "agent_version",
            device.status.as_ref().map(|status| &status.version),
        );
        state.set_attr(
            "architecture",
            device.status.as_ref().map(|status| &status.architecture),
        );
        state.set_attr("apps", Value::Map(BTreeMap::from_iter(apps)));
        device.problems().into_iter().map(finding).collect()
    }
}

fn labels(config: &Value) -> inventory::Labels {
    let labels = config.attr("labels").as_map().into_iter().flatten();
    labels
        .filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned())))
        .collect()
}

fn parse_agent(text: &str) -> Result<AgentImage, Diagnostic> {
    text.parse().map_err(|error| {
        Diagnostic::error("The image of the agent is not valid").detail(format!("{error}."))
    })
}

fn validate_agent(value: &Value) -> Result<(), Diagnostic> {
    parse_agent(value.as_str().unwrap_or_default()).map(drop)
}
