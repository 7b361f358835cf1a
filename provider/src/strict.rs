//! Strict mode: the rules by which an apply refuses to lose data or to ignore a setting.
//!
//! The plan only announces a refusal, as a warning. `tofu destroy` begins with a normal plan, which a provider can't tell
//! from any other, so an error there would block the destroy of every app.

pub(crate) mod consent;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use domain_automation::sync::{WAITS, needs_person};
use tfplugin::{Applied, Attribute, Diagnostic, Diagnostics, Severity, Value};

use crate::spelling::Spelling;
use crate::spelling::lifecycle::Lifecycles;

/// All that an apply refuses before a change. `domain_workloads::guest` has the checks that strict mode adds to a trial.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Rule {
    UndeclaredVolume,
    LostVolume,
    DataLeftBehind,
    UndeclaredRootDisk,
    NoSnapshot,
    NoImage,
    Lockout,
    UnknownSetting,
    UnappliedSecret,
}

impl Rule {
    /// Turns a warning into the error of this rule. `remedy` has the line that cures it or consents.
    pub(crate) fn refuse(self, warning: Diagnostic, remedy: &str) -> Diagnostic {
        let subject = match self {
            Rule::UndeclaredVolume => "a VOLUME that the app doesn't keep",
            Rule::LostVolume => "to create a lost volume empty",
            Rule::DataLeftBehind => "to start the app without its present data",
            Rule::UndeclaredRootDisk => "a machine without `root_disk`",
            Rule::NoSnapshot => "an upgrade without a snapshot",
            Rule::NoImage => "to destroy an app whose successor has no image",
            Rule::Lockout => "to remove a member that runs IncusOS",
            Rule::UnknownSetting => "an unknown setting",
            Rule::UnappliedSecret => "a changed secret without a new version",
        };
        Diagnostic {
            severity: Severity::Error,
            detail: format!(
                "{}\n\nThe apply refuses {subject}. {remedy}",
                warning.detail
            ),
            ..warning
        }
    }
}

pub(crate) fn attribute() -> Attribute {
    Attribute::bool("strict").optional().describe(
        "Whether an apply [refuses](https://github.com/homelab-ops/terraform-provider-homelab/blob/main/docs/guides/reference-rollouts.md#strict-mode) changes that lose data, lock you out or ignore a \
         changed secret; `true` if unset. With `false`, the provider only warns.",
    )
}

/// Holds `strict` of the provider block, and the typos of the configuration.
#[derive(Default)]
pub(crate) struct Strict {
    is_off: AtomicBool,
    spelling: OnceLock<Arc<Spelling>>,
}

impl Strict {
    pub(crate) fn configure(&self, strict: &Value, spelling: &Arc<Spelling>) {
        self.is_off
            .store(strict.as_bool() == Some(false), Ordering::Relaxed);
        self.spelling.get_or_init(|| Arc::clone(spelling));
    }

    pub(crate) fn is_on(&self) -> bool {
        !self.is_off.load(Ordering::Relaxed)
    }

    pub(crate) fn lifecycles(&self) -> Option<&Lifecycles> {
        Some(&self.spelling.get()?.lifecycles)
    }

    /// Whether the plan of a forced replacement may fail. `tofu destroy` has no `-replace`, but it heeds
    /// `replace_triggered_by`, and no error must stop it.
    pub(crate) fn may_fail_replacement(&self) -> bool {
        let lifecycles = self.lifecycles();
        self.is_on() && lifecycles.is_some_and(|all| !all.has_replace_triggers())
    }

    /// Turns the warnings about changed secrets into refusals, if strict mode is on.
    pub(crate) fn of_secrets(&self, warnings: Diagnostics) -> Diagnostics {
        if !self.is_on() {
            return warnings;
        }
        let refuse = |warning| {
            Rule::UnappliedSecret.refuse(warning, "It changes nothing else in this resource.")
        };
        warnings.into_iter().map(refuse).collect()
    }

    /// Returns a refusal for each unknown setting of this resource, also without strict mode.
    pub(crate) fn check_settings(&self, type_name: &str, config: &Value) -> Diagnostics {
        let all = self.spelling.get();
        let typos = all.map(|all| all.diagnostics(type_name, config));
        let refuse = |typo| Rule::UnknownSetting.refuse(typo, "Correct that line.");
        typos.into_iter().flatten().map(refuse).collect()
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
    all.extend(refusals.into_iter().map(|mut refusal| {
        if !needs_person(&refusal.detail) {
            refusal.detail = format!("{}\n\n{WAITS}", refusal.detail);
        }
        refusal.severity = Severity::Warning;
        refusal
    }));
    all
}

/// Like [`announce`], for diagnostics that are either all refusals or all warnings.
pub(crate) fn announce_errors(found: Diagnostics) -> Diagnostics {
    if found.has_errors() {
        announce(Diagnostics::new(), found)
    } else {
        found
    }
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
