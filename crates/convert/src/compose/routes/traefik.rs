//! Reads the routes of Traefik 2 and 3 from labels.

use std::collections::{BTreeSet, HashMap};

use super::{Protection, Route, middlewares};
use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::context::dotenv::Pair;
use crate::compose::text::Text;

/// The usual names of the entry points on the ports 80 and 443. Others often listen on a private address.
const PUBLIC_ENTRY_POINTS: [&str; 6] =
    ["web", "websecure", "web-secure", "http", "https", "secure"];

pub(super) fn routes(app: &App<'_>, labels: &[Pair], context: &mut Context<'_>) -> Vec<Route> {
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
    let services = BTreeSet::from_iter(values.keys().filter_map(|key| {
        let (service, _) = key
            .strip_prefix("traefik.http.services.")?
            .split_once(".loadbalancer.server.")?;
        Some(service)
    }));
    let only_service = services.first().copied().filter(|_| services.len() == 1);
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
        let url = server("url").map(|url| Url::of(url, app, context));
        let scheme = url.as_ref().map(|url| &url.scheme).or(server("scheme"));
        let entry_points = setting("entrypoints").unwrap_or_else(|| "web".to_owned());
        let restrictions = [
            (!has_only_hosts, "a rule with more than host names"),
            (
                !entry_points
                    .split(',')
                    .all(|name| PUBLIC_ENTRY_POINTS.contains(&name.trim())),
                "an entry point of its own",
            ),
            (setting("tls.options").is_some(), "TLS options"),
            (
                service.as_ref().is_some_and(|name| name.contains('@')),
                "a service outside this file",
            ),
            (
                url.as_ref().is_some_and(|url| !url.is_own),
                "a server URL with another host than its service",
            ),
            (
                scheme.is_some_and(|scheme| scheme.as_str() != "http"),
                "another protocol than HTTP to the app",
            ),
        ];
        let own = restrictions
            .into_iter()
            .find_map(|(applies, what)| applies.then_some((Protection::Closed, what)));
        let (restriction, guard) = match own {
            Some(own) => (Some(own), None),
            None => middlewares::restriction(&setting("middlewares").unwrap_or_default(), context),
        };
        let port = url.map(|url| url.port).or_else(|| server("port").cloned());
        routes.extend(hosts.into_iter().map(|host| Route {
            host,
            port: port.clone(),
            restriction,
            guard: guard.clone(),
            location: (*location).clone(),
        }));
    }
    routes
}

/// The parts of `loadbalancer.server.url`.
struct Url {
    scheme: Text,
    port: Text,
    /// Whether its host is the service with the label.
    is_own: bool,
}

impl Url {
    fn of(url: &Text, app: &App<'_>, context: &mut Context<'_>) -> Self {
        let (scheme, rest) = url.split_once(':').unwrap_or_default();
        let authority = rest
            .split(|letter| letter == '/')
            .into_iter()
            .next()
            .unwrap_or_default();
        let usual = if scheme.as_str() == "https" {
            "443"
        } else {
            "80"
        };
        let (host, port) = authority
            .rsplit_once(':')
            .unwrap_or((authority, usual.into()));
        let names =
            ["container_name", "hostname"].map(|key| context.value(app.node.get(key)?).ok());
        let is_own = names
            .iter()
            .flatten()
            .map(String::as_str)
            .chain([app.service])
            .any(|name| name.eq_ignore_ascii_case(host.as_str()));
        Self {
            scheme,
            port,
            is_own,
        }
    }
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
