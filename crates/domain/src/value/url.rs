//! Checks the URLs of servers that receive logs, metrics and notifications.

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
