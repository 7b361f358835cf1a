//! Makes names that the provider accepts.

use domain_spec::value::name::{self, NAME_LENGTH};

/// Returns a valid name for an app, a stack or a volume. It leaves room for a number.
pub(super) fn host_label(text: &str, fallback: &str) -> String {
    let words = text
        .split(|letter: char| !letter.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty());
    let mut joined = Vec::from_iter(words).join("-");
    joined.truncate(NAME_LENGTH - 8);
    name::suggest(&joined).unwrap_or_else(|| fallback.to_owned())
}
