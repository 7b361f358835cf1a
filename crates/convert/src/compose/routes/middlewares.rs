//! Judges the middlewares of Traefik: by their type if a label of any project declares them, and otherwise by their name.

use std::collections::BTreeSet;

use super::{Protection, Restriction};
use crate::compose::context::{Context, entries};
use crate::compose::facts::User;
use crate::yaml::Node;

/// The types whose job Caddy does by default.
const NEEDLESS_TYPES: [&str; 2] = ["compress", "redirectscheme"];

/// The types that admit every visitor.
const OPEN_TYPES: [&str; 8] = [
    "buffering",
    "circuitbreaker",
    "errors",
    "headers",
    "inflightreq",
    "ratelimit",
    "redirectregex",
    "retry",
];

/// The words in the names of middlewares that admit every visitor.
const OPEN_WORDS: [&str; 6] = [
    "headers",
    "hsts",
    "ratelimit",
    "rate-limit",
    "crowdsec",
    "redirect",
];

/// The fact that a label declares a middleware. The key is its name, and the value its type, or [`CHAIN`] and its members.
const MIDDLEWARE: &str = "middleware";
const CHAIN: &str = "chain:";

/// The fact that an entry point has middlewares, which apply to the routes of all projects.
const ENTRY_POINT: (&str, &str) = ("proxy", "entry-point-middlewares");

/// Tells all projects of the middlewares. `services` also has those that aren't converted, as Traefik rarely is.
pub(in crate::compose) fn publish_middlewares(services: &Node, context: &mut Context<'_>) {
    for (_, service) in services.entries().unwrap_or_default() {
        for label in settings(service, "labels") {
            let (key, value) = label.split_once('=').unwrap_or((&label, ""));
            publish(key, value, context);
        }
        let options = [
            settings(service, "command"),
            settings(service, "environment"),
        ]
        .concat();
        for word in options.iter().flat_map(|text| text.split_whitespace()) {
            let is_harmless =
                |name: &str| by_name(name) == Protection::Unneeded || has_word(name, &["redirect"]);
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

/// Returns the entries of a list or a mapping as `key=value`, in lower case and with their variables.
fn settings(service: &Node, key: &str) -> Vec<String> {
    let setting = |(key, value): (Option<&str>, &Node)| {
        let value = value.text().unwrap_or_default();
        key.map_or_else(|| value.to_owned(), |key| format!("{key}={value}"))
            .to_lowercase()
    };
    service
        .get(key)
        .into_iter()
        .flat_map(entries)
        .map(setting)
        .collect()
}

/// Publishes the middleware that a label declares, if it declares one. Only the value of a chain is no secret.
pub(super) fn publish(key: &str, value: &str, context: &mut Context<'_>) {
    let key = key.to_lowercase();
    let path = key
        .strip_prefix("traefik.http.middlewares.")
        .unwrap_or_default();
    let (name, r#type) = match Vec::from_iter(path.split('.'))[..] {
        [name, "chain", ..] => (name, format!("{CHAIN}{}", value.to_lowercase())),
        [name, "plugin", plugin, ..] => (name, plugin.to_owned()),
        [name, r#type, ..] => (name, r#type.to_owned()),
        _ => return,
    };
    context.output.exports.publish(MIDDLEWARE, name, &r#type);
}

/// Returns what the `list` of a router and the entry points restrict, and a name for those that close the site.
pub(super) fn restriction(
    list: &str,
    context: &Context<'_>,
) -> (Option<Restriction>, Option<String>) {
    let judged = Vec::from_iter(names(list).map(|name| (name, judge(name, context))));
    let closing = judged
        .iter()
        .filter(|(_, protection)| *protection == Protection::Closed);
    let mut guards = BTreeSet::from_iter(closing.filter_map(|(name, _)| name.split('@').next()));
    let what = if guards.is_empty() {
        "middlewares on Traefik's entry point, such as a login"
    } else {
        "middlewares"
    };
    if users(ENTRY_POINT.0, ENTRY_POINT.1, context)
        .next()
        .is_some()
    {
        guards.insert("entry_point");
    }
    if guards.is_empty() {
        let has_effect = judged
            .iter()
            .any(|(_, protection)| *protection == Protection::LanOnly);
        return (
            has_effect.then_some((Protection::LanOnly, "middlewares")),
            None,
        );
    }
    (
        Some((Protection::Closed, what)),
        Some(Vec::from_iter(guards).join("_")),
    )
}

fn names(list: &str) -> impl Iterator<Item = &str> {
    list.split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty())
}

fn users<'c>(
    kind: &str,
    key: &str,
    context: &'c Context<'_>,
) -> impl Iterator<Item = &'c User> + use<'c> {
    let (all, failed) = (&context.neighbours.all, &context.neighbours.failed);
    all.users(kind, key).iter().chain(failed.users(kind, key))
}

/// The strictest declaration counts, and the strictest member of a chain.
fn judge(name: &str, context: &Context<'_>) -> Protection {
    let (mut pending, mut seen, mut strictest) = (vec![name], BTreeSet::from([name]), None);
    while let Some(name) = pending.pop() {
        let declared = Vec::from_iter(users(MIDDLEWARE, name.trim_end_matches("@docker"), context));
        if declared.is_empty() {
            strictest = strictest.max(Some(by_name(name)));
        }
        for user in declared {
            match user.value.strip_prefix(CHAIN) {
                Some(members) => {
                    pending.extend(names(members).filter(|member| seen.insert(*member)))
                }
                None => strictest = strictest.max(Some(by_type(&user.value))),
            }
        }
    }
    strictest.unwrap_or(Protection::Closed)
}

fn by_type(r#type: &str) -> Protection {
    if NEEDLESS_TYPES.contains(&r#type) {
        Protection::Unneeded
    } else if OPEN_TYPES.contains(&r#type) || r#type.contains("crowdsec") {
        Protection::LanOnly
    } else {
        Protection::Closed
    }
}

fn by_name(name: &str) -> Protection {
    let is_to_https =
        has_word(name, &["redirect"]) && has_word(name, &["http", "ssl", "tls", "scheme"]);
    if is_to_https || has_word(name, &["compress", "gzip"]) {
        Protection::Unneeded
    } else if has_word(name, &OPEN_WORDS) {
        Protection::LanOnly
    } else {
        Protection::Closed
    }
}

fn has_word(name: &str, words: &[&str]) -> bool {
    !name.contains("auth") && words.iter().any(|word| name.contains(word))
}
