//! Parses the dynamic argument of `validate_fleet`: maps or lists of resources, or of objects with the same attributes.
//! Only the attributes that the checks need are read, so the others may be unknown. The attributes that are read must
//! have the right type, so that a malformed argument can't pass as a valid fleet.

use domain_machines::install::conflicts::{App, Declarations, Entries, Machine, Network};
use domain_spec::value::given::Given;
use domain_spec::value::issue::Step;
use tfplugin::Value;

use crate::given::{given, texts};

const KINDS: [&str; 3] = ["networks", "machines", "apps"];

/// Parses the argument, or returns a message for each part that has the wrong shape.
pub(super) fn fleet(value: &Value) -> Result<Declarations, Vec<String>> {
    let mut faults = Vec::new();
    if !value.is_unknown() {
        match value.as_map() {
            None => faults.push(format!(
                "The argument fleet is {}. Expected an object of networks, machines and apps",
                type_name(value)
            )),
            Some(members) => faults.extend(
                members
                    .keys()
                    .filter(|name| !KINDS.contains(&name.as_str()))
                    .map(|name| {
                        format!("The argument fleet has {name:?}, which is an unknown attribute. Expected networks, machines and apps only; correct the name")
                    }),
            ),
        }
    }
    let [networks, machines, apps] = KINDS;
    let fleet = Declarations {
        networks: entries(networks, value, network, &mut faults),
        machines: entries(machines, value, machine, &mut faults),
        apps: entries(apps, value, app, &mut faults),
    };
    if faults.is_empty() {
        Ok(fleet)
    } else {
        Err(faults)
    }
}

fn entries<T>(
    kind: &str,
    fleet: &Value,
    read: fn(&Value, &mut EntryReader<'_>) -> T,
    faults: &mut Vec<String>,
) -> Entries<T> {
    let value = fleet.attr(kind);
    if value.is_unknown() {
        return Given::Unknown;
    }
    if value.is_null() {
        return Given::Absent;
    }
    let all: Vec<(Step, &Value)> = match (value.as_map(), value.as_list()) {
        (Some(members), _) => {
            let place = |(key, member)| (Step::Key(String::clone(key)), member);
            members.iter().map(place).collect()
        }
        (None, Some(elements)) => {
            let place = |(index, element)| (Step::Index(index), element);
            elements.iter().enumerate().map(place).collect()
        }
        (None, None) => {
            faults.push(format!(
                "The attribute {kind} is {}. Expected a map or a list of {kind}",
                type_name(value)
            ));
            return Given::Absent;
        }
    };
    if let Some(fault) = all
        .iter()
        .find_map(|(step, entry)| non_object_error(kind, step, entry))
    {
        faults.push(fault);
        return Given::Absent;
    }
    let read = |(step, value): (Step, &Value)| {
        let mut entry = EntryReader {
            entry_path: entry_path(kind, &step),
            faults,
        };
        let read = given(value, |value| read(value, &mut entry));
        (step, read)
    };
    Given::Known(all.into_iter().map(read).collect())
}

/// Returns an error message if `entry` is not an object. Usually the user passed one resource instead of a collection.
fn non_object_error(kind: &str, step: &Step, entry: &Value) -> Option<String> {
    let may_be = entry.is_null() || entry.is_unknown() || entry.as_map().is_some();
    (!may_be).then(|| {
        format!(
            "The entry {} is {}. Expected an object, such as a whole resource. If you passed a single resource as \
             {kind}, put it in brackets, as in {kind} = [ … ]",
            entry_path(kind, step),
            type_name(entry)
        )
    })
}

fn entry_path(kind: &str, step: &Step) -> String {
    match step {
        Step::Key(key) => format!("{kind}[{key:?}]"),
        Step::Index(index) => format!("{kind}[{index}]"),
        Step::Attribute(name) => format!("{kind}.{name}"),
    }
}

/// The path of the entry being parsed, and the errors found so far.
struct EntryReader<'a> {
    entry_path: String,
    faults: &'a mut Vec<String>,
}

impl EntryReader<'_> {
    /// Reads a string attribute. Numbers convert to strings, as everywhere in OpenTofu.
    fn text(&mut self, object: &Value, name: &str) -> Given<String> {
        let value = object.attr(name);
        if !self.check_type(value, name, "a string", |value| {
            value.as_str().is_some() || value.as_number().is_some()
        }) {
            return Given::Absent;
        }
        given(value, |value| match value.as_number() {
            Some(number) => number.to_string(),
            None => value.as_str().unwrap_or_default().to_owned(),
        })
    }

    /// Reads an object attribute. Records an error and returns null if it has another type.
    fn object<'a>(&mut self, object: &'a Value, name: &str) -> &'a Value {
        let value = object.attr(name);
        if self.check_type(value, name, "an object", |value| value.as_map().is_some()) {
            value
        } else {
            &Value::Null
        }
    }

    fn check_type(
        &mut self,
        value: &Value,
        name: &str,
        expected: &str,
        is: fn(&Value) -> bool,
    ) -> bool {
        let fits = value.is_null() || value.is_unknown() || is(value);
        if !fits {
            let fault = format!(
                "{}.{name} is {}. Expected {expected}",
                self.entry_path,
                type_name(value)
            );
            self.faults.push(fault);
        }
        fits
    }
}

fn network(value: &Value, entry: &mut EntryReader<'_>) -> Network {
    Network {
        name: entry.text(value, "name"),
        cidr: entry.text(value, "cidr"),
        gateway: entry.text(value, "gateway"),
    }
}

fn machine(value: &Value, entry: &mut EntryReader<'_>) -> Machine {
    let own = entry.object(value, "network");
    Machine {
        name: entry.text(value, "name"),
        mac: entry.text(value, "mac"),
        role: entry.text(value, "role"),
        address: entry.text(value, "address"),
        network: given(own, |own| network(own, entry)),
    }
}

fn app(value: &Value, entry: &mut EntryReader<'_>) -> App {
    let placement = entry.object(value, "placement");
    let workload = entry.object(value, "workload");
    let devices = entry.object(workload, "devices");
    App {
        name: entry.text(value, "name"),
        r#type: entry.text(value, "type"),
        replicas: entry.text(value, "replicas"),
        primary: entry.text(value, "primary"),
        group: entry.text(placement, "group"),
        devices: given(devices, |devices| {
            let device = |(name, device): (&String, &Value)| (name.clone(), given(device, texts));
            devices.as_map().into_iter().flatten().map(device).collect()
        }),
    }
}

/// Names the value's type for error messages.
fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Unknown => "unknown",
        Value::Bool(_) => "a bool",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::List(_) | Value::Set(_) => "a list",
        Value::Map(_) | Value::Object(_) => "an object",
        Value::Dynamic(_, value) => type_name(value),
    }
}
