//! Puts JSON on one line, because Incus allows no line break in a variable.

use crate::compose::text::{HIDDEN, Text};

/// Returns the text on one line, if it is a JSON object or array with several.
pub(super) fn on_one_line(text: &Text) -> Option<Text> {
    let value = text.as_str();
    if !value.contains('\n') || !looks_like_json(value.trim()) {
        return None;
    }
    let lines = Vec::from_iter(
        text.split(|letter| matches!(letter, '\n' | '\r'))
            .iter()
            .map(|line| line.tail(line.as_str().len() - line.as_str().trim_start().len())),
    );
    Some(Text::join(&lines, " "))
}

/// Whether the text has only the words of JSON, inside one pair of brackets. A parser would refuse a hidden value.
fn looks_like_json(text: &str) -> bool {
    let (mut rest, mut depth) = (text, 0_usize);
    while let Some(letter) = rest.chars().next() {
        let length = match letter {
            '{' | '[' => {
                depth += 1;
                Some(1)
            }
            _ if depth == 0 => None,
            '}' | ']' if depth == 1 => return rest.len() == 1,
            '}' | ']' => {
                depth -= 1;
                Some(1)
            }
            '"' => string_length(rest),
            HIDDEN | '0'..='9' | '+' | '-' | '.' | 'e' | 'E' | ':' | ',' => Some(letter.len_utf8()),
            _ if letter.is_ascii_whitespace() => Some(1),
            _ => ["true", "false", "null"]
                .into_iter()
                .find(|word| rest.starts_with(word))
                .map(str::len),
        };
        let Some(length) = length else { break };
        rest = &rest[length..];
    }
    false
}

/// Returns the length of the string that `text` begins with, if it ends on its line.
fn string_length(text: &str) -> Option<usize> {
    let mut is_escaped = false;
    for (at, letter) in text.char_indices().skip(1) {
        match letter {
            '\n' | '\r' => break,
            '"' if !is_escaped => return Some(at + 1),
            _ => is_escaped = letter == '\\' && !is_escaped,
        }
    }
    None
}
