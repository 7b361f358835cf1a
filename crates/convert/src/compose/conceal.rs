//! Replaces the secrets in a text with variables.

use std::collections::HashSet;

use aho_corasick::{AhoCorasick, MatchKind};

use super::secrets::{MIN_SEARCH_LENGTH, Program, is_secret, places};
use super::text::Text;
use super::variables::Variables;
use crate::report::Location;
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

    /// `what` names the text in the report.
    pub(super) fn conceal(
        &self,
        text: &Text,
        what: &str,
        origin: &Location,
        variables: &mut Variables,
    ) -> Text {
        let text = variables.refresh(text);
        text.replace(self.find(text.as_str()), |secret| {
            let hidden = variables.conceal_part(&secret, "secret", origin);
            variables.note_repetition(&hidden, what, origin);
            hidden
        })
    }

    /// Whether the text of a config file has a secret.
    pub(super) fn are_in(&self, text: &str) -> bool {
        self.find(text).next().is_some()
            || !places::find_in_config(text).is_empty()
            || text.lines().any(is_login)
    }

    /// Skips a short value inside a longer word, and a plain word in a path.
    fn find(&self, text: &str) -> impl Iterator<Item = std::ops::Range<usize>> {
        let is_word = |letter: char| letter.is_alphanumeric() || letter == '_';
        let matches = self
            .0
            .iter()
            .flat_map(move |automaton| automaton.find_iter(text))
            .map(|found| found.range());
        matches.filter(move |range| {
            let is_whole =
                !text[..range.start].ends_with(is_word) && !text[range.end..].starts_with(is_word);
            (range.len() >= 8 || is_whole) && !is_folder_name(text, range)
        })
    }
}

/// Whether `range` is a plain word in an absolute path. The path must not change with a password that is the same word.
fn is_folder_name(text: &str, range: &std::ops::Range<usize>) -> bool {
    let is_in_path = |letter: char| letter.is_alphanumeric() || "/._-".contains(letter);
    let before = &text[..range.start];
    let is_word = range.len() <= 12
        && text[range.clone()]
            .chars()
            .all(|letter| letter.is_ascii_lowercase());
    is_word && before.ends_with('/') && {
        let path = &before[before.trim_end_matches(is_in_path).len()..];
        path.starts_with('/') && !path.starts_with("//")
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
