//! `homelab_device_app`: converts its values to a spec, and shows its phase on each device.

use std::collections::{BTreeMap, BTreeSet};

use domain_devices::declared::{self, DeclaredApp, DeclaredContainer, DeclaredPlacement};
use domain_devices::inventory::{App, Inventory, Records};
use domain_devices::renames::placement_warning;
use domain_devices::report::Snapshot;
use domain_devices::spec::AppSpec;
use domain_devices::unapplied_secrets::unapplied_on_devices;
use domain_devices::wait::Subject;
use domain_spec::app::declared::SpecError;
use nats::Kind;
use serde_json::json;
use tfplugin::{Diagnostic, Diagnostics, Plan, Schema, Value};

use super::renames::{self, Renames};
use super::{Declaration, finding};
use crate::diagnose;
use crate::given::{given, text, texts};
use crate::resources::app::model;

#[derive(Default)]
pub(crate) struct DeviceApp {
    renames: Renames,
}

impl Declaration for DeviceApp {
    type Settings = App;
    const KIND: Kind = Kind::App;
    const STORED: &[&str] = &["name", "placement", "containers"];
    const OBSERVED: &[&str] = &["devices"];

    fn schema() -> Schema {
        super::app_schema::schema()
    }

    fn validate(config: &Value) -> Diagnostics {
        match read(config).read() {
            Err(SpecError::Refused(issues)) => diagnose::issues(&issues),
            Ok(_) | Err(SpecError::Unknown) => Diagnostics::new(),
        }
    }

    fn settings(config: &Value, previous: Option<&App>) -> Result<App, Diagnostics> {
        let (placement, mut spec) = read(config).read().map_err(|error| match error {
            SpecError::Refused(issues) => diagnose::issues(&issues),
            SpecError::Unknown => Diagnostic::error(
                "The declaration of an app is not known at apply",
            )
            .detail(
                "OpenTofu has sent unknown values during the apply. Please report this as a bug.",
            )
            .into(),
        })?;
        if let Some(previous) = previous {
            let previous = AppSpec::parse(&previous.spec)
                .map_err(|_| super::messages::unreadable(Kind::App, super::name_of(config)))?;
            spec.keep_secrets(&previous);
        }
        match declared::check(&spec) {
            issues if issues.is_empty() => Ok(App {
                placement,
                spec: json!(spec),
            }),
            issues => Err(diagnose::issues(&issues)),
        }
    }

    fn subject(name: &str) -> Subject<'_> {
        Subject::App(name)
    }

    fn records(fleet: &Inventory) -> &Records<App> {
        &fleet.apps
    }

    fn records_mut(fleet: &mut Inventory) -> &mut Records<App> {
        &mut fleet.apps
    }

    fn check_data(&self, plan: &Plan<'_>) -> Diagnostics {
        diagnose::warnings(self.renames.check(plan).as_slice())
    }

    fn refuse_data_loss(config: &Value, prior: &Value) -> Diagnostics {
        Diagnostics::from_iter(renames::refusal(config, prior))
    }

    fn unapplied_secrets(config: &Value, fleet: &Inventory) -> Diagnostics {
        let name = super::name_of(config);
        let stored = fleet
            .apps
            .get(name)
            .and_then(|stored| AppSpec::parse(&stored.value()?.settings.spec).ok());
        match (read(config).read(), stored) {
            (Ok((_, given)), Some(stored)) => {
                diagnose::warnings(&unapplied_on_devices(name, &given, &stored))
            }
            _ => Diagnostics::new(),
        }
    }

    fn check_stored(config: &Value, fleet: &Inventory) -> Diagnostics {
        let placement = read(config).known_placement();
        let issue =
            placement.and_then(|new| placement_warning(fleet, super::name_of(config), &new));
        diagnose::warnings(issue.as_slice())
    }

    fn observe(snapshot: &Snapshot, name: &str, state: &mut Value) -> Diagnostics {
        let (mut devices, mut warnings) = (BTreeMap::new(), Diagnostics::new());
        let mut volumes = BTreeSet::new();
        for device in snapshot.devices() {
            let Some(condition) = device.apps.get(name) else {
                continue;
            };
            let shown = Value::object([
                ("state", device.state().into()),
                ("phase", condition.phase.as_str().into()),
                ("last_error", condition.last_error.as_ref().into()),
            ]);
            warnings.extend(device.app_problem(name).map(finding));
            warnings.extend(
                device
                    .unused_volumes()
                    .filter(|volume| volume.app == name)
                    .map(|volume| finding(volume.finding(&device.name))),
            );
            volumes.extend(
                device
                    .undeclared_volumes()
                    .filter(|volume| volume.app == name)
                    .cloned(),
            );
            devices.insert(device.name, shown);
        }
        warnings.extend(volumes.iter().map(|volume| finding(volume.finding())));
        if devices.is_empty() {
            let warning = Diagnostic::warning(format!("No device runs app {name}"));
            warnings.push(warning.detail(
                "No `homelab_device` matches its `placement`. Check the name or the labels.",
            ));
        }
        state.set_attr("devices", Value::Map(devices));
        warnings
    }
}

fn read(config: &Value) -> DeclaredApp {
    let container = |container: &Value| DeclaredContainer {
        attributes: model::declared(container),
        secrets: container
            .attr("secrets_wo")
            .is_wholly_known()
            .then(|| model::secrets(container).shared),
    };
    DeclaredApp {
        name: text(config.attr("name")),
        placement: given(config.attr("placement"), |placement| DeclaredPlacement {
            device: text(placement.attr("device")),
            labels: given(placement.attr("labels"), texts),
        }),
        containers: given(config.attr("containers"), |containers| {
            model::read_map(containers, container)
        }),
    }
}
