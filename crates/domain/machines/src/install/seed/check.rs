//! Validates an install seed: the files that configure IncusOS at first boot. IncusOS finds most mistakes only after
//! booting, when the machine may have no network. So this module applies the IncusOS rules in advance, and also refuses
//! values that IncusOS accepts but that can't work.

mod applications;
mod certificates;
mod machine;
mod proxy;
mod tailscale;
mod time;
mod update;
pub(super) mod wireguard;

use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step, attribute};

use super::declared::Declared;
use super::release::{OLDEST_SUPPORTED, Release};
use super::{extra, secret};
use crate::install::seed::{DeclaredProxy, DeclaredTime, DeclaredUpdate};

pub(super) fn check(seed: &Declared) -> Vec<Issue> {
    let mut issues = Vec::new();
    machine::check(&seed.machine, &mut issues);
    certificates::check(seed, &mut issues);
    if let Given::Known(declared) = &seed.wireguard {
        wireguard::check(declared, &seed.machine, &mut issues);
    }
    if let Given::Known(names) = &seed.applications {
        applications::check(names, &seed.machine, &mut issues);
    }
    issues.extend(check_settings(
        seed.time.known(),
        seed.proxy.known(),
        seed.update.known(),
    ));
    let release = check_release(&seed.incusos_release, &mut issues);
    if let Given::Known(declared) = &seed.tailscale {
        tailscale::check(declared, release, &mut issues);
    }
    extra::check(seed, release, &mut issues);
    // Messages from other modules may quote a pasted key, so redact any detail that looks like one.
    let hush = |issue: Issue| {
        if secret::looks_secret(&issue.detail) {
            secret::redacted(issue)
        } else {
            issue
        }
    };
    issues.into_iter().map(hush).collect()
}

/// Validates the settings that a member can also change after the installation.
pub(crate) fn check_settings(
    time: Option<&DeclaredTime>,
    proxy: Option<&DeclaredProxy>,
    update: Option<&DeclaredUpdate>,
) -> Vec<Issue> {
    let mut issues = Vec::new();
    if let Some(declared) = update {
        update::check(declared, &mut issues);
    }
    if let Some(declared) = time {
        time::check(declared, &mut issues);
    }
    if let Some(declared) = proxy {
        proxy::check(declared, &mut issues);
    }
    issues
}

/// Validates `incusos_release`, which determines the fields that the seed may use.
fn check_release(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<Release> {
    if let Given::Known(text) = given
        && let Err(reason) = Release::parse(text)
    {
        issues.push(Issue::new(
            attribute("incusos_release"),
            "The release of IncusOS is not valid",
            format!(
                "The release is {}, which {reason}. Expected {OLDEST_SUPPORTED:?} or later, written as in the name of \
                 the IncusOS image, such as \"202609271243\". Without incusos_release, the seed works with every supported release.",
                secret::quoted(text)
            ),
        ));
    }
    Release::of(given)
}

/// Builds a path from nested attribute names.
fn attribute_path(names: &[&'static str]) -> Vec<Step> {
    names.iter().map(|name| Step::Attribute(name)).collect()
}

/// Builds the issue for a missing required attribute. `how` completes the sentence "Expected …".
fn missing(names: &[&'static str], what: &str, how: &str) -> Issue {
    let name = names.join(".");
    Issue::new(
        attribute_path(names),
        format!("A seed has no {what}"),
        format!("{name} is not set. Expected {how}"),
    )
}
