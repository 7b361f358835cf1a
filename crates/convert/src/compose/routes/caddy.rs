//! Reads the routes of caddy-docker-proxy from labels.

use std::collections::HashMap;

use super::{Protection, Route};
use crate::compose::context::dotenv::Pair;
use crate::compose::text::Text;

pub(super) fn routes(labels: &[Pair]) -> Vec<Route> {
    let is_site = |name: &str| {
        name == "caddy"
            || name
                .strip_prefix("caddy_")
                .is_some_and(|number| number.parse::<u32>().is_ok())
    };
    let mut directives: HashMap<&str, Vec<(&str, &Pair)>> = HashMap::new();
    for label in labels {
        if let Some((site, directive)) = label.key.split_once('.').filter(|(site, _)| is_site(site))
        {
            directives.entry(site).or_default().push((directive, label));
        }
    }
    let mut routes = Vec::new();
    for Pair {
        key,
        value,
        location,
    } in labels.iter().filter(|label| is_site(&label.key))
    {
        let directives = directives.get(key.as_str()).map_or(&[][..], Vec::as_slice);
        let proxy = directives
            .iter()
            .find(|(name, _)| *name == "reverse_proxy")
            .and_then(|(_, label)| label.value.as_ref());
        let port = proxy.and_then(upstream_port);
        let others = Vec::from_iter(
            directives
                .iter()
                .filter(|(name, _)| !matches!(*name, "reverse_proxy" | "encode" | "log" | "tls")),
        );
        // The arguments of a snippet may be secrets.
        let snippets: Option<Vec<&str>> = others
            .iter()
            .map(|(name, label)| {
                let snippet = label.value.as_ref()?.known()?;
                (name.contains("import") && !snippet.contains(' ')).then_some(snippet)
            })
            .collect();
        let guard = snippets
            .filter(|names| !names.is_empty() && port.is_some())
            .map(|names| names.join("_"));
        let restriction = (!others.is_empty() || port.is_none())
            .then_some("other directives than `reverse_proxy {{upstreams PORT}}`");
        for address in value
            .iter()
            .flat_map(|value| value.split(|letter| letter == ',' || letter.is_whitespace()))
        {
            let host = address.tail(address.as_str().find("://").map_or(0, |at| at + 3));
            let is_partial = host.as_str().contains(['*', ':', '/', '(']);
            let restriction = restriction.or(is_partial.then_some("a wildcard, a port or a path"));
            // The restriction of a path must also count for an open route of the same host.
            let host = host.slice(
                0..host
                    .as_str()
                    .find([':', '/'])
                    .unwrap_or(host.as_str().len()),
            );
            routes.push(Route {
                host,
                port: port.clone(),
                restriction: restriction.map(|what| (Protection::Closed, what)),
                guard: guard.clone().filter(|_| !is_partial),
                location: location.clone(),
            });
        }
    }
    routes
}

/// Reads `{{upstreams}}`, `{{upstreams 8080}}` and `{{upstreams http 8080}}`.
fn upstream_port(value: &Text) -> Option<Text> {
    let mut words = value.split(|letter| letter.is_whitespace() || "{}".contains(letter));
    words.retain(|word| word.as_str() != "http");
    match &words[..] {
        [function] if function.as_str() == "upstreams" => Some("80".into()),
        [function, port] if function.as_str() == "upstreams" && port.as_str() != "https" => {
            Some(port.clone())
        }
        _ => None,
    }
}
