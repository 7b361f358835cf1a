//! Turns validation issues and reconcile errors into OpenTofu diagnostics. Each diagnostic says what the provider
//! found, what it expected and what the user should change. Error causes are printed once, here.

mod agent;
mod connection;
mod image;
pub(crate) mod job;
mod kept;
mod member;
mod refusal;
mod service;
pub(crate) mod stack;

use std::error::Error as _;

use domain_fleet::store::rollout_record::kill::Kill;
use domain_protection::lost::WOULD_START_EMPTY;
use domain_spec::app::AppSpec;
use domain_spec::image::Protocol;
use domain_spec::value::issue::{Issue, Step};
use domain_workloads::adoption;
use domain_workloads::preflight::root_disk::START_AGAIN;
use reconcile::error::{Error, ImageError, RolloutError, StoreError};
use tfplugin::{Diagnostic, Diagnostics, Path};

use crate::image_cache;

pub(crate) use agent::{
    agent_destroyed, conflicting_restart_setting, newer_agent, no_active_agent, on_hold,
    open_status_page, prepared_shutdown, unreadable_record,
};
pub(crate) use connection::{identity, notice, remote, two_clusters};
pub(crate) use image::plain_http;
pub(crate) use kept::{unfinished, volumes_kept};
pub(crate) use member::{
    UnresponsiveReason, foreign_member, foreign_member_not_removed, incomplete, member,
    member_not_found, member_request_failed, misnamed_member, no_cluster, per_node_app_failed,
    per_node_apps_unreadable, removal_warning, still_missing, two_members, unresponsive_member,
};
pub(crate) use refusal::{missing_entry, other_owner, refresh_refusal, volumes_left};
pub(crate) use service::{
    describe_finding, moves_to_own_bridge, no_netfilter, outage, silent_endpoints,
    unannounced_address, unhealthy,
};

/// Converts validation issues to errors, each attached to its attribute.
pub(crate) fn issues(issues: &[Issue]) -> Diagnostics {
    let diagnostic = |issue: &Issue| {
        let diagnostic = Diagnostic::error(&issue.summary).detail(&issue.detail);
        if issue.path.is_empty() {
            diagnostic
        } else {
            diagnostic.at(path(&issue.path))
        }
    };
    issues.iter().map(diagnostic).collect()
}

pub(crate) fn warnings(found: &[Issue]) -> Diagnostics {
    let as_warning = |error| Diagnostic {
        severity: tfplugin::Severity::Warning,
        ..error
    };
    issues(found).into_iter().map(as_warning).collect()
}

/// Returns a warning for each workload that was killed because it didn't stop in time.
pub(crate) fn kills<'a>(
    kills: impl IntoIterator<Item = &'a Kill>,
    spec: Option<&AppSpec>,
) -> Diagnostics {
    let warning = |kill: &Kill| Diagnostic::warning(kill.summary()).detail(Kill::advice(spec));
    kills.into_iter().map(warning).collect()
}

fn path(steps: &[Step]) -> Path {
    steps.iter().fold(Path::root(), |path, step| match step {
        Step::Attribute(name) => path.attr(*name),
        Step::Key(key) => path.key(key),
        Step::Index(index) => path.index(i64::try_from(*index).unwrap_or(i64::MAX)),
    })
}

/// Reports a failed operation on an app. `doing` is a verb such as "Creating".
pub(crate) fn app(doing: &str, name: &str, error: &Error) -> Diagnostic {
    let summary = match error {
        Error::Rollout(RolloutError::RolloutFailed { failure, .. })
            if failure.record.error.contains(WOULD_START_EMPTY) =>
        {
            format!("The data of app {name} is missing")
        }
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) if failure.record.is_reload => {
            format!("The reload of app {name} failed")
        }
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) if failure.record.is_edit => {
            format!("The change of app {name} failed")
        }
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) if failure.kept => {
            format!("App {name} was started again and is not healthy")
        }
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) => format!(
            "The rollout of app {name} failed: generation {} is not healthy",
            failure.record.generation
        ),
        Error::Store(StoreError::Refused { refusal, .. }) => refusal::summary(doing, name, refusal),
        Error::Stopped { .. } | Error::Held { .. } => format!("{doing} app {name} was stopped"),
        Error::TimedOut { .. } => format!("{doing} app {name} took too long"),
        _ => format!("{doing} app {name} failed"),
    };
    Diagnostic::error(summary).detail(match hint(doing, name, error) {
        Some(hint) => format!("{}\n\n{hint}", error_detail(error)),
        None => error_detail(error),
    })
}

