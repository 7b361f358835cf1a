//! Decides which secrets go into the project's secrets file, and writes the HCL that reads them there.

use std::collections::BTreeSet;
use std::fmt;

use super::{Variable, VariableKind, Variables};
use crate::hcl::Expr;
use crate::report::Location;

/// `homelabctl` declares these two locals.
pub(super) const VALUES: &str = "local.secrets.";
const VERSIONS: &str = "local.secret_versions.";

/// A secret that the HCL expects in the secrets file.
pub struct Secret {
    pub name: String,
    pub value: String,
}

impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Secret")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

impl Variables {
    /// Returns the secrets that the caller must add to the file.
    pub(in crate::compose) fn secrets(&self) -> Vec<Secret> {
        let secret = |one: &Variable| {
            Some(Secret {
                name: one.name.clone(),
                value: one.value.clone()?,
            })
        };
        let all = self.all.iter();
        all.filter(|one| one.is_used && self.is_in_file(one))
            .filter_map(secret)
            .collect()
    }

    pub(in crate::compose) fn has_secrets_file(&self) -> bool {
        self.stored.is_some()
    }

    /// Makes the `content` of a file a secret, and returns it with its name.
    pub(in crate::compose) fn store_file(
        &mut self,
        name: &str,
        content: &str,
        origin: &Location,
    ) -> (Expr, String) {
        // Services that mount the same file must get its changes together.
        let key = (format!("/{name}"), Some(content.to_owned()));
        let known = self.by_input.get(&key).copied();
        let id = known.unwrap_or_else(|| {
            self.add(
                name,
                Some(content),
                origin,
                VariableKind::Input(name.to_owned()),
            )
        });
        self.by_input.insert(key, id);
        self.all[id.0].is_secret = true;
        (self.reference(id), self.name(id).to_owned())
    }

    /// A secret that has no value yet stays a variable, so that the configuration is valid.
    pub(super) fn is_in_file(&self, variable: &Variable) -> bool {
        let is_text = matches!(variable.kind, VariableKind::Input(_) | VariableKind::Part);
        self.stored.as_ref().is_some_and(|stored| {
            variable.is_secret
                && is_text
                && (variable.value.is_some() || stored.contains(&variable.name))
        })
    }
}

/// Returns a number that changes with each secret of the file that `secrets` uses.
pub(in crate::compose) fn version(secrets: &Expr) -> Option<Expr> {
    let mut names = BTreeSet::new();
    collect_names(secrets, &mut names);
    let mut versions = Vec::from_iter(
        names
            .iter()
            .map(|name| Expr::Code(format!("{VERSIONS}{name}"))),
    );
    if versions.len() > 1 {
        return Some(Expr::Call("sum", vec![Expr::List(versions)]));
    }
    versions.pop()
}

fn collect_names<'a>(expr: &'a Expr, names: &mut BTreeSet<&'a str>) {
    match expr {
        Expr::Code(code) => names.extend(code.strip_prefix(VALUES)),
        Expr::Template(parts) | Expr::Call(_, parts) | Expr::List(parts) => {
            parts.iter().for_each(|part| collect_names(part, names))
        }
        Expr::IfNull(parts) => parts.iter().for_each(|part| collect_names(part, names)),
        Expr::Object(object) => object
            .iter()
            .for_each(|one| collect_names(&one.value, names)),
        Expr::String(_) | Expr::Number(_) | Expr::Bool(_) => {}
    }
}
