//! Finds secrets by what surrounds them: `://user:SECRET@`, `password=SECRET`, `--token SECRET`.

use std::cmp::Reverse;
use std::ops::Range;

use super::{is_secret, is_secret_name, urls};

/// The programs whose short options take a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::compose) enum Program {
    Mysql,
    RedisCli,
    Other,
}

impl Program {
    pub(in crate::compose) fn of(command: &str) -> Self {
        if command.contains("mysql") || command.contains("mariadb") {
            Self::Mysql
        } else if command.contains("redis-cli") || command.contains("valkey-cli") {
            Self::RedisCli
        } else {
            Self::Other
        }
    }
}

/// Whether the argument after `option` is a secret.
pub(in crate::compose) fn takes_secret(option: &str, program: Program) -> bool {
    let is_option =
        option.starts_with('-') && !option.contains(['=', ' ']) && !option.starts_with("--no-");
    // In `-ppassword` of MySQL, the option has its value already.
    let has_value = program == Program::Mysql && !option.starts_with("--");
    is_option && !has_value && is_secret_name(option)
        || program == Program::RedisCli && option == "-a"
}

/// Returns the places of secrets in ascending order. They may overlap.
pub(in crate::compose) fn find(text: &str, program: Program) -> Vec<Range<usize>> {
    let mut found = [
        in_words(text, program),
        inline_settings(text),
        private_keys(text),
    ]
    .concat();
    found.sort_by_key(|range| (range.start, Reverse(range.end)));
    found
}

fn in_words(text: &str, program: Program) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let (mut start, mut previous) = (0, "");
    for word in text.split_inclusive(char::is_whitespace) {
        let trimmed = word.trim_end();
        if !trimmed.is_empty() {
            let follows_option = takes_secret(previous, program) && !trimmed.starts_with('-')
                || previous.ends_with("Bearer");
            let has_option = program == Program::Mysql && trimmed.starts_with("-p");
            let login = trimmed.find(':').filter(|_| {
                matches!(previous, "-u" | "--user") && text[..start.min(64)].contains("curl")
            });
            let offset = if follows_option {
                Some(0)
            } else if has_option {
                Some(2)
            } else {
                login.map(|colon| colon + 1)
            };
            found.extend(offset.map(|offset| value_at(text, start + offset)));
            found.extend(urls::find(trimmed).map(|range| start + range.start..start + range.end));
            previous = trimmed;
        }
        start += word.len();
    }
    found.extend(assignments(text));
    // `$NAME` is left for the shell of the container.
    found.retain(|range| !range.is_empty() && !text[range.clone()].starts_with('$'));
    found
}

/// Finds the values in `{"password": "x"}`, `['password'] = "x"` and `X-Api-Key: x`, where more text may follow.
fn inline_settings(text: &str) -> Vec<Range<usize>> {
    let (mut found, mut end) = (Vec::new(), 0);
    for (at, separator) in text.match_indices([':', '=']) {
        let before = text[..at].trim_end_matches([' ', '\t', '"', '\'', '\\', ']']);
        let (name, after) = (last_word(before), &text[at + 1..]);
        let is_header = name.starts_with(['X', 'x']) && name[1..].starts_with('-')
            || name.eq_ignore_ascii_case("authorization");
        // `auth:9091` is a host with its port.
        let is_setting = before.len() < at
            || separator == ":" && (is_header || after.starts_with([' ', '"', '\'']));
        // A script compares with `[ "$PASSWORD" = x ]`.
        let is_variable = before[..before.len() - name.len()].ends_with("\"$");
        if at >= end && is_setting && !is_variable && is_secret_name(name) {
            let value = inline_value(text, at + 1);
            let secret = &text[value.clone()];
            end = value.end;
            if !secret.is_empty() && !secret.starts_with('$') && is_secret(name, secret) {
                found.push(value);
            }
        }
    }
    found
}

/// Returns the value that follows `start`, without its quotes and without a scheme such as `Bearer`.
fn inline_value(text: &str, start: usize) -> Range<usize> {
    let rest = text[start..].trim_start_matches([' ', '\t', '>', '[']);
    let quote = ["\"", "'", "\\\""]
        .into_iter()
        .find(|quote| rest.starts_with(quote));
    let rest = &rest[quote.map_or(0, str::len)..];
    let rest = ["Bearer ", "Basic ", "Token "]
        .iter()
        .find_map(|scheme| rest.strip_prefix(scheme))
        .unwrap_or(rest);
    let length = match quote {
        Some(quote) => rest
            .match_indices(quote)
            .map(|(at, _)| at)
            .find(|at| !rest[..*at].ends_with('\\')),
        // The value of a header without a space is one word of a command.
        None if start + rest.len() == text.len() => {
            rest.find([' ', '"', '\'', ',', '{', '}', '\n'])
        }
        None => rest.find(['"', '\'', ',', ';', '{', '}', '\n']),
    };
    let start = text.len() - rest.len();
    start..start + rest[..length.unwrap_or(rest.len())].trim_end().len()
}

