//! Checks the URLs of servers that receive logs, metrics and notifications, and hides logins in any URL.

/// Stands in for a secret in a message.
pub const REDACTED: &str = "***";

/// Redacts the login of every URL in `text`. A login may contain a slash, so everything up to the URL's last `@` is
/// redacted.
pub fn redact_logins(text: &str) -> String {
    let mut redacted = String::with_capacity(text.len());
    for word in text.split_inclusive(char::is_whitespace) {
        let login = word
            .split_once("://")
            .and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once('@')?.1)));
        // In an image reference, the `@` introduces a digest and marks no login.
        match login.filter(|(_, host)| !host.starts_with("sha256:")) {
            Some((scheme, host)) => redacted.extend([scheme, "://", REDACTED, "@", host]),
            None => redacted.push_str(word),
        }
    }
    redacted
}

/// Returns why a URL is invalid. The message omits the URL, which may hold a password.
pub(crate) fn error(url: &str) -> Option<&'static str> {
    let rest = url
        .strip_prefix("https://")
        .or_else(|| url.strip_prefix("http://"));
    let Some(rest) = rest else {
        return Some("The URL begins with neither http:// nor https://");
    };
    let plain = |c: char| c.is_ascii_graphic() && !matches!(c, '"' | '\\');
    if rest.contains('@') {
        Some("The URL contains an @, which marks a login")
    } else if rest.is_empty() || rest.starts_with('/') {
        Some("The URL names no host")
    } else if !rest.chars().all(plain) {
        Some("The URL contains a space, a quote, a backslash or another forbidden character")
    } else {
        None
    }
}
