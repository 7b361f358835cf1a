//! Writes HCL in the format of `tofu fmt`.

use super::{Block, Expr, Object};
use crate::TfFile;

/// A list or an object that is wider than this gets one line for each element.
const INLINE_WIDTH: usize = 90;

const COMMENT_WIDTH: usize = 110;

pub(crate) fn file(name: &str, blocks: &[Block]) -> TfFile {
    let text = Vec::from_iter(blocks.iter().map(|one| block(one, ""))).join("\n");
    TfFile {
        name: name.to_owned(),
        text,
    }
}

/// Returns `text` as a string of HCL, in which nothing is interpolated.
pub fn quote(text: &str) -> String {
    format!("\"{}\"", escape(text))
}

fn block(one: &Block, indent: &str) -> String {
    let inner = format!("{indent}  ");
    let labels: String = one
        .labels
        .iter()
        .map(|label| format!(" \"{}\"", escape(label)))
        .collect();
    let mut parts =
        Vec::from_iter((!one.body.is_empty()).then(|| attributes(&one.body, &inner, true)));
    parts.extend(one.blocks.iter().map(|nested| block(nested, &inner)));
    let body = if parts.is_empty() {
        String::new()
    } else {
        format!("\n{}{indent}", parts.join("\n"))
    };
    format!(
        "{}{indent}{}{labels} {{{body}}}\n",
        comments(&one.comments, indent),
        one.kind
    )
}

/// Writes one attribute per line. With `is_spaced`, blank lines surround those that need several lines.
fn attributes(object: &Object, indent: &str, is_spaced: bool) -> String {
    let rows: Vec<_> = object
        .iter()
        .map(|one| {
            (
                comments(&one.comments, indent),
                key(&one.key),
                expression(&one.value, indent),
            )
        })
        .collect();
    // `tofu fmt` aligns neighbours. A comment or a value on several lines ends the group.
    let groups = rows.chunk_by(|(_, _, above), (comment, _, below)| {
        comment.is_empty() && !above.contains('\n') && !below.contains('\n')
    });
    let groups = groups.map(|group| {
        let width = group.iter().map(|(_, key, _)| key.len()).max().unwrap_or(0);
        let line = |(comment, key, value): &(String, String, String)| {
            format!(
                "{comment}{indent}{key}{} = {value}\n",
                " ".repeat(width - key.len())
            )
        };
        group.iter().map(line).collect::<String>()
    });
    Vec::from_iter(groups).join(if is_spaced { "\n" } else { "" })
}

/// Writes a key in ASCII, so that its length is its width.
fn key(key: &Expr) -> String {
    let is_bare = |text: &str| {
        text.starts_with(|letter: char| letter.is_ascii_alphabetic() || letter == '_')
            && text
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || "_-".contains(letter))
            && !matches!(text, "for" | "null" | "true" | "false")
    };
    let written = match key {
        Expr::String(text) if is_bare(text) => text.clone(),
        _ => match expression(key, "") {
            quoted if quoted.starts_with('"') => quoted,
            other => format!("({other})"),
        },
    };
    written
        .chars()
        .map(|letter| {
            if letter.is_ascii() {
                letter.to_string()
            } else {
                unicode_escape(letter)
            }
        })
        .collect()
}

