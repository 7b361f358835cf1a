//! A parsed HTTP request: method, path, query, headers and body.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use http::{HeaderMap, Method, Uri};
use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;

use super::answer::ApiError;

/// The supported query parameters. Any other parameter fails the request, so that none is silently ignored.
const KNOWN: [&str; 8] = [
    "force",
    "project",
    "all-projects",
    "recursion",
    "target",
    "timeout",
    "path",
    "type",
];

#[derive(Debug, Clone)]
pub(super) struct Call {
    pub(super) method: Method,
    pub(super) path: Vec<String>,
    pub(super) query: BTreeMap<String, String>,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
    /// The member that received the request, if it came through a member's own socket.
    pub(super) asked: Option<String>,
    line: String,
}

/// Formats as `PUT /1.0/cluster`. Omits the body, which may hold secrets.
impl fmt::Display for Call {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.line)
    }
}

impl Call {
    pub(super) fn new(method: &Method, uri: &Uri, headers: HeaderMap, body: Bytes) -> Self {
        let pair = |pair: &str| {
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            (unescape(key), unescape(value))
        };
        let query = uri.query().unwrap_or_default().split('&');
        Self {
            line: format!("{method} {uri}"),
            method: method.clone(),
            path: uri.path().split('/').skip(1).map(unescape).collect(),
            query: query.filter(|part| !part.is_empty()).map(pair).collect(),
            headers,
            body,
            asked: None,
        }
    }

    pub(super) fn project(&self) -> &str {
        self.query.get("project").map_or("default", String::as_str)
    }

    pub(super) fn all_projects(&self) -> bool {
        self.query.get("all-projects").map(String::as_str) == Some("true")
    }

    /// Returns the `target` parameter: a member, or a group prefixed with `@`.
    pub(super) fn target(&self) -> Option<&str> {
        self.query
            .get("target")
            .map(String::as_str)
            .filter(|target| !target.is_empty())
    }

    /// Whether the request asks for full objects instead of their URLs.
    pub(super) fn is_recursive(&self) -> bool {
        self.query.get("recursion").map(String::as_str) == Some("1")
    }

    /// Whether the request has a query parameter or recursion level that the simulator doesn't support.
    pub(super) fn is_unsupported(&self) -> bool {
        let recursion = self.query.get("recursion").map(String::as_str);
        let is_known = |key: &String| KNOWN.contains(&key.as_str());
        !self.query.keys().all(is_known) || !matches!(recursion, None | Some("0" | "1"))
    }

    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T, ApiError> {
        serde_json::from_slice(&self.body).map_err(|error| ApiError::new(400, error.to_string()))
    }

    /// Returns a header's value, or an empty string if it is missing.
    pub(super) fn header(&self, name: &str) -> &str {
        let value = self.headers.get(name).map(|value| value.to_str());
        value.and_then(Result::ok).unwrap_or_default()
    }
}

pub(super) fn unescape(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// Returns the URL of an object. Like Incus, omits the project if it is `default`.
pub(super) fn object_url(kind: &str, name: &str, project: &str) -> String {
    let name = name.replace('%', "%25").replace('/', "%2F");
    match project {
        "default" => format!("/1.0/{kind}/{name}"),
        project => format!("/1.0/{kind}/{name}?project={project}"),
    }
}
