//! Finds the no-break spaces that text from a web page has. They look like spaces, but YAML reads them as letters.

use std::collections::BTreeMap;

use crate::report::{Diagnostic, Location};

/// Returns the numbers of the lines with such a space in the indentation, after a dash, or next to the colon of a key.
pub(super) fn find(text: &str) -> BTreeMap<usize, char> {
    (1..)
        .zip(text.lines())
        .filter_map(|(number, line)| Some((number, in_line(line)?)))
        .collect()
}

fn in_line(line: &str) -> Option<char> {
    let content = line.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '-');
    let after_key = content.trim_start_matches(|letter: char| {
        letter.is_ascii_alphanumeric() || "_-.".contains(letter)
    });
    let value = after_key
        .trim_start()
        .strip_prefix(':')
        .map_or(content, str::trim_start);
    line[..line.len() - value.len()]
        .chars()
        .find(|letter| letter.is_whitespace() && !letter.is_ascii())
}

pub(super) fn error(location: &Location, space: char) -> Diagnostic {
    let kind = if matches!(space, '\u{a0}' | '\u{202f}') {
        "no-break"
    } else {
        "special"
    };
    let code = u32::from(space);
    Diagnostic::error(
        location,
        format!(
            "The line has a {kind} space (U+{code:04X}), which YAML reads as a letter. Replace all of them with plain spaces."
        ),
    )
}
