//! Recognises secrets by the name of their variable, by their place in a text, and by their value.

mod harmless;
mod places;
mod urls;

use std::collections::HashSet;

use aho_corasick::{AhoCorasick, MatchKind};
use heck::ToShoutySnakeCase as _;

use super::text::Text;
use super::variables::Variables;
use crate::report::Location;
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
const MIN_SEARCH_LENGTH: usize = 4;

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

/// Replaces the secrets inside a longer text, such as a URL or a script. New variables are named after `name`.
pub(super) fn conceal_places(
    text: &Text,
    program: Program,
    name: &str,
    origin: &Location,
    variables: &mut Variables,
) -> Text {
    let text = variables.refresh(text);
    text.replace(places::find(text.as_str(), program), |secret| {
        variables.conceal_part(&secret, name, origin)
    })
}

/// Like [`conceal_places`] for the content of a config file.
pub(super) fn conceal_config(
    text: &Text,
    name: &str,
    origin: &Location,
    variables: &mut Variables,
) -> Text {
    let text = variables.refresh(text);
    text.replace(places::find_in_config(text.as_str()), |secret| {
        variables.conceal_part(&secret, name, origin)
    })
}

/// Like [`conceal_places`] for the arguments of a command, where a secret can also follow its option.
pub(super) fn conceal_arguments(
    words: &mut [Text],
    name: &str,
    origin: &Location,
    variables: &mut Variables,
) {
    let program = Program::of(Text::join(&*words, " ").as_str());
    let mut option = String::new();
    for word in words {
        let is_value = places::takes_secret(&option, program)
            && !word.as_str().starts_with('-')
            && is_secret("PASSWORD", word.as_str());
        option = word.as_str().to_owned();
        *word = if is_value {
            variables.conceal_part(word, name, origin)
        } else {
            conceal_places(word, program, name, origin, variables)
        };
    }
}

/// Finds the values of known secrets in places where nothing else marks them.
pub(super) struct KnownSecrets(Option<AhoCorasick>);

impl KnownSecrets {
    /// `public` has the words that the result shows anyway. A password `postgres` must not replace the user `postgres`.
    pub(super) fn new(variables: &Variables, public: &HashSet<String>) -> Self {
        let is_distinct = |value: &&str| {
            value.len() >= MIN_SEARCH_LENGTH && !public.contains(*value) && !is_common_word(value)
        };
        let values = variables.secret_values().filter(is_distinct);
        Self(
            AhoCorasick::builder()
                .match_kind(MatchKind::LeftmostLongest)
                .build(values)
                .ok(),
        )
    }

    pub(super) fn conceal(
        &self,
        text: &Text,
        origin: &Location,
        variables: &mut Variables,
    ) -> Text {
        let text = variables.refresh(text);
        text.replace(self.find(text.as_str()), |secret| {
            variables.conceal_part(&secret, "secret", origin)
        })
    }

    /// Whether the text of a config file has a secret.
    pub(super) fn are_in(&self, text: &str) -> bool {
        self.find(text).next().is_some()
            || !places::find_in_config(text).is_empty()
            || text.lines().any(is_login)
    }

    /// Skips a short value inside a longer word.
    fn find(&self, text: &str) -> impl Iterator<Item = std::ops::Range<usize>> {
        let is_word = |letter: char| letter.is_alphanumeric() || letter == '_';
        let matches = self
            .0
            .iter()
            .flat_map(move |automaton| automaton.find_iter(text))
            .map(|found| found.range());
        matches.filter(move |range| {
            range.len() >= 8
                || !text[..range.start].ends_with(is_word)
                    && !text[range.end..].starts_with(is_word)
        })
    }
}

/// Whether a line has a user and the hash of a password, as in an htpasswd file.
fn is_login(line: &str) -> bool {
    let schemes = [
        "$1$", "$2a$", "$2b$", "$2y$", "$5$", "$6$", "$7$", "$y$", "$apr1$", "$argon2", "{SHA",
        "{SSHA",
    ];
    line.split_once(':').is_some_and(|(_, rest)| {
        let hash = rest.trim_start_matches([' ', '"', '\'']);
        schemes.iter().any(|scheme| hash.starts_with(scheme))
    })
}

fn is_common_word(value: &str) -> bool {
    [
        "password", "secret", "token", "pass", "admin", "root", "user", "example", "test", "none",
    ]
    .iter()
    .any(|word| value.eq_ignore_ascii_case(word))
}