pub(super) fn expression(value: &Expr, indent: &str) -> String {
    let inner = format!("{indent}  ");
    let fits = |text: &String| text.len() <= INLINE_WIDTH && !text.contains('\n');
    match value {
        Expr::String(text) => format!("\"{}\"", escape(text)),
        Expr::Number(number) => number.to_string(),
        Expr::Bool(value) => value.to_string(),
        Expr::Code(code) => code.clone(),
        Expr::Template(parts) => template(parts),
        Expr::Call(name, arguments) => {
            format!(
                "{name}({})",
                Vec::from_iter(arguments.iter().map(|one| expression(one, indent))).join(", ")
            )
        }
        Expr::IfNull(parts) => {
            let [value, then, otherwise] = parts.each_ref().map(|one| expression(one, indent));
            format!("{value} == null ? {then} : {otherwise}")
        }
        Expr::List(items) => {
            let items = Vec::from_iter(items.iter().map(|item| expression(item, &inner)));
            let lines = || String::from_iter(items.iter().map(|item| format!("{inner}{item},\n")));
            Some(format!("[{}]", items.join(", ")))
                .filter(fits)
                .unwrap_or_else(|| format!("[\n{}{indent}]", lines()))
        }
        Expr::Object(object) if object.is_empty() => "{}".to_owned(),
        Expr::Object(object) => {
            let is_short =
                object.iter().count() <= 3 && object.iter().all(|one| one.comments.is_empty());
            let pairs = object
                .iter()
                .map(|one| format!("{} = {}", key(&one.key), expression(&one.value, indent)));
            let inline = is_short.then(|| format!("{{ {} }}", Vec::from_iter(pairs).join(", ")));
            inline
                .filter(fits)
                .unwrap_or_else(|| format!("{{\n{}{indent}}}", attributes(object, &inner, false)))
        }
    }
}

fn template(parts: &[Expr]) -> String {
    let is_text = |part: &Expr| matches!(part, Expr::String(_));
    let parts = Vec::from_iter(
        parts
            .iter()
            .filter(|part| !matches!(part, Expr::String(text) if text.is_empty())),
    );
    if let [only] = parts[..] {
        return expression(only, "");
    }
    let mut written = String::new();
    // Neighbouring texts are escaped together, because `$` and `{` may be in different ones.
    for run in parts.chunk_by(|left, right| is_text(left) && is_text(right)) {
        let mut text = String::new();
        for part in run {
            match part {
                Expr::String(more) => text.push_str(more),
                _ => {
                    // `$${` would be an escape.
                    let dollars = written.len() - written.trim_end_matches('$').len();
                    written.truncate(written.len() - dollars);
                    written.push_str(&unicode_escape('$').repeat(dollars));
                    written.push_str(&format!("${{{}}}", expression(part, "")));
                }
            }
        }
        written.push_str(&escape(&text));
    }
    format!("\"{written}\"")
}

/// Escapes text for a quoted string, so that OpenTofu evaluates nothing in it.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for (position, letter) in text.char_indices() {
        let next = || &text.as_bytes()[position + 1..];
        match letter {
            '"' | '\\' => escaped.extend(['\\', letter]),
            '\n' => escaped.push_str("\\n"),
            '\t' => escaped.push_str("\\t"),
            '$' | '%' if next().starts_with(b"{") => {
                // Parsers disagree about `$$${`.
                if escaped.ends_with(letter) {
                    escaped.push_str(&unicode_escape(letter));
                } else {
                    escaped.extend([letter, letter]);
                }
            }
            _ if letter.is_control() => escaped.push_str(&unicode_escape(letter)),
            _ => escaped.push(letter),
        }
    }
    escaped
}

fn unicode_escape(letter: char) -> String {
    match u32::from(letter) {
        code @ ..=0xffff => format!("\\u{code:04x}"),
        code => format!("\\U{code:08x}"),
    }
}

/// Writes each comment on lines of its own. Line breaks and other control characters in it become spaces.
fn comments(texts: &[String], indent: &str) -> String {
    let mut written = String::new();
    for text in texts {
        let mut line = String::new();
        for word in text
            .split(|letter: char| letter.is_whitespace() || letter.is_control())
            .filter(|word| !word.is_empty())
        {
            if !line.is_empty() && line.len() + word.len() > COMMENT_WIDTH {
                written.push_str(&format!("{indent}#{line}\n"));
                line.clear();
            }
            line.extend([" ", word]);
        }
        written.push_str(&format!("{indent}#{line}\n"));
    }
    written
}
