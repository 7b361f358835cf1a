//! The variables of the result: one for each `${…}`, for each secret, and for each value that only the user knows.

mod declaration;
pub(super) mod secrets_file;
pub(super) mod sharing;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

pub use secrets_file::Secret;

use super::secrets::{is_harmless, is_secret};
use super::text::{Piece, Text, VariableId};
use crate::hcl::{Expr, Names, identifier};
use crate::report::Location;

#[derive(Debug)]
struct Variable {
    /// The name in HCL.
    name: String,
    /// The name without the project and without a number.
    base: String,
    /// Whether other projects use the variable too.
    is_shared: bool,
    value: Option<String>,
    /// Where the value is, or where it is needed.
    origin: Location,
    kind: VariableKind,
    is_secret: bool,
    is_used: bool,
    /// The other secrets of the input that have the same value, and so use this variable.
    merged: Vec<(String, Location)>,
    /// The texts in which only the value has shown this secret.
    repetitions: Vec<(String, Location)>,
}

#[derive(Debug)]
pub(super) enum VariableKind {
    /// A `${…}` or a secret of the input, with its name there.
    Input(String),
    /// A secret inside a longer text of the input, such as the token of a URL.
    Part,
    /// A value that only the user knows, with its description.
    Required(String),
    /// Like `Required`, with a default that suits most people.
    Optional(String, Expr),
    /// Like `Required`, with a default that the user should check.
    Unsure(String, Expr),
    /// The content of a missing `env_file`, with its description.
    SecretMap(String),
}

#[derive(Debug, Default)]
pub(super) struct Variables {
    all: Vec<Variable>,
    names: Names,
    prefix: String,
    shared: sharing::SharedNames,
    /// A name has several variables if it has different defaults, as in `${A:-1}` and `${A:-2}`.
    by_input: HashMap<(String, Option<String>), VariableId>,
    by_question: HashMap<String, VariableId>,
    by_secret: HashMap<String, VariableId>,
    /// The names in the project's secrets file. `None` if the result must not use such a file.
    stored: Option<Arc<BTreeSet<String>>>,
    /// The paths of `.env` and of each `env_file`.
    env_files: BTreeSet<Arc<str>>,
    /// The inputs whose value comes from a container. They count as those of an env file.
    private: BTreeSet<String>,
}

impl Variables {
    pub(super) fn new(stored: Option<Arc<BTreeSet<String>>>) -> Self {
        Self {
            stored,
            ..Self::default()
        }
    }

    /// Puts `prefix` before all names but the `shared` ones. Call this before the result refers to a variable.
    pub(super) fn set_names(&mut self, prefix: String, shared: sharing::SharedNames) {
        for variable in &mut self.all {
            variable.name.insert_str(0, &prefix);
            variable.share(&shared);
        }
        (self.prefix, self.shared) = (prefix, shared);
    }

    /// Returns the text of `${name}`.
    pub(super) fn input(&mut self, name: &str, value: Option<&str>, origin: &Location) -> Text {
        let key = (name.to_owned(), value.map(str::to_owned));
        let id = self.by_input.get(&key).copied().unwrap_or_else(|| {
            let id = self.add(name, value, origin, VariableKind::Input(name.to_owned()));
            self.by_input.insert(key, id);
            if is_secret(name, value.unwrap_or_default()) {
                self.mark_secret(id);
            }
            self.all[id.0].share(&self.shared);
            id
        });
        self.text(id)
    }

    /// Returns a variable for a value that the input doesn't have. Calls with the same name share it.
    pub(super) fn ask(&mut self, name: &str, kind: VariableKind, origin: &Location) -> Expr {
        let id = self
            .by_question
            .get(name)
            .copied()
            .unwrap_or_else(|| self.add(name, None, origin, kind));
        self.by_question.insert(name.to_owned(), id);
        self.all[id.0].share(&self.shared);
        self.reference(id)
    }

