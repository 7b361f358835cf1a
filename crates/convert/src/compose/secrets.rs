//! Recognises secrets by the name of their variable, by their place in a text, and by their value.

mod harmless;
pub(super) mod places;
mod urls;

use heck::ToShoutySnakeCase as _;

pub(super) use harmless::is_harmless;
pub(super) use places::Program;

/// A name with a word that ends like this is secret.
const ENDINGS: [&str; 16] = [
    "PASSWORD",
    "PASSWD",
    "PASS",
    "PASSPHRASE",
    "PASSCODE",
    "SECRET",
    "TOKEN",
    "APIKEY",
    "AUTHKEY",
    "SECRETKEY",
    "MASTERKEY",
    "MASTERAUTH",
    "PASSKEY",
    "PASSKEYS",
    "ENCRYPTIONKEY",
    "SIGNINGKEY",
];

const WORDS: [&str; 12] = [
    "KEY",
    "KEYS",
    "PRIVATEKEY",
    "PRESHAREDKEY",
    "PW",
    "PWD",
    "SALT",
    "PEPPER",
    "PSK",
    "CREDENTIAL",
    "CREDENTIALS",
    "SECRETS",
];

/// These words mark a secret only at the end of a name.
const LAST_WORDS: [&str; 5] = ["AUTH", "AUTHORIZATION", "HASH", "DSN", "CLAIM"];

/// A name that ends with one of these describes a secret, as `PASSWORD_FILE` does.
const DESCRIPTIONS: [&str; 22] = [
    "FILE", "PATH", "DIR", "FOLDER", "LOCATION", "HOST", "PORT", "URL", "URI", "ENDPOINT", "NAME",
    "USER", "USERNAME", "TYPE", "MODE", "METHOD", "LENGTH", "TTL", "TIMEOUT", "EXPIRY", "VERSION",
    "TAG",
];

/// A shorter value would match by chance.
pub(super) const MIN_SEARCH_LENGTH: usize = 4;

/// Whether a variable holds a secret.
pub(super) fn is_secret(name: &str, value: &str) -> bool {
    let is_switch = ["true", "false", "yes", "no", "on", "off", "0", "1"]
        .iter()
        .any(|word| value.eq_ignore_ascii_case(word));
    let is_path = value.starts_with("/run/secrets/")
        || value.starts_with('/') && [".pem", ".key"].iter().any(|end| value.ends_with(end));
    // Some apps get their own address as `WEBHOOK_URL`.
    let is_own_address = name.eq_ignore_ascii_case("WEBHOOK_URL") && urls::is_only_a_host(value);
    is_secret_name(name) && !is_switch && !is_path && !is_own_address && !is_log_mode(name, value)
}

/// Whether a setting says what a log does with a header, as Traefik's `accesslog.fields.headers.names.Authorization`.
fn is_log_mode(name: &str, value: &str) -> bool {
    matches!(value, "keep" | "drop" | "redact") && name.to_ascii_lowercase().contains("headers")
}

/// Whether a variable is a secret, or has one inside, as a URL with a login does.
pub(crate) fn has_secret(name: &str, value: &str) -> bool {
    is_secret(name, value) || !places::find(value, Program::of(value)).is_empty()
}

fn is_secret_name(name: &str) -> bool {
    let upper = name.to_shouty_snake_case();
    let words = Vec::from_iter(
        upper
            .split(|letter: char| !letter.is_ascii_alphabetic())
            .filter(|word| !word.is_empty()),
    );
    let Some(last) = words.last() else {
        return false;
    };
    let is_secret_word = |word: &&str| {
        WORDS.contains(word) || ENDINGS.iter().any(|end| word.ends_with(end)) && *word != "BYPASS"
    };
    // The URL of a webhook is a secret, because it works without a login.
    let is_webhook = words
        .iter()
        .any(|word| matches!(*word, "WEBHOOK" | "WEBHOOKS" | "HOOK"))
        && matches!(
            *last,
            "WEBHOOK" | "WEBHOOKS" | "URL" | "URLS" | "URI" | "ENDPOINT"
        );
    let is_public = upper == "PWD" || words.contains(&"PUBLIC") || DESCRIPTIONS.contains(last);
    is_webhook || !is_public && (words.iter().any(is_secret_word) || LAST_WORDS.contains(last))
}
