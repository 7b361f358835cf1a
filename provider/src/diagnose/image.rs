//! Advice for errors from image servers and registries.

use domain_spec::image::{Image, ImageServer, Protocol};
use incus::remote::well_known;
use incus::{ClientPaths, image_server};
use tfplugin::{Diagnostic, Value};

/// Advice for a registry that only speaks plain HTTP.
pub(super) const PLAIN_HTTP: &str = "Incus pulls OCI images with `skopeo`, which uses HTTPS. To allow plain HTTP, every member needs the \
     registry in `/etc/containers/registries.conf`, with `insecure = true`. IncusOS has no setting for this: use a registry with \
     HTTPS there.";

/// Advice for a registry that rejected a member's login.
pub(super) const UNAUTHORIZED: &str = "The registry denied the member's pull. Check the registry's login in `registries` \
     of the provider block. Some versions of Incus, such as 7.0.1, send a login correctly only if it consists of \
     letters, digits and `-._~$&+,;=`.";

/// Whether the error contains one of `skopeo`'s messages for a missing or wrong login.
pub(super) fn is_unauthorized(cause: &incus::Error) -> bool {
    let text = cause.to_string().to_lowercase();
    let signs = [
        "unauthorized",
        "authentication required",
        "invalid username/password",
    ];
    signs.iter().any(|sign| text.contains(sign))
}

/// Warns if the image is in a registry without HTTPS. The provider's lookup would succeed, but the members' pull would
/// fail.
pub(crate) fn plain_http(image: &Value) -> Option<Diagnostic> {
    let server = match image.attr("reference").as_str() {
        Some(reference) => reference.parse::<Image>().ok()?.server?,
        None => {
            let protocol = Protocol::parse(image.attr("protocol").as_str()?)?;
            ImageServer::parse(protocol, image.attr("server").as_str()?).ok()?
        }
    };
    is_http_registry(server.protocol, &server.url).then(|| {
        let summary = format!("Incus can't pull from {} by default", server.url);
        Diagnostic::warning(summary).detail(PLAIN_HTTP).at("image")
    })
}

pub(super) fn is_http_registry(protocol: Protocol, url: &str) -> bool {
    protocol == Protocol::Oci && url.starts_with("http://")
}

/// Returns advice for a failed lookup at an image server.
pub(super) fn lookup_hint(cause: &image_server::Error) -> &'static str {
    match cause {
        image_server::Error::Proxy { .. } => {
            "Check the proxy and the environment variable that names it. Special characters in the proxy's password must be \
             percent-encoded. To reach the image server without the proxy, add the server's host to `NO_PROXY`."
        }
        image_server::Error::Login { .. } => {
            "Check the spelling in `image`. If the image is private, add a login for its registry to `registries` in the \
             provider block."
        }
        image_server::Error::WrongLogin => {
            "Correct the login for this registry in `registries` of the provider block. If the login uses a token, the token may have expired."
        }
        image_server::Error::Denied { .. } => {
            "Check the spelling in `image`, and the login in `registries` of the provider block. The login needs read \
             access to this repository."
        }
        _ if cause.is_not_found() => {
            "Check the server and the spelling in `image`. The image must exist for the kind and the architecture of the \
             workloads."
        }
        _ => {
            "The provider looks up images from this machine. Check the server in `image`, and that this machine can reach that server. \
             If this machine needs a proxy, set `HTTPS_PROXY`."
        }
    }
}

/// Returns advice for an image that the cluster doesn't have. Users often write the name as for `incus launch` or
/// `docker run`, so the advice shows the equivalent `image` attribute.
pub(super) fn missing_image_hint(written: &str, client: Option<&ClientPaths>) -> String {
    let copy = format!(
        "`incus image list` shows the cluster's images. To copy an image into the cluster, run `incus image copy \
         REMOTE:IMAGE local: --alias {written}`."
    );
    match suggest_from_remote(written, client).or_else(|| suggest_from_registry(written)) {
        Some(image) => format!("To pull the image from its server, write:\n\n  {image}\n\n{copy}"),
        None => format!(
            "{copy} To pull the image from a server instead, set `image.server` and `image.protocol`."
        ),
    }
}

/// Suggests an `image` attribute for a name like `images:alpine/3.22`.
fn suggest_from_remote(written: &str, client: Option<&ClientPaths>) -> Option<String> {
    let (remote, alias) = written.split_once(':')?;
    let server = match client.and_then(|client| client.image(written).ok()?) {
        Some(image) => image.server?,
        None => well_known(remote)?,
    };
    declaration(&server.url, &server.protocol, alias)
}

/// Suggests an `image` attribute for a name like `ghcr.io/org/web:1` or `nginx:latest`.
fn suggest_from_registry(written: &str) -> Option<String> {
    let has_registry = written
        .split_once('/')
        .is_some_and(|(host, _)| host.contains('.'));
    let is_reference = (has_registry || written.contains(':')) && written.parse::<Image>().is_ok();
    is_reference.then(|| format!("image = {{ reference = {written:?} }}"))
}

/// Formats an `image` attribute. Returns `None` for a URL that the provider would reject, such as one with a password.
fn declaration(url: &str, protocol: &str, alias: &str) -> Option<String> {
    ImageServer::parse(Protocol::parse(protocol)?, url).ok()?;
    Some(format!(
        "image = {{ server = {url:?}, protocol = {protocol:?}, alias = {alias:?} }}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_image_attribute_for_incus_and_docker_names() {
        for (written, expected) in [
            (
                "images:alpine/3.22",
                r#".org", protocol = "simplestreams", alias = "alpine/3.22""#,
            ),
            ("ghcr.io/org/web:1", r#"reference = "ghcr.io/org/web:1""#),
            ("nginx:latest", r#"reference = "nginx:latest""#),
            ("web/v1.2", "--alias web/v1.2`. To pull the image"),
        ] {
            let advice = missing_image_hint(written, None);
            assert!(advice.contains(expected), "{advice}");
        }
    }

    #[test]
    fn a_registry_without_https_is_a_warning() {
        for (protocol, server, warned) in [
            ("oci", "HTTP://10.0.0.5:5000", true),
            ("oci", "https://ghcr.io", false),
            ("simplestreams", "http://10.0.0.5", false),
        ] {
            let image = Value::object([("protocol", protocol.into()), ("server", server.into())]);
            assert_eq!(plain_http(&image).is_some(), warned, "{server}");
        }
    }
}
