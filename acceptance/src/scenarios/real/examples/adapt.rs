//! Adapts an example to a lab. It changes only the provider's endpoint, the LAN addresses, the module sources and the
//! health window.

use std::path::Path;

use super::find::header;
use crate::scenarios::docs::with_local_modules;

const HEALTHY: &str = "min_healthy_time = \"5s\"";

/// Returns the adapted configuration, without its `terraform` block and without variables that became unused.
pub(super) fn to_lab(blocks: &[String]) -> String {
    let (mut variables, mut text) = (Vec::new(), String::new());
    for block in blocks {
        match header(block)[..] {
            ["terraform"] => {}
            ["variable", name] => variables.push((format!("var.{name}"), block)),
            ["provider", "homelab"] => {
                let alias = block.lines().find(|line| line.starts_with("  alias "));
                let alias = alias.unwrap_or_default();
                text.push_str(&format!("provider \"homelab\" {{\n{alias}\n}}\n"));
            }
            ["resource", "homelab_app", _] if block.contains("\n  image ") => {
                text.push_str(&with_short_health(block));
            }
            _ => text.push_str(block),
        }
    }
    for (reference, block) in variables {
        if text.contains(&reference) {
            text.push_str(block);
        }
    }
    with_local_modules(&text).replace("192.168.1.", "10.99.0.")
}

fn with_short_health(app: &str) -> String {
    if let Some((before, rest)) = app.split_once("min_healthy_time =") {
        let after = rest.splitn(3, '"').nth(2).unwrap_or_default();
        return format!("{before}{HEALTHY}{after}");
    }
    if let Some((before, rest)) = app.split_once("\n  health ") {
        let after = rest.split_once('{').unwrap_or_default().1;
        return format!("{before}\n  health = {{ {HEALTHY},{after}");
    }
    let health = format!("\n  health = {{ {HEALTHY} }}\n  image ");
    app.replacen("\n  image ", &health, 1)
}

/// Returns the names of the variables without a default.
pub(super) fn required_variables(text: &str) -> impl Iterator<Item = &str> {
    text.split("variable \"").skip(1).filter_map(|rest| {
        let (name, body) = rest.split_once('"')?;
        (!body.contains("default ")).then_some(name)
    })
}

/// Returns the names of the certificates that the example reads from its folder.
pub(super) fn certificate_files(text: &str) -> impl Iterator<Item = &str> {
    let calls = text.split("file(\"").skip(1);
    let names = calls.filter_map(|rest| rest.split('"').next());
    names.filter(|name| Path::new(name).extension().is_some_and(|end| end == "crt"))
}
