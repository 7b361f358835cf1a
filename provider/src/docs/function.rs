//! Renders the page of a provider function: its signature, arguments and return type.

use std::fmt::Write as _;

use tfplugin::{Parameter, Signature};

use super::FUNCTION;
use super::attributes::{constraint, type_label};
use super::files::Files;
use super::page::{deprecation, example, front_matter, with_final_newline};

pub(super) fn page(name: &str, signature: &Signature, files: &Files) -> String {
    let mut page = front_matter(
        &format!("{name} Function - homelab"),
        None,
        &signature.summary,
    );
    let _ = write!(page, "# {name} (Function)\n\n");
    page.push_str(&deprecation(signature.deprecation.as_deref()));
    let _ = write!(page, "{}\n\n", signature.description);
    page.push_str(&example(&FUNCTION.example(name, FUNCTION.example), files));
    let _ = write!(
        page,
        "## Signature\n\n```text\n{}\n```\n\n",
        call(name, signature)
    );
    page.push_str(&arguments(signature));
    let _ = write!(
        page,
        "## Return Type\n\n`{}`\n",
        constraint(&signature.returns)
    );
    with_final_newline(page)
}

/// Formats a signature, such as `join(separator string, words string...) string`.
fn call(name: &str, signature: &Signature) -> String {
    let one = |parameter: &Parameter| format!("{} {}", parameter.name, constraint(&parameter.of));
    let mut parameters: Vec<String> = signature.parameters.iter().map(one).collect();
    parameters.extend(
        signature
            .variadic
            .iter()
            .map(|variadic| one(variadic) + "..."),
    );
    format!(
        "{name}({}) {}",
        parameters.join(", "),
        constraint(&signature.returns)
    )
}

fn arguments(signature: &Signature) -> String {
    let line = |parameter: &Parameter, mark: &str| {
        let nullable = if parameter.allow_null {
            ", Nullable"
        } else {
            ""
        };
        let of = type_label(&parameter.of);
        format!(
            "1. `{}` ({mark}{of}{nullable}) {}\n",
            parameter.name, parameter.description
        )
    };
    let mut lines: String = signature
        .parameters
        .iter()
        .map(|parameter| line(parameter, ""))
        .collect();
    lines.extend(
        signature
            .variadic
            .iter()
            .map(|variadic| line(variadic, "Variadic, ")),
    );
    if lines.is_empty() {
        String::new()
    } else {
        format!("## Arguments\n\n{lines}\n")
    }
}
