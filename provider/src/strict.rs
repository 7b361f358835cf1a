//! `strict = true`: the rules by which an apply refuses to lose data or to ignore a setting.
//!
//! The plan only announces a refusal, as a warning. `tofu destroy` begins with a normal plan, which a provider can't tell
//! from any other, so an error there would block the destroy of every app.

pub(crate) mod consent;
mod replacement;
pub(crate) mod settings;

use std::sync::{Arc, Mutex, PoisonError};

use tfplugin::{Applied, Attribute, Diagnostic, Diagnostics, Severity, Value};

use crate::spelling::Spelling;

/// All that `strict = true` refuses before a change. `domain_workloads::guest` has the checks that it adds to a trial.
/// A further rule needs a setting of its own, or it would break working projects.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Rule {
    UndeclaredVolume,
    LostVolume,
    RenamedVolume,
    UndeclaredRootDisk,
    Lockout,
    UnknownSetting,
}

impl Rule {
    /// Turns a warning into the error of this rule. `remedy` has the line that cures it or consents.
    pub(crate) fn refuse(self, warning: Diagnostic, remedy: &str) -> Diagnostic {
        let subject = match self {
            Rule::UndeclaredVolume => "a VOLUME that the app doesn't keep",
            Rule::LostVolume => "to create a lost volume empty",
            Rule::RenamedVolume => "to exchange a volume for another one",
            Rule::UndeclaredRootDisk => "a machine without `root_disk`",
            Rule::Lockout => "to remove a member that runs IncusOS",
            Rule::UnknownSetting => "an unknown setting",
        };
        Diagnostic {
            severity: Severity::Error,
            detail: format!(
                "{}\n\nWith `strict = true`, the apply refuses {subject}. {remedy}",
                warning.detail
            ),
            ..warning
        }
    }
}

pub(crate) fn attribute() -> Attribute {
    Attribute::bool("strict").optional().describe(
        "Whether an apply [refuses](reference/rollouts.md#strict-mode) an undeclared VOLUME, a lost or renamed volume, \
         a machine without `root_disk`, a virtual machine that doesn't show that it works, the removal of a member that \
         runs IncusOS, and a misspelled setting. If unset, the provider only warns. Later releases add nothing to this list.",
    )
}

/// Holds the typos of the configuration while the provider block has `strict = true`.
#[derive(Default)]
pub(crate) struct Strict(Mutex<Option<Arc<Spelling>>>);

impl Strict {
    pub(crate) fn configure(&self, spelling: Option<Arc<Spelling>>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = spelling;
    }

    pub(crate) fn is_on(&self) -> bool {
        self.spelling().is_some()
    }

    /// Returns a refusal for each unknown setting of this resource.
    fn check_settings(&self, type_name: &str, config: &Value) -> Diagnostics {
        let typos = self
            .spelling()
            .map(|all| all.diagnostics(type_name, config));
        let refuse = |typo| Rule::UnknownSetting.refuse(typo, "Correct that line.");
        typos.into_iter().flatten().map(refuse).collect()
    }

    fn spelling(&self) -> Option<Arc<Spelling>> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

/// Adds `refusals` to the diagnostics of a plan, as warnings. Each replaces the warning that it was made from.
pub(crate) fn announce(found: Diagnostics, refusals: Diagnostics) -> Diagnostics {
    let stays = |one: &Diagnostic| {
        one.is_error()
            || refusals
                .iter()
                .all(|refusal| refusal.summary != one.summary)
    };
    let mut all: Diagnostics = found.into_iter().filter(stays).collect();
    all.extend(refusals.into_iter().map(|refusal| Diagnostic {
        severity: Severity::Warning,
        ..refusal
    }));
    all
}

/// Returns the result of a change that has not begun.
pub(crate) fn refused(state: Value, private: Vec<u8>, diagnostics: Diagnostics) -> Applied {
    Applied {
        state,
        private,
        diagnostics,
    }
}

#[cfg(test)]
mod tests;