/// Reports a create that failed halfway. OpenTofu then calls the app "tainted" and plans to replace it. That sounds
/// like data loss, so the message says that the provider keeps the workloads that match the configuration.
pub(crate) fn created_in_part(name: &str, error: &Error) -> Diagnostic {
    let Diagnostic {
        summary, detail, ..
    } = app("Creating", name, error);
    Diagnostic::error(summary).detail(format!(
        "{detail}\n\nOpenTofu marks the app as tainted, and its next plan says that it must be replaced. The provider \
         still keeps the workloads that match the configuration, so the next apply goes on from here. To start from \
         scratch, destroy the app first."
    ))
}

/// Reports a missing app that may still exist, because the provider's endpoints may lead to different clusters.
pub(crate) fn app_not_found(name: &str) -> Diagnostic {
    Diagnostic::error(format!("App {name} was not found, and may be on another cluster")).detail(
        "The first endpoint that answered doesn't have the app, and the state doesn't say which cluster runs the app. \
         Set `server_fingerprints` in the provider block, so that the provider uses only the right cluster. If the app is \
         really gone, remove it from the state: `tofu state rm`.",
    )
}

/// Warns that the lookup of an image with `track = "follow"` failed. If the whole image server failed, the summary
/// omits the image's name, so that OpenTofu merges the warnings of all apps into one.
pub(crate) fn follow_lookup_failed(spec: &AppSpec, error: &Error) -> Diagnostic {
    let server = image_cache::server(spec);
    let written = spec.image.reference.as_str();
    let summary = if image_cache::is_missing(error) {
        format!("Image {written} is not at {server} any more")
    } else {
        format!("The images of {server} could not be looked up")
    };
    Diagnostic::warning(summary).detail(format!(
        "{} Apps with `track = \"follow\"` keep their current images in this plan.",
        error_detail(error)
    ))
}

/// Warns about empty environment variables, which Incus treats as unset.
pub(crate) fn empty_variables(names: &[&str]) -> Diagnostic {
    Diagnostic::warning("Incus doesn't set empty environment variables")
        .detail(format!(
            "Workloads don't get {} in their environment. Remove each empty variable, or give it a value that the program treats as empty.",
            names.join(", ")
        ))
        .at(Path::root().attr("workload").attr("environment"))
}

/// Warns that missing workloads will be created from a newer image, because their original image was deleted.
pub(crate) fn image_replaced(spec: &AppSpec) -> Diagnostic {
    let (name, written) = (&spec.name, spec.image.reference.as_str());
    Diagnostic::warning(format!("The image of app {name} is gone, and {written} now points to a different image")).detail(
        "The app is missing workloads, and the cluster no longer has their image. The plan uses the new image, so it also replaces \
         the running workloads. To keep those workloads, import the old image again before you apply.",
    )
}

/// Reports a failed read of the cluster.
pub(crate) fn cluster(error: &Error) -> Diagnostic {
    Diagnostic::error("Reading the cluster failed").detail(detail_with_hint(error))
}

/// Formats an error that is about no app, with advice if there is any.
pub(crate) fn detail_with_hint(error: &Error) -> String {
    match hint("Reading", "", error) {
        Some(hint) => format!("{}\n\n{hint}", error_detail(error)),
        None => error_detail(error),
    }
}

/// Lists the reasons why instances can't be adopted, one sentence per line.
pub(crate) fn adoption_refusals(refused: &[adoption::Refusal]) -> String {
    let sentence = |refusal: &adoption::Refusal| format!("{}.", capitalised(&refusal.to_string()));
    refused.iter().map(sentence).collect::<Vec<_>>().join("\n")
}

/// Formats the error and its causes for the detail of a diagnostic.
pub(crate) fn error_detail(error: &Error) -> String {
    let text = match error {
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) => format!(
            "{} (image {}) failed: {}",
            if failure.kept {
                failure.candidate.clone()
            } else {
                format!("Candidate {}", failure.candidate)
            },
            failure.record.image,
            failure.record.error
        ),
        other => capitalised(&other.to_string()),
    };
    with_causes(text, error.source())
}

/// Formats an error and its causes as one sentence.
pub(crate) fn describe(error: &dyn std::error::Error) -> String {
    with_causes(capitalised(&error.to_string()), error.source())
}

