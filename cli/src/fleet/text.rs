//! Fits text to a terminal, and asks for confirmations.

use std::io::{self, IsTerminal as _, Write as _};

use console::{Alignment, measure_text_width, pad_str};
use textwrap::{Options, WordSplitter};

use super::Result;
use crate::output::{Palette, plain};

const WIDTH: usize = 80;

/// Joins lines, and breaks the long ones between words. Strips control characters, which could be escape sequences.
pub(super) fn wrap(lines: impl IntoIterator<Item = String>) -> String {
    // A browser breaks the lines itself.
    let width = super::CONSOLE
        .get()
        .map_or(WIDTH, |_| usize::from(u16::MAX));
    let fill = |line: String| {
        let line = plain(&line);
        let indent = &line[..line.len() - line.trim_start().len()];
        // A name or a path stays whole, so that the user can copy it.
        let options = Options::new(width)
            .initial_indent(indent)
            .subsequent_indent(indent)
            .break_words(false)
            .word_splitter(WordSplitter::NoHyphenation);
        textwrap::fill(&Vec::from_iter(line.split_whitespace()).join(" "), options)
    };
    Vec::from_iter(lines.into_iter().map(fill)).join("\n")
}

/// Aligns the columns of `rows`, of which the first is the heading. Strips control characters.
pub(super) fn table<Row: AsRef<[String]>>(rows: Vec<Row>) -> String {
    let width = |column: usize| {
        rows.iter()
            .map(|row| measure_text_width(&plain(&row.as_ref()[column])))
            .max()
            .unwrap_or(0)
    };
    let columns = rows.first().map_or(0, |row| row.as_ref().len());
    let widths = Vec::from_iter((0..columns).map(width));
    let line = |row: &Row| {
        let cells: String = row
            .as_ref()
            .iter()
            .zip(&widths)
            .map(|(cell, width)| {
                pad_str(&plain(cell), width + 2, Alignment::Left, None).into_owned()
            })
            .collect();
        cells.trim_end().to_owned()
    };
    let mut lines = rows.iter().map(line);
    let heading = lines
        .next()
        .map(|line| Palette::stdout().heading.apply_to(line).to_string());
    Vec::from_iter(heading.into_iter().chain(lines)).join("\n")
}

pub(super) fn print(lines: impl IntoIterator<Item = String>) -> Result<()> {
    Ok(writeln!(io::stdout(), "{}", wrap(lines))?)
}

/// Fails unless the user types `name`, or has passed `--yes`.
pub(super) fn confirm(name: &str, has_yes: bool) -> Result<()> {
    if has_yes {
        return Ok(());
    }
    write!(io::stderr(), "Type {name} to continue: ")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    match answer.trim() {
        typed if typed == name => Ok(()),
        "" if !io::stdin().is_terminal() => {
            writeln!(io::stderr())?;
            Err("nothing was changed. In a script, pass --yes".into())
        }
        typed => Err(format!(
            "nothing was changed, because you typed {typed:?} instead of {name:?}"
        )
        .into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_keep_their_indent_and_lose_their_control_characters() {
        let text = wrap([format!("  \x1b[2J{}", "word ".repeat(30))]);
        assert_eq!(text.lines().count(), 2);
        assert!(
            text.lines()
                .all(|line| line.starts_with("  ") && line.len() <= WIDTH),
            "{text}"
        );
        assert!(!text.contains('\x1b'));
    }

    #[test]
    fn a_wide_character_takes_two_columns() {
        let rows = [["NAME", "BY"], ["写真", "a"], ["web", "b"]];
        let text = table(rows.map(|row| row.map(str::to_owned)).to_vec());
        assert!(text.ends_with("\n写真  a\nweb   b"), "{text}");
        assert_eq!(wrap(["写真 ".repeat(20)]).lines().count(), 2);
    }
}
