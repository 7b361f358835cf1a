//! Validates `image.track` and `image.min_age`, which control whether and when an app gets newer images of its tag or
//! alias.

use super::image::at;
use super::{Declared, DeclaredImage};
use crate::app::AppType;
use crate::image::{Image, OciName, Track, Version};
use crate::protection;
use crate::value::duration;
use crate::value::given::Given;
use crate::value::issue::Issue;

/// Returns `image` with the values of `track` and `min_age` filled in.
pub(super) fn read(
    declared: &Declared,
    r#type: Option<AppType>,
    image: Option<Image>,
    issues: &mut Vec<Issue>,
) -> Option<Image> {
    let Some(given) = declared.image.known() else {
        return image;
    };
    let track = read_track(&given.track, issues);
    let min_age = given.min_age.optional(|text| {
        duration::parse_at(at("min_age"), text)
            .map_err(|issue| issues.push(issue))
            .ok()
    });
    if track? != Track::Pinned {
        issues.extend(check_can_move(given, image.as_ref()));
    }
    if track? == Track::Auto {
        issues.extend(check_auto(declared, r#type));
    } else if given.min_age.known().is_some() {
        issues.push(Issue::new(
            at("min_age"),
            "`image.min_age` needs `track = \"auto\"`",
            "Set `track = \"auto\"`, or remove `min_age`.",
        ));
    }
    Some(Image {
        track: track?,
        min_age_seconds: min_age?.map(|age| age.as_secs()),
        ..image?
    })
}

fn read_track(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<Track> {
    let track = given.optional(|word| match word.as_str() {
        "pinned" => Some(Track::Pinned),
        "follow" => Some(Track::Follow),
        "auto" => Some(Track::Auto),
        other => {
            issues.push(Issue::new(at("track"), "Unknown value of `image.track`", format!(
                "`track` is {other:?}. Expected \"pinned\" to keep the image until you declare another one, \"follow\" \
                 to check the alias for a newer image in every plan, or \"auto\" to let the agent roll it out."
            )));
            None
        }
    });
    Some(track?.unwrap_or_default())
}

/// Refuses to track an image that is named by a fingerprint, a digest or a checksum, because such an image never
/// changes.
fn check_can_move(given: &DeclaredImage, image: Option<&Image>) -> Option<Issue> {
    let has_digest = |name: &str| {
        OciName::parse(name).is_some_and(|name| matches!(name.version, Version::Digest(_)))
    };
    let seen = if given.checksum.known().is_some() {
        Some("the image is named by its `checksum`")
    } else if given.reference.is_set() {
        has_digest(image?.reference.as_str()).then_some("the reference holds a digest")
    } else if given
        .protocol
        .known()
        .is_some_and(|protocol| protocol == "oci")
    {
        has_digest(given.alias.known()?).then_some("the alias holds a digest")
    } else {
        given
            .fingerprint
            .is_set()
            .then_some("the image is named by its `fingerprint`")
    };
    Some(Issue::new(
        at("track"),
        "The provider can't follow a fingerprint or a digest",
        format!(
            "`track` is {:?} and {}, which never changes. Use an alias or a tag, or remove `track`.",
            given.track.known()?,
            seen?
        ),
    ))
}

/// Refuses `track = "auto"` for the agent, and for an app with volumes that takes no snapshot before an upgrade. An app
/// in a stack is checked during the apply instead, because the stack's settings must be read from the fleet project.
fn check_auto(declared: &Declared, r#type: Option<AppType>) -> Option<Issue> {
    if r#type == Some(AppType::Agent) {
        let detail = "The agent's version must match the provider's. Remove `track`, and upgrade the provider instead.";
        return Some(Issue::new(
            at("track"),
            "The agent doesn't update itself",
            detail,
        ));
    }
    let has_volumes = declared
        .volumes
        .known()
        .is_some_and(|volumes| !volumes.is_empty());
    let lacks_snapshot = matches!(
        declared.protection.snapshot_before_upgrade,
        Given::Absent | Given::Known(false)
    );
    (has_volumes && lacks_snapshot && !declared.stack.is_set())
        .then(|| protection::needs_snapshot(None))
}
