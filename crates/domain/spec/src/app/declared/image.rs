//! Validates `image`. The digest is resolved later.

use super::{DeclaredImage, disk_image};
use crate::app::{AppType, Kind, Template, agent};
use crate::image::{Image, ImageReference, ImageServer, OciName, Protocol};
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};

/// Reads `image`. An agent app defaults to the image that ships with the provider.
pub(super) fn read(
    given: &Given<DeclaredImage>,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<Image> {
    let image = match given {
        Given::Known(image) => image,
        Given::Unknown => return None,
        Given::Absent if r#type == Some(AppType::Agent) => return Some(agent::image()),
        Given::Absent => {
            // Report the missing `image` only once `type` is known, because an agent app needs no image.
            issues.extend(r#type.map(|_| missing()));
            return None;
        }
    };
    if image.is_disk()? {
        return Some(disk_image::read(image, issues)?.checksum.image());
    }
    if image.reference.is_set() {
        return read_docker_reference(image, issues);
    }
    let protocol = read_protocol(&image.protocol, issues);
    let server = read_server(image, protocol, issues);

    let reference = read_reference(image, issues);
    if protocol == Some(Protocol::Oci) {
        check_oci(image, issues);
    }
    Some(Image {
        server: server?,
        ..Image::local(reference?)
    })
}

/// Reads an image that is named by `reference`.
fn read_docker_reference(image: &DeclaredImage, issues: &mut Vec<Issue>) -> Option<Image> {
    let text = image.reference.known()?;
    let others = [
        ("server", &image.server),
        ("protocol", &image.protocol),
        ("alias", &image.alias),
        ("fingerprint", &image.fingerprint),
    ];
    for (name, _) in others.iter().filter(|(_, value)| value.known().is_some()) {
        issues.push(Issue::new(
            at(name),
            format!("An image has both `reference` and `{name}`"),
            format!("`reference` already names both the registry and the image. Remove `{name}`."),
        ));
    }
    let refuse = |error| {
        Issue::new(
            at("reference"),
            "The image reference is not valid",
            format!("{error}."),
        )
    };
    let parsed: Image = text
        .parse()
        .map_err(|error| issues.push(refuse(error)))
        .ok()?;
    let is_known = others.iter().all(|(_, value)| !value.is_unknown());
    is_known.then_some(parsed)
}

fn missing() -> Issue {
    Issue::new(
        attribute("image"),
        "An app has no image",
        "Add `image`, for example `image = { reference = \"postgres:17\" }`. Only apps of type \"agent\" need none.",
    )
}

/// Refuses an OCI image for a virtual machine.
pub(super) fn check_kind(
    image: Option<&Image>,
    workload: Option<&Template>,
    issues: &mut Vec<Issue>,
) {
    let is_oci = image.is_some_and(Image::is_oci);
    if is_oci && workload.is_some_and(|workload| workload.kind == Kind::Vm) {
        issues.push(Issue::new(
            vec![Step::Attribute("workload"), Step::Attribute("kind")],
            "An OCI image can't run as a virtual machine",
            "`kind` is \"vm\", but OCI images run only as containers. Expected `kind = \"container\"`, or a virtual \
             machine image from an Incus or simplestreams server.",
        ));
    }
}

pub(super) fn at(name: &'static str) -> Vec<Step> {
    vec![Step::Attribute("image"), Step::Attribute(name)]
}

fn read_protocol(given: &Given<String>, issues: &mut Vec<Issue>) -> Option<Protocol> {
    let word = given.known()?;
    let protocol = Protocol::parse(word);
    if protocol.is_none() {
        issues.push(Issue::new(
            at("protocol"),
            "Unknown image protocol",
            format!(
                "The protocol is {word:?}. Expected \"incus\" for a public Incus server, \"simplestreams\" for a server \
                 such as https://images.linuxcontainers.org, or \"oci\" for a registry of OCI images."
            ),
        ));
    }
    protocol
}

/// Reads `image.server`. Returns `None` if it is unknown or invalid, and `Some(None)` if it is not set.
fn read_server(
    image: &DeclaredImage,
    protocol: Option<Protocol>,
    issues: &mut Vec<Issue>,
) -> Option<Option<ImageServer>> {
    let url = match &image.server {
        Given::Unknown => return None,
        Given::Absent => {
            refuse_protocol_alone(protocol, issues);
            return (!image.protocol.is_unknown()).then_some(None);
        }
        Given::Known(url) => url,
    };
    // Validate the URL even if `protocol` is unknown, by assuming the protocol `incus`.
    let parsed = ImageServer::parse(protocol.unwrap_or(Protocol::Incus), url);
    if let Err(reason) = &parsed {
        issues.push(Issue::new(
            at("server"),
            "The address of an image server is not valid",
            format!(
                "`image.server` {reason}. Write the address of a public server, for example https://docker.io or \
                 https://images.linuxcontainers.org."
            ),
        ));
    }
    if !image.protocol.is_set() {
        issues.push(Issue::new(
            at("protocol"),
            "An image server needs a protocol",
            "`server` is set and `protocol` is not. Expected \"incus\", \"simplestreams\" or \"oci\".",
        ));
    }
    protocol?;
    parsed.ok().map(Some)
}

fn refuse_protocol_alone(protocol: Option<Protocol>, issues: &mut Vec<Issue>) {
    if let Some(protocol @ (Protocol::Simplestreams | Protocol::Oci)) = protocol {
        issues.push(Issue::new(
            at("server"),
            "The image protocol needs a server",
            format!(
                "`protocol` is {:?} but `server` is not set. Set `server` to the image server's URL, or remove \
                 `protocol` to use an image that is stored in the cluster.",
                protocol.as_str()
            ),
        ));
    }
}

fn read_reference(image: &DeclaredImage, issues: &mut Vec<Issue>) -> Option<ImageReference> {
    match (&image.alias, &image.fingerprint) {
        (Given::Unknown, _) | (_, Given::Unknown) => None,
        (Given::Known(alias), Given::Absent) if !alias.is_empty() => {
            Some(ImageReference::Alias(alias.clone()))
        }
        (Given::Absent, Given::Known(fingerprint)) => read_fingerprint(fingerprint, issues),
        (alias, fingerprint) => {
            let seen = match (alias.is_set(), fingerprint.is_set()) {
                (true, true) => "Both `alias` and `fingerprint` are set",
                (true, false) => "`alias` is empty",
                _ => "Neither `alias` nor `fingerprint` is set",
            };
            issues.push(Issue::new(
                attribute("image"),
                "Set exactly one of `alias` and `fingerprint`",
                format!(
                    "{seen}. For an OCI image, set `reference` instead. A job needs such an image. For another image, \
                     set `alias` to its name or `fingerprint` to its hash. For a disk image, set `url` or `file`."
                ),
            ));
            None
        }
    }
}

fn read_fingerprint(text: &str, issues: &mut Vec<Issue>) -> Option<ImageReference> {
    let hexadecimal = |c: char| c.is_ascii_digit() || ('a'..='f').contains(&c);
    if (12..=64).contains(&text.len()) && text.chars().all(hexadecimal) {
        return Some(ImageReference::Fingerprint(text.to_owned()));
    }
    issues.push(Issue::new(
        at("fingerprint"),
        "An image fingerprint is not valid",
        format!(
            "The fingerprint is {text:?}. Expected 12 to 64 of the lower-case hexadecimal digits that `incus image \
             list` shows."
        ),
    ));
    None
}

/// Checks the name of an OCI image. Registries know tags and digests, but no Incus fingerprints.
fn check_oci(image: &DeclaredImage, issues: &mut Vec<Issue>) {
    if image.fingerprint.is_set() {
        issues.push(Issue::new(
            at("fingerprint"),
            "An OCI image has no fingerprint",
            "`fingerprint` is set and the protocol is \"oci\". To name an image by content, set `alias` to its repository and \
             digest: `alias = \"web@sha256:…\"`.",
        ));
    }
    if let Given::Known(alias) = &image.alias
        && !alias.is_empty()
        && OciName::parse(alias).is_none()
    {
        issues.push(Issue::new(
            at("alias"),
            "The name of an OCI image is not valid",
            format!(
                "The alias is {alias:?}. Expected a repository in lower case with a tag or a digest, without the server: \
                 \"web\", \"org/web:1.2\" or \"org/web@sha256:…\" with 64 hexadecimal digits."
            ),
        ));
    }
}
