//! Replaces `$NAME`, `${NAME}` and the forms with `-`, `+` and `?`, as Compose does.

use std::collections::HashMap;

use super::Result;
use super::context::Context;
use super::secrets::is_secret;
use super::text::Text;
use crate::report::{Diagnostic, Location};

/// The limit for defaults inside of defaults.
const MAX_DEPTH: usize = 16;

/// A value for interpolation, and where it is set.
pub(super) type Definition = (Text, Location);

/// The values of a file such as `.env`.
pub(super) type Scope = HashMap<String, Definition>;

impl Context<'_> {
    /// Interpolates `raw`. `local` has the earlier lines of the file that is being read, and has the lowest priority.
    pub(super) fn interpolate(
        &mut self,
        raw: &str,
        local: &Scope,
        location: &Location,
    ) -> Result<Text> {
        self.expand(raw, local, location, 0)
    }

    /// Returns the value of a variable, if the shell or a file sets it.
    pub(super) fn lookup(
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
        let of_shell = self
            .options
            .environment
            .get(name)
            .map(|value| (Text::from(value.as_str()), location.clone()));
        let definition = of_shell.or_else(|| self.scope.get(name).or(local.get(name)).cloned());
        if let Some((value, _)) = &definition {
            self.charge(value.memory(), location)?;
        }
        Ok(definition)
    }

    /// A value that has variables of its own stays as it is, because a default in HCL can't refer to variables.
    fn variable(&mut self, name: &str, value: &Text, origin: &Location) -> Text {
        if value.variables().next().is_none() {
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
                ("-", None) => {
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
    })?;
    Some((&text[..end], &text[end + 1..]))
}

fn malformed(location: &Location) -> Diagnostic {
    Diagnostic::error(
        location,
        "A variable is malformed. Write `${NAME}` or `${NAME:-default}`, or `$$` for a dollar sign.",
    )
}
