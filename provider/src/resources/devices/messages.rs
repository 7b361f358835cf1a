//! The diagnostics of a change.

use domain_devices::ownership::Refusal;
use domain_devices::wait::{Subject, Verdict};
use nats::{Kind, Outcome};
use tfplugin::{Diagnostic, Diagnostics};

/// How many devices a message names.
const NAMED_DEVICES: usize = 10;

pub(super) fn describe(subject: Subject<'_>, outcome: &Outcome) -> Diagnostics {
    let (mut failures, mut waiting) = (Vec::new(), Vec::new());
    for (device, verdict) in &outcome.verdicts {
        match verdict {
            Verdict::Reached => {}
            Verdict::Failed(error) => failures.push(format!("{device}: {error}")),
            Verdict::Waiting(error) => waiting.push(format!(
                "{device}: {}",
                error.as_deref().unwrap_or("it has not finished")
            )),
        }
    }
    let (what, after_failure) = match subject {
        Subject::App(app) => (
            format!("app {app}"),
            "The devices keep trying. Correct the cause, or change the app and apply again.",
        ),
        Subject::Device(device) => (
            format!("device {device}"),
            "The device keeps its agent, and keeps trying its apps. Correct the cause, and apply again. If the correction \
             is in an app of a new device, run `tofu untaint` for the device first.",
        ),
    };
    let all = [
        (
            Diagnostic::error(format!("The change of {what} has failed")),
            failures,
            after_failure,
        ),
        (
            Diagnostic::error(format!("The apply has stopped waiting for {what}")),
            waiting,
            "The change is published, and the devices continue. Run `homelabctl status`, or raise `timeouts`.",
        ),
        (
            Diagnostic::warning(format!(
                "The change of {what} waits for devices that are offline"
            )),
            outcome
                .offline
                .iter()
                .map(|device| format!("Device {device} is offline."))
                .collect(),
            "Each gets the newest version when it connects. Run `sudo homelabctl device install` on a new device.",
        ),
    ];
    let needed = all.into_iter().filter(|(_, lines, _)| !lines.is_empty());
    needed
        .map(|(diagnostic, lines, advice)| {
            diagnostic.detail(format!("{}\n\n{advice}", shorten(lines)))
        })
        .collect()
}

fn shorten(mut lines: Vec<String>) -> String {
    if lines.len() > NAMED_DEVICES {
        let more = lines.drain(NAMED_DEVICES..).count();
        lines.push(format!("and {more} more"));
    }
    lines.join("\n")
}

pub(super) fn refused(kind: Kind, name: &str, refusal: Refusal) -> Diagnostic {
    match refusal {
        Refusal::Unreadable => unreadable(kind, name),
        Refusal::OtherOwner => other_owner(kind, name),
    }
}

pub(super) fn unreadable(kind: Kind, name: &str) -> Diagnostic {
    Diagnostic::error(format!("This provider can't read the record of {} {name}", kind.as_str()))
        .detail("A later version has written it, or it is damaged. The provider leaves it alone. Upgrade the provider.")
}

fn other_owner(kind: Kind, name: &str) -> Diagnostic {
    Diagnostic::error(format!("Another configuration owns {} {name}", kind.as_str())).detail(format!(
        "The provider leaves it alone. Choose another name, or take it over: `tofu import ADDRESS {name}`. If this apply replaces \
         the resource, remove `create_before_destroy`. If you have renamed the resource, add a `moved` block."
    ))
}

pub(super) fn taken_over(kind: Kind, name: &str) -> Diagnostic {
    Diagnostic::warning(format!("Another resource has taken over {} {name}", kind.as_str()))
        .detail("It keeps running. That is normal after a replacement. Otherwise, check that only one resource has this name.")
}

pub(super) fn stale(kind: Kind, name: &str) -> Diagnostic {
    Diagnostic::warning(format!("The NATS server lacks the newest record of {} {name}", kind.as_str()))
        .detail("The server has lost data, or was restored from a backup. An apply writes the record again.")
}

pub(super) fn conflicts(problems: &[String]) -> Diagnostic {
    Diagnostic::error("A device can't run its apps together").detail(format!(
        "{}\n\nChange one of the apps, or where it runs. To swap ports or names, first apply a free one for one of the apps. To \
         rename an app, remove `create_before_destroy`.",
        problems.join("\n")
    ))
}
