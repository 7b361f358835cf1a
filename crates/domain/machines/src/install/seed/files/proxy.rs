//! Renders the proxy section of `network.json`: one server, and rules for the hosts that bypass it.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{if_known, list_if_known};
use crate::install::seed::declared::DeclaredProxy;

/// The name by which the rules refer to the proxy server.
const SERVER: &str = "proxy";

#[derive(Serialize)]
pub(super) struct Proxy {
    rules: Vec<Rule>,
    servers: BTreeMap<&'static str, Server>,
}

/// A proxy rule. The first matching rule applies.
#[derive(Serialize)]
struct Rule {
    destination: String,
    target: &'static str,
}

#[derive(Serialize)]
struct Server {
    auth: &'static str,
    host: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    password: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    username: Option<String>,
    use_tls: bool,
}

impl Proxy {
    pub(super) fn of(declared: &DeclaredProxy) -> Option<Proxy> {
        let rule = |destination, target| Rule {
            destination,
            target,
        };
        let direct = list_if_known(&declared.no_proxy)?.into_iter();
        let mut rules: Vec<Rule> = direct.map(|host| rule(host, "direct")).collect();
        rules.push(rule("*".to_owned(), SERVER));
        let username = if_known(&declared.username)?.cloned();
        let server = Server {
            auth: if username.is_some() {
                "basic"
            } else {
                "anonymous"
            },
            host: if_known(&declared.host)?.cloned().unwrap_or_default(),
            password: if_known(&declared.password)?.cloned(),
            username,
            use_tls: if_known(&declared.use_tls)?.copied().unwrap_or(false),
        };
        Some(Proxy {
            rules,
            servers: [(SERVER, server)].into(),
        })
    }
}

/// Renders a proxy for the API of IncusOS. Returns `None` if a value is unknown.
pub(crate) fn proxy_json(declared: &DeclaredProxy) -> Option<serde_json::Value> {
    serde_json::to_value(Proxy::of(declared)?).ok()
}