    /// Turns text that is a secret into text that has only secret variables in its place. A new one is named after `name`.
    pub(super) fn conceal(&mut self, secret: &Text, name: &str, origin: &Location) -> Text {
        self.conceal_as(VariableKind::Input(name.to_owned()), secret, name, origin)
    }

    pub(super) fn add_env_file(&mut self, file: &Location) {
        self.env_files.insert(Arc::clone(&file.file));
    }

    pub(super) fn keep_private(&mut self, name: &str) {
        self.private.insert(name.to_owned());
    }

    /// Conceals the value of the variable `name` if an env file has it, unless it is plainly harmless.
    pub(super) fn conceal_private(&mut self, value: &Text, name: &str, origin: &Location) -> Text {
        let value = self.refresh(value);
        let Some(plain) = value.known().filter(|plain| !is_harmless(name, plain)) else {
            return value;
        };
        let is_private = |id: &VariableId| {
            let variable = &self.all[id.0];
            let is_of_container =
                matches!(&variable.kind, VariableKind::Input(name) if self.private.contains(name));
            (is_of_container || self.env_files.contains(&variable.origin.file))
                && !is_harmless(
                    &variable.name,
                    variable.value.as_deref().unwrap_or_default(),
                )
        };
        let private = value.variables().find(is_private);
        let is_literal = |piece: &Piece<'_>| matches!(piece, Piece::Literal(_));
        match private.map(|id| self.all[id.0].origin.clone()) {
            // The variable itself stays, because an attribute that OpenTofu stores may need it.
            Some(origin) => self.conceal(&plain.into(), &format!("{name}_SECRET"), &origin),
            None if self.env_files.contains(&origin.file)
                && value.pieces().iter().any(is_literal) =>
            {
                self.conceal(&plain.into(), name, origin)
            }
            None => value,
        }
    }

    /// Like [`Self::conceal`] for a part of a text. The input has no name for it.
    pub(super) fn conceal_part(&mut self, secret: &Text, name: &str, origin: &Location) -> Text {
        self.conceal_as(VariableKind::Part, secret, name, origin)
    }

    fn conceal_as(
        &mut self,
        kind: VariableKind,
        secret: &Text,
        name: &str,
        origin: &Location,
    ) -> Text {
        let is_part = matches!(kind, VariableKind::Part);
        if is_part && secret.as_str().is_empty() && secret.variables().next().is_none()
            || self.has_secret(secret)
        {
            return self.refresh(secret);
        }
        let is_one_variable = matches!(secret.pieces()[..], [Piece::Variable(_)]);
        let Some(value) = secret.known().filter(|_| !is_one_variable) else {
            secret.variables().for_each(|id| self.mark_secret(id));
            return self.refresh(secret);
        };
        let known = self.by_secret.get(value).copied();
        if let Some(id) = known.filter(|_| !is_part) {
            self.all[id.0]
                .merged
                .push((name.to_owned(), origin.clone()));
        }
        let id = known.unwrap_or_else(|| self.add(name, Some(value), origin, kind));
        self.mark_secret(id);
        self.text(id)
    }

    /// Notes that `what` has the value of the secret in `hidden`, which may be chance.
    pub(super) fn note_repetition(&mut self, hidden: &Text, what: &str, location: &Location) {
        for id in hidden.variables() {
            self.all[id.0]
                .repetitions
                .push((what.to_owned(), location.clone()));
        }
    }

    /// Hides the variables that have turned out to be secret since `text` was made.
    pub(super) fn refresh(&self, text: &Text) -> Text {
        let mut fresh = Text::default();
        for piece in text.pieces() {
            match piece {
                Piece::Literal(literal) => fresh.push_str(literal),
                Piece::Variable(id) => fresh.push(&self.text(id)),
            }
        }
        fresh
    }

