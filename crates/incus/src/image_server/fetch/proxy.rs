//! Chooses the proxy for an image server from `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, as OpenTofu does.
//! The address of a proxy may contain a password, so errors name only its variable.

use std::net::IpAddr;

use http::{HeaderValue, Uri};
use hyper_util::client::proxy::matcher::Matcher;

use super::connect::{host, is_https, port};
use crate::image_server::ProxyError;

pub(super) struct Proxy {
    /// The environment variable that configures the proxy.
    pub(super) variable: String,
    pub(super) uri: Uri,
    /// The value of `Proxy-Authorization`.
    pub(super) authorization: Option<HeaderValue>,
}

/// Returns the proxy for `target`, if the environment configures one.
pub(super) fn choose(
    target: &Uri,
    environment: impl Fn(&str) -> Option<String>,
) -> Result<Option<Proxy>, ProxyError> {
    let read = |name: &str| {
        let names = [name.to_owned(), name.to_lowercase()];
        names.into_iter().find_map(|name| {
            let value = environment(&name).filter(|value| !value.is_empty())?;
            Some((name, value))
        })
    };
    let name = if is_https(target) {
        "HTTPS_PROXY"
    } else {
        "HTTP_PROXY"
    };
    let Some((variable, address)) = read(name) else {
        return Ok(None);
    };
    let (_, no_proxy) = read("NO_PROXY").unwrap_or_default();
    if is_loopback(target) || is_exempt(target, &no_proxy) {
        return Ok(None);
    }
    let intercept = Matcher::builder()
        .all(address)
        .build_lossy()
        .intercept(target);
    let is_http = |uri: &Uri| matches!(uri.scheme_str(), Some("http" | "https"));
    match intercept.filter(|intercept| is_http(intercept.uri())) {
        Some(intercept) => Ok(Some(Proxy {
            variable,
            uri: intercept.uri().clone(),
            authorization: intercept.basic_auth().cloned(),
        })),
        None => Err(ProxyError::Invalid { variable }),
    }
}

fn is_loopback(target: &Uri) -> bool {
    let host = host(target);
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// Whether `NO_PROXY` lists the target. `Matcher` doesn't support entries such as `host:443` and `*.domain`, so this
/// function first strips the port and the `*`.
fn is_exempt(target: &Uri, no_proxy: &str) -> bool {
    let port = format!(":{}", port(target));
    no_proxy.split(',').map(str::trim).any(|entry| {
        let name = entry.strip_suffix(&port).unwrap_or(entry);
        let name = name.trim_start_matches('*').trim_matches(['[', ']']);
        let matcher = Matcher::builder()
            .all("http://proxy")
            .no(name)
            .build_lossy();
        entry == "*" || matcher.intercept(target).is_none()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(url: &str, variables: &str) -> Result<Option<Proxy>, ProxyError> {
        choose(&url.parse().expect("an address"), |name| {
            let mut pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
            let pair = pairs.find(|(key, _)| *key == name);
            pair.map(|(_, value)| value.to_owned())
        })
    }

    #[test]
    fn the_scheme_chooses_the_variable() {
        for (url, variables, expected) in [
            ("https://r", "HTTPS_PROXY=a:3128 HTTP_PROXY=b", Some("a")),
            ("http://r", "HTTPS_PROXY=a HTTP_PROXY=http://b", Some("b")),
            ("https://r", "HTTPS_PROXY= https_proxy=https://c", Some("c")),
            ("https://r", "HTTP_PROXY=b ALL_PROXY=d", None),
            ("http://127.0.0.1:5000", "HTTP_PROXY=b", None),
            ("https://localhost", "HTTPS_PROXY=a", None),
        ] {
            let proxy = chosen(url, variables).expect("valid variables");
            let host = proxy.as_ref().map(|proxy| host(&proxy.uri));
            assert_eq!(host, expected, "{url} with {variables}");
        }
    }

    #[test]
    fn no_proxy_lists_domains_networks_and_ports() {
        for (url, no_proxy, is_direct) in [
            ("https://r.lan", "x,lan", true),
            ("https://r.lan", "*.lan", true),
            ("https://r.plan", "lan", false),
            ("https://r.lan:5000", "r.lan:5000", true),
            ("https://r.lan", "r.lan:5000", false),
            ("https://10.1.2.3", "10.0.0.0/8", true),
            ("https://10.1.2.3", "*", true),
            ("https://[fd00::1]:5000", "[fd00::1]:5000", true),
            ("https://r.lan", ",", false),
        ] {
            let proxy = chosen(url, &format!("HTTPS_PROXY=p no_proxy={no_proxy}"));
            let proxy = proxy.expect("valid variables");
            assert_eq!(proxy.is_none(), is_direct, "{url} with {no_proxy}");
        }
    }

    #[test]
    fn an_unusable_proxy_is_refused_without_its_password() {
        for address in ["socks5://me:hunter2@p", "http://me:hunter2^@p"] {
            let refused = chosen("https://r", &format!("https_proxy={address}")).err();
            let message = refused.expect(address).to_string();
            assert!(message.starts_with("https_proxy "), "{message}");
            assert!(!message.contains("hunter2"), "{message}");
        }
    }
}
