//! The rules for all output: when it has colours, and how foreign text loses its control characters.

use console::{Style, Term};

/// Turns colours on for each stream that is a terminal, unless `NO_COLOR` is set or `TERM` is `dumb`.
pub(crate) fn detect_colors() {
    console::set_colors_enabled(Term::stdout().features().colors_supported());
    console::set_colors_enabled_stderr(Term::stderr().features().colors_supported());
}

/// The styles of the text on one stream.
pub(crate) struct Palette {
    pub(crate) good: Style,
    pub(crate) bad: Style,
    pub(crate) note: Style,
    pub(crate) heading: Style,
}

impl Palette {
    pub(crate) fn new(has_colors: bool) -> Self {
        let bold = Style::new().bold().force_styling(has_colors);
        Self {
            good: bold.clone().green(),
            bad: bold.clone().red(),
            note: bold.clone().yellow(),
            heading: bold,
        }
    }

    pub(crate) fn stdout() -> Self {
        Self::new(console::colors_enabled())
    }

    pub(crate) fn stderr() -> Self {
        Self::new(console::colors_enabled_stderr())
    }
}

/// Replaces control characters with spaces, so that a workload's output or a hold's reason can't send escape sequences
/// to the terminal. Apply a style only afterwards.
pub(crate) fn plain(line: &str) -> String {
    line.replace(char::is_control, " ")
}

/// Formats a document on several lines.
pub(crate) fn json(document: &impl serde::Serialize) -> serde_json::Result<String> {
    serde_json::to_string_pretty(document).map(|text| escape_controls(&text))
}

/// Formats a document on one line.
pub(crate) fn json_line(document: &impl serde::Serialize) -> serde_json::Result<String> {
    serde_json::to_string(document).map(|text| escape_controls(&text))
}

/// Escapes DEL and the C1 controls. JSON allows them in strings, but some terminals obey them.
fn escape_controls(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for letter in json.chars() {
        match letter {
            '\u{7f}'..='\u{9f}' => escaped.push_str(&format!("\\u{:04x}", u32::from(letter))),
            _ => escaped.push(letter),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_keeps_control_characters_only_as_escapes() {
        let text = "é\u{1b}[2J\u{9b}2J\u{7f}";
        let line = json_line(&text).expect("a document");
        assert_eq!(line, r#""é\u001b[2J\u009b2J\u007f""#);
        assert_eq!(json(&text).expect("a document"), line);
    }
}
