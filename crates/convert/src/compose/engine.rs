//! Finds what a service expects of Docker without a key for it: its API over TCP, its host's name, and no IPv6.

use super::app::App;
use super::context::Context;
use super::extra_hosts::DOCKER_HOST;
use super::facts::host_names::Rank;
use super::text::Text;
use crate::report::{Location, Severity};
use crate::yaml::Node;

const PORT: &str = "2375";
const TLS_PORT: &str = "2376";

const WARNING: &str = "The app seems to use a Docker engine over the network. It won't see the apps of Incus there. Remove the setting, unless that engine stays.";

/// Looks at the value of the variable `key`, or at an argument.
pub(super) fn read(
    app: &mut App<'_>,
    key: &str,
    value: &Text,
    location: &Location,
    context: &mut Context<'_>,
) {
    let text = context.variables.reveal(value).0.concat();
    app.names_docker_host |= text.contains(DOCKER_HOST);
    let is_engine = key.ends_with("DOCKER_HOST");
    for word in text.split(|letter: char| letter.is_whitespace() || ",;=\"'".contains(letter)) {
        let (scheme, rest) = word.split_once("://").unwrap_or(("", word));
        let authority = rest.split('/').next().unwrap_or_default();
        let (host, port) = authority.rsplit_once(':').unwrap_or((authority, ""));
        // An engine listens at such an address.
        if matches!(host, "" | "0.0.0.0") {
            continue;
        }
        if port == PORT || scheme == "tcp" && (is_engine || port == TLS_PORT) {
            app.engines.push((host.to_lowercase(), location.clone()));
        } else if is_engine || word == PORT && key.ends_with("PORT") {
            context
                .report
                .add_urgent(Severity::Warning, location, WARNING);
        }
    }
}

/// Looks at a config file. Only a warning follows, because the program may not use that part.
pub(super) fn read_file(
    app: &mut App<'_>,
    text: &str,
    location: &Location,
    context: &mut Context<'_>,
) {
    for line in text
        .lines()
        .filter(|line| !line.trim_start().starts_with(['#', ';']))
    {
        app.names_docker_host |= line.contains(DOCKER_HOST);
        if line
            .split(|letter: char| !letter.is_alphanumeric() && letter != '.')
            .any(|word| word == PORT)
        {
            context
                .report
                .add_urgent(Severity::Warning, location, WARNING);
        }
    }
}

/// Call this once the apps have their names. `networks` is the top-level key.
pub(super) fn convert(apps: &mut [App<'_>], networks: Option<&Node>, context: &mut Context<'_>) {
    let networks = networks
        .and_then(|node| node.entries().ok())
        .unwrap_or_default();
    let has_ipv6 = networks
        .iter()
        .any(|(_, network)| context.is_on(network.get("enable_ipv6")) == Ok(true));
    for app in apps {
        for (host, location) in &app.engines {
            if is_converted(host, context) {
                continue;
            }
            if host.contains(['.', ':']) || host == "localhost" {
                context
                    .report
                    .add_urgent(Severity::Warning, location, WARNING);
            } else {
                let error = app.refuse_docker(
                    location,
                    "uses Docker's API through a service that isn't converted",
                );
                context.report.ok::<()>(Err(error));
            }
        }
        if !has_ipv6 {
            hide_ipv6(app, context);
        }
    }
}

/// Whether a converted service has this name, as one with Docker in Docker does.
fn is_converted(host: &str, context: &Context<'_>) -> bool {
    let (own, end) = (&context.output.exports.needs, format!("/{host}"));
    let mut others = Rank::ALL
        .into_iter()
        .flat_map(|rank| context.neighbours.all.with_prefix(rank.fact(), ""));
    own.apps.contains(host)
        || own.aliases.contains(host)
        || others.any(|(key, _)| key.ends_with(&end))
}

/// gluetun takes any IPv6 route for working IPv6, and then picks servers that it may not reach. Docker gives it none.
fn hide_ipv6(app: &mut App<'_>, context: &mut Context<'_>) {
    if !app.raw_image().contains("/gluetun") || app.node.get("network_mode").is_some() {
        return;
    }
    let sysctls = app.node.get("sysctls").map(|node| context.pairs(node));
    if !sysctls
        .iter()
        .flatten()
        .any(|pair| pair.key.contains("ipv6"))
    {
        app.config("linux.sysctl.net.ipv6.conf.all.disable_ipv6", "1")
            .comment("As under Docker, gluetun sees no IPv6, and so picks no server with an IPv6 address.");
    }
}
