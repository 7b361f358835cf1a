//! Decides which values of an env file may go into git. No list of secret names is complete, so all others stay out.

use std::net::IpAddr;

use super::{DESCRIPTIONS, MIN_SEARCH_LENGTH};

/// A name that ends with one of these, or with one of [`DESCRIPTIONS`], says what its value is.
const SETTINGS: [&str; 24] = [
    "DATABASE", "DB", "DOMAIN", "DRIVER", "ENV", "FORMAT", "GROUP", "HOSTNAME", "HOSTS", "IMAGE",
    "INTERVAL", "LANG", "LANGUAGE", "LEVEL", "LOCALE", "PROTOCOL", "PROVIDER", "REGION",
    "SCHEDULE", "SIZE", "THEME", "TIMEZONE", "TITLE", "TZ",
];

const DATABASES: [&str; 7] = [
    "jdbc", "mariadb", "mongodb", "mysql", "postgres", "redis", "sqlite",
];

const COMMON_WORDS: [&str; 9] = [
    "true",
    "false",
    "none",
    "null",
    "auto",
    "default",
    "enabled",
    "disabled",
    "localhost",
];

/// Whether a value is plainly a setting, such as a number, a time zone, a path or an address.
pub(in crate::compose) fn is_harmless(name: &str, value: &str) -> bool {
    let name = name.to_ascii_uppercase();
    let last = name.rsplit(['_', '.', '-']).next().unwrap_or_default();
    let is_one = |part: &str| is_number(part) || is_path(part) || is_address(part);
    value.len() < MIN_SEARCH_LENGTH
        || COMMON_WORDS.iter().any(|word| value.eq_ignore_ascii_case(word))
        || value.split(',').map(str::trim).all(is_one)
        // The path of a URL can be a token, as for a heartbeat.
        || !value.contains("://") && DESCRIPTIONS.iter().chain(&SETTINGS).any(|word| *word == last)
}

/// Also takes a version, or a number with a unit. A long row of digits can be a key.
fn is_number(value: &str) -> bool {
    let digits = value.trim_end_matches(char::is_alphabetic);
    value.len() - digits.len() <= 3
        && digits.split(['.', ':']).all(|part| {
            (1..=7).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit())
        })
}

/// A key in base64 can begin with a slash too, but mixes digits and capitals in one long word.
fn is_path(value: &str) -> bool {
    ["/", "./", "../", "~/"]
        .iter()
        .any(|start| value.starts_with(start))
        && has_only_words(value)
}

fn has_only_words(text: &str) -> bool {
    text.split(['/', '.', '-', '_', ' ']).all(|word| {
        let is_plain = word.chars().all(char::is_alphabetic) && word.len() <= 16;
        is_plain || word.len() <= 8 && word.chars().all(char::is_alphanumeric)
    })
}

/// Whether this is an IP address, a network, a mail address, a host name with a dot, or a URL without a path, or that of a database.
/// The login of a URL is concealed later.
fn is_address(value: &str) -> bool {
    if let Some((scheme, rest)) = value.split_once("://") {
        let after_login = rest.rsplit('@').next().unwrap_or(rest);
        let path = after_login.split_once('/').map_or("", |(_, path)| path);
        let is_database = DATABASES.iter().any(|name| scheme.starts_with(name));
        return path.is_empty()
            || is_database && has_only_words(&path.replace(['?', '=', '&'], "/"));
    }
    let is_ip = |text: &str| text.parse::<IpAddr>().is_ok();
    let host = value
        .rsplit_once([':', '/'])
        .filter(|(_, port)| is_number(port));
    let host = host.map_or(value, |(host, _)| host);
    let has_domain = host.rsplit_once('.').is_some_and(|(name, top)| {
        let is_letter = |byte: u8| byte.is_ascii_lowercase();
        ((2..=4).contains(&top.len()) || ["local", "internal"].contains(&top))
            && top.bytes().all(is_letter)
            && name
                .bytes()
                .all(|byte| is_letter(byte) || byte.is_ascii_digit() || b".-_@".contains(&byte))
    });
    is_ip(value) || is_ip(host) || has_domain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_settings_are_harmless() {
        for (name, value) in [
            ("PUID", "1000"),
            ("TZ", "Europe/Vienna"),
            ("UPLOADS", "/srv/photos/2026"),
            ("PROXIES", "10.0.0.0/8, fd00::1"),
            ("SMTP", "mail.example.org:587"),
            ("SITE", "https://photos.example.org/"),
            ("DB", "postgres://app:pw@db/app?sslmode=disable"),
            ("DB_USERNAME", "immich"),
            ("LIMIT", "512MiB"),
        ] {
            assert!(is_harmless(name, value), "{name}");
        }
        for (name, value) in [
            ("SHOP_OTPKEY", "sample-two-4711"),
            ("ADMIN_CODE", "swordfish"),
            ("SEED", "correct horse battery staple"),
            ("SEED", "correct.horse.battery"),
            ("NOTIFY", "https://ntfy.sh/my-topic"),
            ("ACCOUNT", "4711081547110815"),
            ("PEER", "/k9Xq2LmT0vB7nRz4YwE1sHd8cJp5uGa3fKo6iNx+Qs="),
            ("PING_URL", "https://hc.example.org/5f0c2a9e7b3d4c118a6e"),
        ] {
            assert!(!is_harmless(name, value), "{name}");
        }
    }
}
