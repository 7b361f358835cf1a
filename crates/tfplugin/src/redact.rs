//! Redacts passwords and tokens in URLs from diagnostics. OpenTofu prints the configuration lines that a diagnostic
//! points to, so an error about `https://me:password@host` would otherwise print the password.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::path::PathStep;
use crate::{Diagnostic, Diagnostics, Value};

/// Redacts URL credentials in each diagnostic. OpenTofu prints the source line of the attribute that a diagnostic's
/// path names. So if that attribute holds credentials, this function moves the path into the detail text.
pub(crate) fn redact_credentials(config: &Value, diagnostics: Diagnostics) -> Diagnostics {
    let mut found = BTreeMap::new();
    for (name, value) in config.as_map().into_iter().flatten() {
        let mut texts = Vec::new();
        collect(value, &mut texts);
        if !texts.is_empty() {
            found.insert(name.as_str(), texts);
        }
    }
    if found.is_empty() {
        return diagnostics;
    }
    let hidden = |diagnostic: Diagnostic| {
        let mut diagnostic = diagnostic;
        for text in found.values().flatten() {
            let shown = without_login(text);
            // A diagnostic may quote `text` verbatim or with `Debug` escapes, so replace both forms.
            let quoted = format!("{text:?}");
            for written in [*text, quoted.trim_matches('"')] {
                diagnostic.summary = diagnostic.summary.replace(written, &shown);
                diagnostic.detail = diagnostic.detail.replace(written, &shown);
            }
        }
        let holds_one = |path: &crate::Path| match path.steps.first() {
            Some(PathStep::Attribute(name)) => found.contains_key(name.as_str()),
            _ => false,
        };
        if let Some(path) = diagnostic.path.take_if(|path| holds_one(path)) {
            diagnostic.detail = format!("This is about `{path}`. {}", diagnostic.detail);
        }
        diagnostic
    };
    diagnostics.into_iter().map(hidden).collect()
}

/// Collects the strings in a value that contain a URL with credentials.
fn collect<'a>(value: &'a Value, found: &mut Vec<&'a str>) {
    let text = value.as_str();
    found.extend(text.filter(|text| matches!(without_login(text), Cow::Owned(_))));
    let members = value.as_map().into_iter().flat_map(BTreeMap::values);
    for part in members.chain(value.as_list().into_iter().flatten()) {
        collect(part, found);
    }
}

/// Replaces URL credentials in the text with `…`. Returns `Cow::Borrowed` if there are none.
fn without_login(text: &str) -> Cow<'_, str> {
    let words: Vec<Cow<'_, str>> = text
        .split_inclusive(char::is_whitespace)
        .map(|word| masked(word).map_or(Cow::Borrowed(word), Cow::Owned))
        .collect();
    if words.iter().any(|word| matches!(word, Cow::Owned(_))) {
        Cow::Owned(words.concat())
    } else {
        Cow::Borrowed(text)
    }
}

/// Returns the word with its credentials redacted, or `None` if it has none.
fn masked(word: &str) -> Option<String> {
    let (scheme, rest) = match word.find("://") {
        Some(at) => word.split_at(at + 3),
        None => ("", word),
    };
    if let Some((before, after)) = rest.rsplit_once('@') {
        // Don't redact an image reference (`web:1.2@sha256:…`) or an address without a password (`me@host`).
        let plain = |user: &str| {
            user.bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
        };
        let has_password = before.split_once(':').is_some_and(|(user, _)| plain(user));
        let is_login = !scheme.is_empty() || has_password && !after.starts_with("sha256:");
        return is_login.then(|| format!("{scheme}…@{}", without_query(after)));
    }
    if scheme.is_empty() {
        return None;
    }
    // Redact `scheme://me:password` even without `@host`. Leave `host:443` (a numeric port) and `[::1]` (IPv6) alone.
    let authority = rest
        .split(['/', '?', '#'])
        .next()
        .unwrap_or(rest)
        .trim_end();
    if let Some((host, port)) = authority.split_once(':')
        && !host.starts_with('[')
        && !port.contains(':')
        && port.bytes().any(|byte| !byte.is_ascii_digit())
    {
        return Some(format!("{scheme}{host}:…"));
    }
    let short = without_query(rest);
    (short.len() < rest.len()).then(|| format!("{scheme}{short}"))
}

/// Redacts a URL's query parameters, which may contain tokens.
fn without_query(address: &str) -> Cow<'_, str> {
    match address.split_once('?') {
        Some((address, query)) if query.contains('=') => Cow::Owned(format!("{address}?…")),
        _ => Cow::Borrowed(address),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redacts_credentials_and_tokens_in_urls() {
        for (text, expected) in [
            ("https://me:secret@m1:8443", "https://…@m1:8443"),
            ("https://token@m1/a", "https://…@m1/a"),
            ("https://me:sec/r@et@m1", "https://…@m1"),
            ("https://me:secret", "https://me:…"),
            ("https://me:decade", "https://me:…"),
            ("https://me:secret%40m1", "https://me:…"),
            ("https://m1/push?token=secret", "https://m1/push?…"),
            ("me:secret@10.0.0.2", "…@10.0.0.2"),
            ("see https://me:secret@m1 now", "see https://…@m1 now"),
            ("postgres://app:secret@db/x?a=b", "postgres://…@db/x?…"),
        ] {
            assert_eq!(without_login(text), expected);
        }
        let digest = format!("web:1.2@sha256:{}", "ab".repeat(32));
        for text in [
            "https://m1:8443",
            "https://[fd00::1]",
            "https://[fd00::1]:8443/a",
            "https://fd00::1",
            "me@example.net",
            r#"{"mail":"me@example.net"}"#,
            "80:8080",
            "a?b=c",
            "",
            &digest,
        ] {
            assert_eq!(without_login(text), text);
        }
    }

    #[test]
    fn diagnostics_never_point_to_a_line_with_a_password() {
        let secret = "https://me:sec\"ret@m1";
        let config = Value::object([
            (
                "endpoints",
                Value::List(vec!["https://m2".into(), secret.into()]),
            ),
            ("remote", "home".into()),
        ]);
        let at = |path: crate::Path| {
            Diagnostic::error(format!("{secret:?} is wrong"))
                .detail(format!("It is {secret}."))
                .at(path)
        };
        let told: Diagnostics = [
            at(crate::Path::new("endpoints").index(0)),
            at("remote".into()),
        ]
        .into_iter()
        .collect();
        let hidden = redact_credentials(&config, told);
        let paths: Vec<_> = hidden.iter().map(|one| one.path.clone()).collect();
        assert_eq!(paths, [None, Some("remote".into())]);
        assert!(!format!("{hidden:?}").contains("ret@"), "{hidden:?}");
        let first = hidden.iter().next().expect("the first");
        assert_eq!(
            first.detail,
            "This is about `endpoints[0]`. It is https://…@m1."
        );
    }
}
