//! Declares the variables, and tells the user which ones to set.

use std::collections::BTreeMap;

use super::{Variable, VariableKind, Variables};
use crate::compose::converted::RequiredVariable;
use crate::hcl::{Block, Expr, Object};
use crate::report::{Report, Severity};

impl Variables {
    pub(in crate::compose) fn required(&self) -> Vec<RequiredVariable> {
        let required = |one: &Variable| {
            let description = match (&one.kind, &one.value) {
                (VariableKind::Required(description), _) => description.clone(),
                (VariableKind::Input(input), None) => {
                    format!("It is the value of {input} in {}.", one.origin)
                }
                _ => return None,
            };
            Some(RequiredVariable {
                name: one.name.clone(),
                description,
            })
        };
        let used = self.all.iter().filter(|one| one.is_used && !one.is_secret);
        used.filter_map(required).collect()
    }
    /// Declares the variables that the result uses, and reports those that the user must set. Returns the shared ones apart, by name.
    pub(in crate::compose) fn into_blocks(
        mut self,
        report: &mut Report,
    ) -> (Vec<Block>, BTreeMap<String, Block>) {
        let (mut blocks, mut shared) = (Vec::new(), BTreeMap::new());
        for variable in std::mem::take(&mut self.all)
            .into_iter()
            .filter(|one| one.is_used)
        {
            let is_in_file = self.is_in_file(&variable);
            variable.report_secret(is_in_file, report);
            if variable.is_shared {
                shared.insert(variable.name.clone(), variable.into_block(report));
            } else if !is_in_file {
                blocks.push(variable.into_block(report));
            }
        }
        (blocks, shared)
    }
}

impl Variable {
    fn report_secret(&self, is_in_file: bool, report: &mut Report) {
        let name = &self.name;
        // Services that read the same `env_file` share its lines.
        let is_itself =
            |other: &String| matches!(&self.kind, VariableKind::Input(input) if input == other);
        for (other, location) in self
            .merged
            .iter()
            .filter(|(other, location)| *location != self.origin || !is_itself(other))
        {
            report.guess(location, format!("{other} has the same value as the secret `{name}`, so it uses that one. If they are unrelated, give it a secret of its own."));
        }
        for (what, location) in &self.repetitions {
            report.guess(location, format!("{what} has the value of the secret `{name}`, so it changes with that secret. If they are unrelated, write the text there."));
        }
        if self.is_secret && self.value.as_deref() == Some("") {
            let step = if is_in_file {
                format!("run `homelabctl secret set {name}`")
            } else {
                format!("export TF_VAR_{name}")
            };
            report.todo(
                &self.origin,
                format!("The secret `{name}` is empty. If the app needs it, {step}."),
            );
        }
    }

    fn into_block(self, report: &mut Report) -> Block {
        let Self {
            name,
            value,
            origin,
            kind,
            is_secret,
            ..
        } = self;
        let r#type = if matches!(kind, VariableKind::SecretMap(_)) {
            "map(string)"
        } else {
            "string"
        };
        let mut body = Object::default().with("type", Expr::code(r#type));
        let set = if is_secret {
            format!("Export TF_VAR_{name}")
        } else {
            format!("Set the variable `{name}`")
        };
        match (kind, value) {
            (VariableKind::Input(_), Some(value)) if !is_secret || value.is_empty() => {
                body = body.with("default", value)
            }
            (VariableKind::Input(input), Some(_)) => report.add_urgent(
                Severity::Todo,
                &origin,
                format!("{set} with the secret {input}. The converter doesn't copy it."),
            ),
            (VariableKind::Part, _) => report.add_urgent(
                Severity::Todo,
                &origin,
                format!("{set} with only the secret part of this value. The HCL has the rest, around `var.{name}`."),
            ),
            (VariableKind::Input(input), None) => {
                report.add_urgent(Severity::Todo, &origin, format!("{set}. {input} has no value here."))
            }
            (VariableKind::Required(description) | VariableKind::SecretMap(description), _) => {
                report.add_urgent(Severity::Todo, &origin, format!("{set}. {description}"));
                body.set("description", description);
            }
            (VariableKind::Optional(description, default), _) => {
body = body.with("description", description).with("default", default);
}
(VariableKind::Unsure(description, default), _) => {
                report.todo(
                    &origin,
                    format!("Check the variable `{name}`. {description}"),
                );
                body = body
                    .with("description", description)
                    .with("default", default);
            }
        }
        if is_secret {
            body = body.with("ephemeral", true).with("sensitive", true);
        }
        Block::new("variable", &[&name], body)
    }
}