/// Appends the chain of causes to `text` and ends it with a full stop.
fn with_causes(mut text: String, mut cause: Option<&(dyn std::error::Error + 'static)>) -> String {
    while let Some(error) = cause {
        text.push_str(": ");
        text.push_str(&error.to_string());
        cause = error.source();
    }
    if text.ends_with(['.', '!', '?', '\n']) {
        text
    } else {
        text + "."
    }
}

/// Returns advice on how to fix `error`, if there is any.
fn hint(doing: &str, name: &str, error: &Error) -> Option<String> {
    Some(match error {
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) if domain_spec::app::share::failure::is_cause_of(&failure.record.error) => format!(
            "`homelabctl status {name}` shows what runs now. Apply again when the member can mount the share. A corrected \
             password needs a higher `secrets_wo_version`."
        ),
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) if failure.record.error.contains(WOULD_START_EMPTY) => format!(
            "The provider has created nothing. `homelabctl snapshots {name}` lists what you can restore. To start from the image \
             instead, apply with `-replace`."
        ),
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) if failure.record.is_reload => format!(
            "The provider has put the previous files back into {}. `homelabctl logs {name}` shows what the program said. \
             Correct the file or its `reload`, or undo your change. Then apply again.",
            failure.candidate
        ),
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) if failure.record.is_edit => format!(
            "{} has its previous settings again, and its data has stayed. Correct the change or undo it, and apply again. \
             If the change has damaged the data, `homelabctl snapshots {name}` lists the snapshot from before it.",
            failure.candidate
        ),
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) if failure.has_root_disk => format!(
            "The root disk stays, and the next apply uses it again. `homelabctl logs {name}` shows the console, and \
             `homelabctl snapshots {name}` lists what you can restore. {START_AGAIN}"
        ),
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) if failure.kept => format!(
            "The provider kept the unhealthy workload, because nothing else runs this replica. `incus start {0}` and `incus \
             console {0} --show-log` show what is wrong with it. To recreate it, delete it (`incus delete --force \
             {0}`) and apply again.",
            failure.candidate
        ),
        Error::Rollout(RolloutError::RolloutFailed { failure, .. }) => match (&failure.serving, &failure.down) {
            (None, Some(down)) => format!(
                "The provider deleted the new workload. The previous generation, {down}, doesn't run either, so the new \
                 version may have changed the data. `homelabctl logs {name}` has the output of both."
            ),
            (Some(serving), _) => format!(
                "The provider deleted the new workload. The app is on its previous generation, {serving}, and `homelabctl status` \
                 shows whether that is healthy. Correct the image, the \
                 workload or the health check, or undo your change. Then apply again. The apply looks up the image again. \
                 If you change a secret for that, it needs a higher `secrets_wo_version`."
            ),
            (None, None) => format!(
                "The provider deleted the new workload, and there is no previous generation to go back to. `homelabctl logs {name}` \
                 has up to 64 KiB of its output. Correct the image, the workload or the health check and apply again."
            ),
        },
        Error::Store(StoreError::Refused { refusal, .. }) => refusal::hint(doing, name, refusal),
        Error::Store(StoreError::Overtaken { .. }) => {
            "Two applies changed this app at the same time. The other apply stored its change first. This apply stopped \
             before its next step. If both applies use one state, turn on state locking, then apply again. If they use \
             two states, keep the app in only one of them."
                .to_owned()
        }
        Error::Held { .. } => format!(
            "The provider has put the app on hold, so the agent leaves it as it is. Apply again, or let the agent \
             continue with `homelabctl unhold {name}`."
        ),
        Error::Rollout(RolloutError::AgentFailed { .. }) => format!(
            "`homelabctl status {name}` shows what runs now. Correct the declaration and apply again."
        ),
        Error::Store(StoreError::RecordTaken { .. }) => {
            "This apply has stopped before its next step. Wait until the other process is done, then apply again."
                .to_owned()
        }
        Error::Rollout(RolloutError::Adoption { refused, .. }) => {
            format!("{}\n\nNothing was changed.", adoption_refusals(refused))
        }
        Error::Image(ImageError::ImageGone { written, .. } | ImageError::NoImage { written, .. })
            if domain_spec::image::disk::is_image_name(written) =>
        {
            "An apply imports this disk image. Check `image.url` or `image.file`, and apply again.".to_owned()
        }
        Error::Image(ImageError::NoImage { written, .. }) => {
            let client = incus::ClientPaths::of(|name| std::env::var_os(name));
            format!("{} Nothing was changed.", image::missing_image_hint(written, client.as_ref()))
        }
        Error::Image(ImageError::NoAgent { .. }) => {
            "The image of the agent ships with the provider, in the folder `agent` next to the provider's executable. \
             Install the provider again (`tofu init`, or `make install` for a build of your own). Nothing was changed."
                .to_owned()
        }
        Error::Image(ImageError::ImageGone { written, .. }) => format!(
            "Recreating the app's missing workloads needs this image. Apply again to use the image that {written:?} points to \
             now, or import the old image first (`incus image import`). The running workloads are unchanged."
        ),
        Error::Image(ImageError::ImageServer { cause, .. }) => format!("{} Nothing was changed.", image::lookup_hint(cause)),
        Error::Image(ImageError::NoOci { .. }) => {
            "OCI images need Incus 6.3 or newer, with `skopeo` and `umoci` on every member. Upgrade Incus, or use an image of \
             another protocol. Nothing was changed."
                .to_owned()
        }
        Error::Image(ImageError::Pull { protocol: Protocol::Simplestreams, .. }) => {
            "The members pull images themselves. Check that they reach the server of the image. Incus caches the index \
             of a simplestreams server for an hour: if the image is under an hour old, apply again later. The running \
             workloads are unchanged."
                .to_owned()
        }
        Error::Image(ImageError::Pull { cause, .. }) if image::is_unauthorized(cause) => {
            format!("{} The running workloads are unchanged.", image::UNAUTHORIZED)
        }
        Error::Image(ImageError::Pull { protocol, server, .. }) if image::is_http_registry(*protocol, server) => {
            format!("{} The running workloads are unchanged.", image::PLAIN_HTTP)
        }
        Error::Image(ImageError::Pull { .. }) => {
            "The members pull images themselves. Check that they reach the server of the image, and apply again. The running \
             workloads are unchanged."
                .to_owned()
        }
        Error::Image(ImageError::RateLimit { .. }) => "The running workloads are unchanged. Run `tofu apply` again later.".to_owned(),
        Error::Image(ImageError::SameLayers { fingerprint, .. }) => format!(
            "Incus identifies OCI images by their layers, so it can't store two with the same layers. The provider deletes only \
             images that it pulled. Delete the existing image yourself (`incus image delete {}`; running instances \
             don't need it), or use its fingerprint as the app's image. The running workloads are unchanged.",
            fingerprint.get(..12).unwrap_or(fingerprint)
        ),
        Error::Rollout(RolloutError::Conflict { conflict, .. }) => match &conflict.owner {
            Some(owner) => format!(
                "The instance belongs to app {owner:?}. Rename one of the two apps."
            ),
            None => "The provider didn't create this instance and hasn't changed it. Rename the instance or the app."
                .to_owned(),
        },
        Error::Rollout(RolloutError::NoMember { .. }) => {
            "`incus cluster list` shows the members. Start an offline member or restore an evacuated one, and apply \
             again."
                .to_owned()
        }
        Error::Stopped { .. } => "Apply again to continue from there.".to_owned(),
        Error::TimedOut { .. } => {
            "Apply again to continue from there. To allow more time, raise the limit in `timeouts`."
                .to_owned()
        }
        Error::Rollout(RolloutError::Irreplaceable { .. }) => {
            "The provider doesn't replace these workloads, because two copies must never run at once, or because a \
             stack can't move to another member. The app's other workloads are unchanged. Bring the offline members \
             back and apply again. Or make sure that they are powered off, remove them for good with `incus cluster remove \
             --force NAME`, and apply again."
                .to_owned()
        }
        Error::Store(StoreError::LostSecrets { .. }) => {
            "The secrets were deleted from the fleet project. To store them again, change `secrets_wo_version` or \
             `node_secrets_wo_version` and apply."
                .to_owned()
        }
        Error::Store(StoreError::NoSecretsYet { .. }) => {
            "Add the member to `node_secrets_wo`; you don't need to raise `node_secrets_wo_version`. If the member is \
             already listed, do nothing: this apply stores the member's secrets when it updates the app."
                .to_owned()
        }
        Error::Rollout(RolloutError::Unmade(_)) => "The failed attempt left nothing behind. Apply again.".to_owned(),
        Error::Rollout(RolloutError::OutOfReach { .. }) => {
            "The rest of the app was removed. Bring the offline members back and run `tofu destroy` again, or remove \
             dead members for good with `incus cluster remove --force NAME`."
                .to_owned()
        }
        Error::Version { .. } => {
            "This version of the provider works with Incus 6 and 7. Nothing was changed. If your Incus is older, \
             upgrade Incus. If it is newer, upgrade the provider."
                .to_owned()
        }
        Error::NotShared { .. } => {
            "The provider's `shared_pool` is for replicated volumes. Choose a pool with the driver `linstor`, `truenas`, \
             `lvmcluster` or `ceph`: `incus storage list` shows them. Nothing was changed."
                .to_owned()
        }
        Error::Incus(error) => return connection::hint(error),
        _ => return None,
    })
}

fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    match letters.next() {
        Some(first) => first.to_uppercase().chain(letters).collect(),
        None => String::new(),
    }
}

/// Converts an issue that doesn't stop the plan.
pub(crate) fn warning(issue: Issue) -> Diagnostic {
    Diagnostic::warning(issue.summary).detail(issue.detail)
}
