//! Reads the routes of Traefik 2 and 3 from labels.

use std::collections::HashMap;

use super::{Protection, Route};
use crate::compose::context::dotenv::Pair;
use crate::compose::context::{Context, entries};
use crate::compose::text::Text;
use crate::yaml::Node;

/// The middlewares whose job Caddy does by default, by a word in their name.
const HARMLESS: [&str; 3] = ["redirect", "compress", "gzip"];

/// The usual names of the entry points on the ports 80 and 443. Others often listen on a private address.
const PUBLIC_ENTRY_POINTS: [&str; 6] =
    ["web", "websecure", "web-secure", "http", "https", "secure"];

/// The middlewares that harden a site for the internet and admit every visitor, by a word in their name.
const HARDENING: [&str; 5] = ["headers", "hsts", "ratelimit", "rate-limit", "crowdsec"];

/// The fact that an entry point has middlewares, which apply to the routes of all projects.
const ENTRY_POINT: (&str, &str) = ("proxy", "entry-point-middlewares");

/// Looks for middlewares on an entry point. `services` also has those that aren't converted, as Traefik rarely is.
pub(in crate::compose) fn publish_entry_points(services: &Node, context: &mut Context<'_>) {
    let services = services.entries().unwrap_or_default().iter();
    let settings =
        services.flat_map(|(_, node)| ["command", "environment"].map(|key| node.get(key)));
    for (key, value) in settings.flatten().flat_map(entries) {
        let text = format!(
            "{}={}",
            key.unwrap_or_default(),
            value.text().unwrap_or_default()
        );
        for word in text.to_lowercase().split_whitespace() {
            if let Some((option, list)) = word.split_once("middlewares")
                && option.contains("entrypoints")
                && !list.split(',').all(is_harmless)
            {
                context
                    .output
                    .exports
                    .publish(ENTRY_POINT.0, ENTRY_POINT.1, "");
            }
        }
    }
}

fn is_harmless(middleware: &str) -> bool {
    is_one_of(&HARMLESS, middleware)
}

fn is_one_of(words: &[&str], middleware: &str) -> bool {
    !middleware.contains("auth") && words.iter().any(|word| middleware.contains(word))
}

pub(super) fn routes(labels: &[Pair], context: &mut Context<'_>) -> Vec<Route> {
    let is_entry_point_guarded = [&context.neighbours.all, &context.neighbours.failed]
        .iter()
        .any(|index| !index.users(ENTRY_POINT.0, ENTRY_POINT.1).is_empty());
    let labels = Vec::from_iter(labels.iter().filter_map(|pair| {
        Some((
            pair.key.to_lowercase(),
            pair.value.as_ref()?,
            &pair.location,
        ))
    }));
    let values: HashMap<&str, &Text> = labels
        .iter()
        .map(|(key, value, _)| (key.as_str(), *value))
        .collect();
    let get = |key: String| values.get(format!("traefik.{key}").as_str()).copied();
    if get("enable".to_owned()).is_some_and(|value| value.as_str().eq_ignore_ascii_case("false")) {
        return Vec::new();
    }
    let only_service = {
        let mut services = values.keys().filter_map(|key| {
            key.strip_prefix("traefik.http.services.")?
                .strip_suffix(".loadbalancer.server.port")
        });
        services.next().filter(|_| services.next().is_none())
    };
    let mut routes = Vec::new();
    for (key, rule, location) in labels
        .iter()
        .filter(|(key, ..)| key.starts_with("traefik.") && key.ends_with(".rule"))
    {
        let router = key
            .strip_prefix("traefik.http.routers.")
            .and_then(|rest| rest.strip_suffix(".rule"));
        let (hosts, has_only_hosts) = hosts(rule);
        let Some(router) = router.filter(|_| !hosts.is_empty()) else {
            context.report.warn(
                location,
                "The route is left out. The module `proxy` serves only HTTP, by exact host names.",
            );
            continue;
        };
        let setting = |name: &str| {
            get(format!("http.routers.{router}.{name}")).map(|value| value.as_str().to_lowercase())
        };
        let service = setting("service").map(|name| name.trim_end_matches("@docker").to_owned());
        let server = |name: &str| {
            get(format!(
                "http.services.{}.loadbalancer.server.{name}",
                service.as_deref().or(only_service)?
            ))
        };
        let has_other = |name: &str, is_known: fn(&str) -> bool| {
            setting(name).is_some_and(|list| !list.split(',').map(str::trim).all(is_known))
        };
        let restrictions = [
            (!has_only_hosts, "a rule with more than host names"),
            (
                has_other("middlewares", |name| {
                    is_harmless(name) || is_one_of(&HARDENING, name)
                }),
                "middlewares",
            ),
            (
                has_other("entrypoints", |name| PUBLIC_ENTRY_POINTS.contains(&name)),
                "an entry point of its own",
            ),
            (setting("tls.options").is_some(), "TLS options"),
            (
                service.as_ref().is_some_and(|name| name.contains('@')),
                "a service outside this file",
            ),
            (
                server("scheme").is_some_and(|scheme| scheme.as_str() != "http"),
                "another protocol than HTTP to the app",
            ),
        ];
        let restriction = restrictions
            .into_iter()
            .find_map(|(applies, what)| applies.then_some((Protection::Closed, what)))
            .or(is_entry_point_guarded.then_some((
                Protection::Closed,
                "middlewares on Traefik's entry point, such as a login",
            )))
            .or(has_other("middlewares", is_harmless)
                .then_some((Protection::LanOnly, "middlewares")));
        routes.extend(hosts.into_iter().map(|host| Route {
            host,
            port: server("port").cloned(),
            restriction,
            location: (*location).clone(),
        }));
    }
    routes
}

/// Returns the names in ``Host(`a`) || Host(`b`, `c`)``, and whether the rule has nothing else.
fn hosts(rule: &Text) -> (Vec<Text>, bool) {
    let (mut hosts, mut has_only_hosts, mut is_host) = (Vec::new(), true, false);
    for (index, part) in rule
        .split(|letter| "`\"".contains(letter))
        .into_iter()
        .enumerate()
    {
        if index % 2 == 1 {
            hosts.extend(is_host.then_some(part));
            continue;
        }
        let operators = part.as_str().replace(
            |letter: char| letter.is_whitespace() || "()".contains(letter),
            "",
        );
        is_host = operators.ends_with("Host") || is_host && operators == ",";
        has_only_hosts &= matches!(operators.as_str(), "" | "," | "Host" | "||Host");
    }
    (hosts, has_only_hosts)
}
