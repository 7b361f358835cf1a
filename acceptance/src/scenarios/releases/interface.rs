//! Compares the current schemas, modules and `homelabctl` options with those of the last release.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Map, Value};

use super::{LAST, RELEASES};
use crate::process::{run, tool};
use crate::scenario::Context;

/// The attributes that were removed on purpose. `CHANGELOG.md` has the upgrade step of each.
const REMOVED: [&str; 2] = ["homelab_app.executor", "homelab_app.params"];

pub(super) fn kept(context: &Context) -> Result<()> {
    let before = LAST.json("interface.json")?;
    let workspace = context.workspace("interface")?;
    workspace.main("")?;
    let now = workspace.schemas()?;
    let mut lost = Vec::new();
    compare_block("provider", &before["provider"], &now["provider"], &mut lost);
    for kind in [
        "resource_schemas",
        "data_source_schemas",
        "ephemeral_resource_schemas",
    ] {
        for (name, schema) in object(&before[kind]) {
            compare_block(name, schema, &now[kind][name], &mut lost);
        }
    }
    for (name, function) in object(&before["functions"]) {
        let now = &now["functions"][name];
        for part in ["return_type", "parameters", "variadic_parameter"] {
            if without_texts(&function[part]) != without_texts(&now[part]) {
                lost.push(format!("{part} of the function {name}"));
            }
        }
    }
    for (command, options) in object(&before["homelabctl"]) {
        let homelabctl = context.programs.homelabctl()?;
        let mut words: Vec<&str> = command.split(' ').collect();
        words.push("--help");
        let help = run(&mut tool(&homelabctl.to_string_lossy(), &words))?;
        let offered: BTreeSet<&str> = help.split([' ', '\n', ',']).collect();
        let options = options.as_array().context("a list of options")?;
        let is_gone = |option: &&Value| !offered.contains(option.as_str().unwrap_or_default());
        let gone = options.iter().filter(is_gone);
        lost.extend(gone.map(|option| format!("{option} of homelabctl {command}")));
    }
    ensure!(
        lost.is_empty(),
        "breaking changes since {}: {lost:#?}",
        LAST.folder
    );

    RELEASES.iter().try_for_each(|release| {
        let workspace = context.workspace(release.folder)?;
        workspace.write("main.tf", &release.configuration("modules.tf")?)?;
        workspace.run(&["get", "-no-color"])?.succeeded()?;
        workspace.validate()?.succeeded().map(drop)
    })
}

fn compare_block(name: &str, before: &Value, now: &Value, lost: &mut Vec<String>) {
    // The schema version must not rise: an older provider can't read a state that has a higher schema version.
    if before["version"] != now["version"] {
        lost.push(format!("{name}: its version is {}", now["version"]));
    }
    let attributes = |schema: &Value| schema["block"]["attributes"].clone();
    compare(name, &attributes(before), &attributes(now), lost);
}

/// Records every attribute that was removed, changed its type, or became required.
fn compare(path: &str, before: &Value, now: &Value, lost: &mut Vec<String>) {
    let is = |attribute: &Value, flag: &str| attribute[flag] == true;
    for (name, old) in object(before) {
        let (path, new) = (format!("{path}.{name}"), &now[name]);
        if new.is_null() && REMOVED.contains(&path.as_str()) {
            continue;
        }
        let same_type = old["type"] == new["type"]
            && old["nested_type"]["nesting_mode"] == new["nested_type"]["nesting_mode"];
        if new.is_null() || !same_type {
            lost.push(format!("{path}: it was {old}, and is {new}"));
            continue;
        }
        let may_be_set = |one: &Value| is(one, "optional") || is(one, "required");
        let flags = ["computed", "write_only"];
        if flags.iter().any(|flag| is(old, flag) && !is(new, flag))
            || (may_be_set(old) && !may_be_set(new))
            || (!is(old, "required") && is(new, "required"))
        {
            lost.push(format!("{path}: it was {old}, and is {new}"));
        }
        let nested = |one: &Value| one["nested_type"]["attributes"].clone();
        compare(&path, &nested(old), &nested(new), lost);
    }
    for (name, new) in object(now) {
        if before[name].is_null() && is(new, "required") {
            lost.push(format!("{path}.{name}: it is required, and did not exist"));
        }
    }
}

fn object(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Removes the descriptions, which may change between releases.
fn without_texts(value: &Value) -> Value {
    match value {
        Value::Object(fields) => {
            let kept = |(name, _): &(&String, &Value)| !name.starts_with("description");
            let fields = fields.iter().filter(kept);
            let fields = fields.map(|(name, value)| (name.clone(), without_texts(value)));
            Value::Object(fields.collect::<Map<_, _>>())
        }
        Value::Array(items) => items.iter().map(without_texts).collect(),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn detects_breaking_schema_changes() {
        let before = json!({
            "name": { "type": "string", "required": true },
            "size": { "type": "number", "optional": true },
            "check": { "nested_type": { "nesting_mode": "single", "attributes": {
                "port": { "type": "number", "optional": true },
            } }, "optional": true },
        });
        let lost = |pointer: &str, value: Value| {
            let mut now = before.clone();
            *now.pointer_mut(pointer).expect("a place") = value;
            let mut lost = Vec::new();
            compare("app", &before, &now, &mut lost);
            lost.len()
        };
        assert_eq!(
            lost("/name", json!({ "type": "string", "optional": true })),
            0
        );
        assert_eq!(lost("/size", Value::Null), 1);
        assert_eq!(lost("/size/type", "string".into()), 1);
        assert_eq!(
            lost("/size", json!({ "type": "number", "required": true })),
            1
        );
        assert_eq!(
            lost("/size", json!({ "type": "number", "computed": true })),
            1
        );
        let ports = "/check/nested_type/attributes";
        assert_eq!(lost(ports, json!({})), 1);
        let more = json!({
            "port": { "type": "number", "optional": true },
            "path": { "type": "string", "required": true },
        });
        assert_eq!(lost(ports, more), 1);
    }
}
