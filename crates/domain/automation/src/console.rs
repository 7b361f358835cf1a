//! What a browser may ask of the console, and the role that each request needs.

mod action;
#[cfg(test)]
mod tests;

use domain_fleet::store::access::{Access, Role};
use domain_spec::agent::console::ConsoleSettings;
use serde::{Deserialize, Serialize};

pub use action::{Action, Command, Effect};

/// No request has a declaration, so git stays the truth.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Request {
    View(View),
    Json,
    Metrics,
    /// Follows the kept log of an app.
    Log(String),
    /// An action that asks for a name only shows its dry run without `typed`.
    Run {
        action: Action,
        typed: Option<String>,
    },
}

/// A page of the console.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum View {
    Overview,
    App(String),
    Job(String),
    Audit,
    Tools,
}

impl Request {
    pub fn role(&self) -> Role {
        match self {
            Self::View(_) | Self::Json | Self::Metrics => Role::View,
            Self::Log(_) => Role::Operate,
            Self::Run { action, .. } => action.role(),
        }
    }
}

/// Returns why a key may not use `role`.
pub fn refusal(access: &Access, role: Role, settings: &ConsoleSettings) -> Option<String> {
    if !access.has(role) {
        let role = role.as_str();
        Some(format!(
            "This key lacks the role `{role}`. Create another key with `homelabctl console link NAME --role {role}`."
        ))
    } else if role == Role::Exec && !settings.exec {
        Some("The console runs no commands. Set `console.exec = true` on the agent app, and run `tofu apply`.".to_owned())
    } else {
        None
    }
}
