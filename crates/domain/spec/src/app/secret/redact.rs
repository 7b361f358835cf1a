//! Redacts secrets in a workload's output before it reaches the rollout record, the state or a diagnostic.
//! A secret that the workload prints encoded or in fragments is not detected.

use super::{REDACTED, Secrets};

/// Secrets shorter than this are not redacted, because they would match ordinary text.
const MIN_SECRET_LENGTH: usize = 4;

/// The lines of a multi-line secret are also redacted one by one. Lines shorter than this are skipped, because they
/// could match ordinary text.
const MIN_LINE_LENGTH: usize = 16;

/// Replaces every secret of at least four characters in `text` with a placeholder.
pub fn redact(text: &str, secrets: &Secrets) -> String {
    let values = || secrets.values().map(super::Secret::expose);
    let lines = values()
        .filter(|value| value.contains('\n'))
        .flat_map(str::lines)
        .filter(|line| line.chars().count() >= MIN_LINE_LENGTH && !line.starts_with("-----"));
    let mut hidden: Vec<&str> = values()
        .filter(|value| value.chars().count() >= MIN_SECRET_LENGTH)
        .chain(lines)
        .collect();
    // Try the longest first, because one value may contain another.
    hidden.sort_by_key(|value| core::cmp::Reverse(value.len()));
    let mut told = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(letter) = rest.chars().next() {
        match hidden.iter().find(|value| rest.starts_with(**value)) {
            Some(value) => {
                told.push_str(REDACTED);
                rest = &rest[value.len()..];
            }
            None => {
                told.push(letter);
                rest = &rest[letter.len_utf8()..];
            }
        }
    }
    told
}