/// Like [`find`] for a config file, where a value reaches to the end of its line or its block.
pub(in crate::compose) fn find_in_config(text: &str) -> Vec<Range<usize>> {
    let mut found = private_keys(text);
    let mut start = 0;
    for line in text.split_inclusive('\n') {
        let places = in_words(line, Program::Other).into_iter();
        found.extend(places.map(|range| start + range.start..start + range.end));
        start += line.len();
    }
    let mut end = 0;
    for (at, _) in text.match_indices([':', '=']) {
        let name = last_word(text[..at].trim_end_matches([' ', '\t', '"', '\'', ']']));
        if at >= end && is_secret_name(name) {
            let separator = if text[at..].starts_with("=>") { 2 } else { 1 };
            let value = config_value(text, at + separator);
            let secret = &text[value.clone()];
            end = value.end;
            if !secret.is_empty() && !secret.starts_with('$') && is_secret(name, secret) {
                found.push(value);
            }
        }
    }
    found.sort_by_key(|range| (range.start, Reverse(range.end)));
    found
}

/// Returns the value that follows `start`: up to the closing quote, or else up to a comment or the end of the line.
fn config_value(text: &str, start: usize) -> Range<usize> {
    let rest = text[start..].trim_start_matches([' ', '\t', '{', '[']);
    let start = text.len() - rest.len();
    if let Some(block) = block_scalar(rest) {
        return start + block.start..start + block.end;
    }
    if rest.starts_with(['"', '\'']) {
        return value_at(text, start);
    }
    let mut ends = rest.match_indices(['\n', '#']).map(|(at, _)| at);
    let end = ends.find(|at| rest[*at..].starts_with('\n') || rest[..*at].ends_with(' '));
    start
        ..start
            + rest[..end.unwrap_or(rest.len())]
                .trim_end_matches([' ', '\t', '\r', ','])
                .len()
}

/// Returns the lines of the YAML block that `text` opens with `|` or `>`.
fn block_scalar(text: &str) -> Option<Range<usize>> {
    let (header, body) = text.strip_prefix(['|', '>'])?.split_once('\n')?;
    let rest_of_header = header
        .trim_start_matches(|letter: char| letter.is_ascii_digit() || "+- \r".contains(letter));
    if !rest_of_header.is_empty() && !rest_of_header.starts_with('#') {
        return None;
    }
    let indent = |line: &str| line.len() - line.trim_start().len();
    let depth = indent(body.lines().find(|line| !line.trim().is_empty())?).max(1);
    let lines = body
        .split_inclusive('\n')
        .take_while(|line| line.trim().is_empty() || indent(line) >= depth);
    let block = &body[..lines.map(str::len).sum()];
    let start = text.len() - body.len() + indent(block);
    Some(start..start + block.trim().len())
}

fn last_word(text: &str) -> &str {
    let mut words =
        text.rsplit(|letter: char| !letter.is_ascii_alphanumeric() && !"_.-".contains(letter));
    words.next().unwrap_or_default()
}

/// Finds private keys in the PEM format. A key without its last line reaches to the end of the text.
fn private_keys(text: &str) -> Vec<Range<usize>> {
    const LABEL: &str = "PRIVATE KEY-----";
    let (mut found, mut end) = (Vec::new(), 0);
    let mut labels = text.match_indices(LABEL).map(|(at, _)| at);
    while let Some(first) = labels.next() {
        let start = text[end..first]
            .rfind("-----BEGIN")
            .map_or(first, |at| end + at);
        end = labels.next().map_or(text.len(), |last| last + LABEL.len());
        found.push(start..end);
    }
    found
}

/// Finds the values in `name=value` whose name marks a secret.
fn assignments(text: &str) -> Vec<Range<usize>> {
    let (mut found, mut end) = (Vec::new(), 0);
    for (at, _) in text.match_indices('=') {
        let name = last_word(&text[..at]);
        if at >= end && is_secret_name(name) {
            let value = value_at(text, at + 1);
            end = value.end;
            found.extend(is_secret(name, &text[value.clone()]).then_some(value));
        }
    }
    found
}

/// Returns the value that begins at `start`: up to the closing quote, or else up to the next separator.
fn value_at(text: &str, start: usize) -> Range<usize> {
    let rest = &text[start..];
    if let Some(quote @ ('"' | '\'')) = rest.chars().next() {
        return start + 1
            ..rest[1..]
                .find(quote)
                .map_or(text.len(), |length| start + 1 + length);
    }
    start
        ..rest
            .find(|letter: char| letter.is_whitespace() || "&;\"'".contains(letter))
            .map_or(text.len(), |length| start + length)
}
