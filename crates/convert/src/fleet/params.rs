//! Converts an app's `params` to environment variables. A value that looks like a secret becomes an ephemeral variable,
//! and is neither written nor printed.

use super::{Output, of_type};
use crate::compose::has_secret;
use crate::hcl::{Expr, Object};
use crate::report::Report;
use crate::yaml::Node;

const GUESS: &str = "The app's `params` became environment variables. homelab-ops leaves their meaning to the app's type.";

pub(super) fn write(
    app: &str,
    params: &Node,
    body: &mut Object,
    output: &mut Output,
    report: &mut Report,
) {
    let (mut environment, mut secrets) = (Object::default(), Object::default());
    for (name, node) in report.ok(params.entries()).into_iter().flatten() {
        let Some(value) = (if node.is_null() {
            Some("")
        } else {
            report.ok(node.text())
        }) else {
            continue;
        };
        if !is_variable_name(name) || value.contains(char::is_control) {
            report.warn(
                &node.location,
                "The parameter is left out, because it can't be an environment variable. If the app needs it, add it \
                 to `files` or `workload.config`.",
            );
        } else if has_secret(name, value) {
            let settings = of_type("string")
                .with("sensitive", true)
                .with("ephemeral", true);
            let variable = output.variable(
                &format!("{app}_{name}"),
                format!("The parameter {name} of the app {app}."),
                settings,
            );
            secrets
                .set(name, Expr::code(format!("var.{variable}")))
                .origin(&node.location);
            report.todo(
                &node.location,
                format!("The parameter looks like a secret, so the HCL doesn't have its value. Set the environment variable `TF_VAR_{variable}`."),
            );
        } else {
            environment.set(name, value).origin(&node.location);
        }
    }
    if !environment.is_empty() || !secrets.is_empty() {
        report.guess(&params.location, GUESS);
    }
    if !environment.is_empty() {
        body.set(
            "workload",
            Object::default().with("environment", environment),
        )
        .comment(GUESS);
    }
    if !secrets.is_empty() {
        body.set("secrets_wo", secrets)
            .comment("These `params` look like secrets. They become environment variables.");
        body.set("secrets_wo_version", Expr::Number(1));
    }
}

fn is_variable_name(name: &str) -> bool {
    name.starts_with(|letter: char| letter.is_ascii_alphabetic() || letter == '_')
        && name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}
