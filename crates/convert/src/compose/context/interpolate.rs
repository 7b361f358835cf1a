//! Replaces `$NAME`, `${NAME}` and the forms with `-`, `+` and `?`, as Compose does.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use super::Context;
use super::dotenv::{self, Format, Locals};
use crate::compose::paths::identity;
use crate::compose::secrets::is_secret;
use crate::compose::text::Text;
use crate::input;
use crate::report::{Diagnostic, Location, Result};

/// The limit for defaults inside of defaults.
const MAX_DEPTH: usize = 16;

/// A value for interpolation, and where it is set.
pub(in crate::compose) type Definition = (Text, Location);

/// The values of a file such as `.env`.
pub(in crate::compose) type Scope = HashMap<String, Definition>;

const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";

impl Context<'_> {
    /// Reads the values of an `include` from `files`, or else from `.env` in `folder`. Returns the number of their scope.
    pub(in crate::compose) fn add_scope(
        &mut self,
        parent: usize,
        files: &[PathBuf],
        folder: &Path,
    ) -> Result<usize> {
        let scope = self.scopes.len();
        self.scopes.push((Some(parent), Scope::new()));
        for path in files {
            self.define(scope, path, &input::read_text(self.options.files(), path)?)?;
        }
        if files.is_empty() {
            self.define_defaults(scope, folder)?;
        }
        Ok(scope)
    }

    /// Adds the values of the folder's `.env` to a scope, if it has one.
    pub(super) fn define_defaults(&mut self, scope: usize, folder: &Path) -> Result<()> {
        let path = folder.join(".env");
        if !input::is_file(self.options.files(), &path) {
            return Ok(());
        }
        self.define(
            scope,
            &path,
            &input::read_text(self.options.files(), &path)?,
        )
    }

    /// Adds the values of a file to a scope.
    pub(super) fn define(&mut self, scope: usize, path: &Path, text: &str) -> Result<()> {
        let file = Location::of_file(path).with_scope(scope);
        let pairs =
            dotenv::parse(text, &file, Format::Compose, &mut Locals::default(), self)?.into_iter();
        let values = pairs.filter_map(|pair| Some((pair.key, (pair.value?, pair.location))));
        self.scopes[scope].1.extend(values);
        Ok(())
    }

    /// Looks a value up. That of an including file wins.
    fn in_scope(&self, name: &str, scope: usize) -> Option<&Definition> {
        let (parent, own) = &self.scopes[scope];
        parent
            .and_then(|parent| self.in_scope(name, parent))
            .or(own.get(name))
    }

    /// Interpolates `raw`. `local` has the [`Locals`] of the file that is being read, and has the lowest priority.
    pub(in crate::compose) fn interpolate(
        &mut self,
        raw: &str,
        local: &Scope,
        location: &Location,
    ) -> Result<Text> {
        self.expand(raw, local, location, 0)
    }

    /// Returns the value of a variable, if the shell or a file sets it.
    pub(in crate::compose) fn lookup(
        &mut self,
        name: &str,
        local: &Scope,
        location: &Location,
    ) -> Result<Option<Text>> {
        let Some((value, origin)) = self.definition(name, local, location)? else {
            return Ok(None);
        };
        Ok(Some(self.variable(name, &value, &origin)))
    }

    fn definition(
        &mut self,
        name: &str,
        local: &Scope,
        location: &Location,
    ) -> Result<Option<Definition>> {
        // People start Compose in the folder of the project, and the converter elsewhere.
        let folder = (name == "PWD").then(|| {
            identity(self.options.files(), self.options.folder())
                .display()
                .to_string()
        });
        let of_project = self
            .project
            .name_variable
            .as_ref()
            .filter(|_| name == PROJECT_NAME);
        let of_shell = of_project
            .or(folder.as_ref())
            .or(self.options.environment.get(name))
            .map(|value| (Text::from(value.as_str()), location.clone()));
        let definition = of_shell.or_else(|| {
            self.in_scope(name, location.scope)
                .or(local.get(name))
                .cloned()
        });
        if let Some((value, _)) = &definition {
            self.charge(value.memory(), location)?;
        }
        Ok(definition)
    }

    /// A value that has variables of its own stays as it is, because a default in HCL can't refer to variables.
    fn variable(&mut self, name: &str, value: &Text, origin: &Location) -> Text {
        if name == PROJECT_NAME && self.project.name_variable.is_some() {
            // Names and aliases have it as text, so no variable may change it elsewhere.
            value.clone()
        } else if value.variables().next().is_none() {
            self.variables.input(name, Some(value.as_str()), origin)
        } else if is_secret(name, value.as_str()) {
            self.variables.conceal(value, name, origin)
        } else {
            self.variables.refresh(value)
        }
    }

    fn expand(
        &mut self,
        raw: &str,
        local: &Scope,
        location: &Location,
        depth: usize,
    ) -> Result<Text> {
        if depth > MAX_DEPTH {
            return Err(Diagnostic::error(
                location,
                format!("Variables are nested deeper than the limit of {MAX_DEPTH} levels."),
            ));
        }
        let (mut text, mut rest) = (Text::default(), raw);
        while let Some((before, after)) = rest.split_once('$') {
            text.push_str(before);
            let (expression, behind) = match after.strip_prefix('{') {
                Some(inside) => {
                    split_at_closing_brace(inside).ok_or_else(|| malformed(location))?
                }
                None => after.split_at(name_length(after)),
            };
            if expression.is_empty() && !after.starts_with('{') {
                text.push_str("$");
                rest = after.strip_prefix('$').unwrap_or(after);
            } else {
                text.push(&self.substitute(expression, local, location, depth)?);
                rest = behind;
            }
        }
        text.push_str(rest);
        Ok(text)
    }

    /// Evaluates what is between `${` and `}`.
    fn substitute(
        &mut self,
        expression: &str,
        local: &Scope,
        location: &Location,
        depth: usize,
    ) -> Result<Text> {
        let (name, rest) = expression.split_at(name_length(expression));
        let operation = rest.strip_prefix(':').unwrap_or(rest);
        let (operator, operand) = operation.split_at_checked(1).unwrap_or((operation, ""));
        if name.is_empty() || !(rest.is_empty() || matches!(operator, "-" | "+" | "?")) {
            return Err(malformed(location));
        }
        let counts =
            |(value, _): &Definition| !(rest.starts_with(':') && value.as_str().is_empty());
        Ok(
            match (
                operator,
                self.definition(name, local, location)?.filter(counts),
            ) {
                ("+", Some(_)) => self.expand(operand, local, location, depth + 1)?,
                ("+", None) => Text::default(),
                (_, Some((value, origin))) => self.variable(name, &value, &origin),
                ("-", None) if !self.ignores_defaults => {
                    let default = self.expand(operand, local, location, depth + 1)?;
                    self.variable(name, &default, location)
                }
                (_, None) => self.variables.input(name, None, location),
            },
        )
    }
}

fn name_length(text: &str) -> usize {
    if text.starts_with(|letter: char| letter.is_ascii_digit()) {
        return 0;
    }
    text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
        .unwrap_or(text.len())
}

/// Splits at the `}` that closes a brace which opened before `text`.
fn split_at_closing_brace(text: &str) -> Option<(&str, &str)> {
    let mut open = 1;
    let end = text.find(|letter| {
        open += i32::from(letter == '{') - i32::from(letter == '}');
        open == 0
    });
    // A default may have a brace that nothing closes.
    let end = end.or_else(|| text.rfind('}').filter(|end| !text[..*end].contains("${")))?;
    Some((&text[..end], &text[end + 1..]))
}

fn malformed(location: &Location) -> Diagnostic {
    Diagnostic::error(
        location,
        "A variable is malformed. Write `${NAME}` or `${NAME:-default}`, or `$$` for a dollar sign.",
    )
}