    pub(super) fn text(&self, id: VariableId) -> Text {
        let variable = &self.all[id.0];
        Text::of_variable(
            id,
            variable.value.as_deref().filter(|_| !variable.is_secret),
        )
    }

    pub(super) fn name(&self, id: VariableId) -> &str {
        &self.all[id.0].name
    }

    pub(super) fn is_secret(&self, id: VariableId) -> bool {
        self.all[id.0].is_secret
    }

    pub(super) fn has_secret(&self, text: &Text) -> bool {
        text.variables().any(|id| self.is_secret(id))
    }

    pub(super) fn secret_values(&self) -> impl Iterator<Item = &str> {
        self.by_secret.keys().map(String::as_str)
    }

    /// Splits `text` at its unset variables. Returns the texts around them, with the values of secrets, and their names in the input.
    pub(super) fn reveal(&self, text: &Text) -> (Vec<String>, Vec<String>) {
        let (mut texts, mut names, mut last) = (Vec::new(), Vec::new(), String::new());
        for piece in text.pieces() {
            let variable = match piece {
                Piece::Variable(id) => &self.all[id.0],
                Piece::Literal(literal) => {
                    last.push_str(literal);
                    continue;
                }
            };
            if let (None, VariableKind::Input(name)) = (&variable.value, &variable.kind) {
                texts.push(std::mem::take(&mut last));
                names.push(name.clone());
            }
            last.extend(variable.value.as_deref());
        }
        texts.push(last);
        (texts, names)
    }

    /// Returns `text` for a message, with `${name}` in the place of each variable.
    pub(super) fn describe(&self, text: &Text) -> String {
        let piece = |piece| match piece {
            Piece::Literal(literal) => literal.to_owned(),
            Piece::Variable(id) => format!("${{{}}}", self.name(id)),
        };
        text.pieces().into_iter().map(piece).collect()
    }

    /// Returns the value of `text`, or its description if a part of it is hidden.
    pub(super) fn describe_unknown(&self, text: &Text) -> String {
        text.known()
            .map_or_else(|| self.describe(text), str::to_owned)
    }

    /// Returns `text` as HCL. If it has a secret, only a write-only attribute accepts the result.
    pub(super) fn expr(&mut self, text: &Text) -> Expr {
        if text.variables().next().is_none() {
            return text.as_str().into();
        }
        let part = |piece| match piece {
            Piece::Literal(literal) => Expr::from(literal),
            Piece::Variable(id) => self.reference(id),
        };
        Expr::Template(text.pieces().into_iter().map(part).collect())
    }

    fn reference(&mut self, id: VariableId) -> Expr {
        self.all[id.0].is_used = true;
        let prefix = if self.is_in_file(&self.all[id.0]) {
            secrets_file::VALUES
        } else {
            "var."
        };
        Expr::Code(format!("{prefix}{}", self.name(id)))
    }

    fn add(
        &mut self,
        name: &str,
        value: Option<&str>,
        origin: &Location,
        kind: VariableKind,
    ) -> VariableId {
        let base = identifier(name);
        let name = self.prefix.clone() + &self.names.claim(&base, '_');
        let is_secret = matches!(kind, VariableKind::SecretMap(_));
        self.all.push(Variable {
            name,
            base,
            is_shared: false,
            value: value.map(str::to_owned),
            origin: origin.clone(),
            kind,
            is_secret,
            is_used: false,
            merged: Vec::new(),
            repetitions: Vec::new(),
        });
        VariableId(self.all.len() - 1)
    }

    fn mark_secret(&mut self, id: VariableId) {
        let variable = &mut self.all[id.0];
        variable.is_secret = true;
        let is_set = |value: &&String| {
            !["", "null", "none"]
                .iter()
                .any(|word| value.eq_ignore_ascii_case(word))
        };
        if let Some(value) = variable.value.as_ref().filter(is_set) {
            self.by_secret.entry(value.clone()).or_insert(id);
        }
    }
}
