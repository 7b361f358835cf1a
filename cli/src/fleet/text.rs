//! Fits text to a terminal, and asks for confirmations.

use std::io::{self, IsTerminal as _, Write as _};

use super::Result;
use crate::output::{Palette, plain};

const WIDTH: usize = 80;

/// Joins lines, and breaks the long ones between words. Strips control characters, which could be escape sequences.
pub(super) fn wrap(lines: impl IntoIterator<Item = String>) -> String {
    let mut wrapped = Vec::new();
    for line in lines {
        let line = plain(&line);
        let indent = &line[..line.len() - line.trim_start().len()];
        let mut current = indent.to_owned();
        for word in line.split_whitespace() {
            if current.len() > indent.len()
                && current.chars().count() + word.chars().count() >= WIDTH
            {
                wrapped.push(core::mem::replace(&mut current, indent.to_owned()));
            }
            if current.len() > indent.len() {
                current.push(' ');
            }
            current.push_str(word);
        }
        wrapped.push(current);
    }
    wrapped.join("\n")
}

/// Aligns the columns of `rows`, of which the first is the heading. Strips control characters.
pub(super) fn table<Row: AsRef<[String]>>(rows: Vec<Row>) -> String {
    let width = |column: usize| {
        rows.iter()
            .map(|row| row.as_ref()[column].chars().count())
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
            .map(|(cell, width)| format!("{cell:width$}  "))
            .collect();
        plain(cells.trim_end())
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
}
