//! Splits HCL into blocks and attributes. Unlike a parser, it also gets through a file with a mistake or with deep nesting.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;

const MAX_BYTES: u64 = 64 << 20;

/// A block of the user's HCL.
#[derive(Debug)]
pub struct Block {
    text: String,
    attributes: BTreeMap<String, String>,
}

impl Block {
    /// Returns the type and the labels.
    pub fn header(&self) -> Vec<&str> {
        words(self.text.split('{').next().unwrap_or_default()).collect()
    }

    /// Returns the expression of an attribute, or "" if the block lacks it.
    pub fn code(&self, key: &str) -> &str {
        self.attributes.get(key).map_or("", String::as_str)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &String> {
        self.attributes.keys()
    }

    /// Returns the blocks inside this one.
    pub fn blocks(&self) -> Vec<Self> {
        blocks(inside(&self.text))
    }
}

/// Returns the outermost blocks of `text`.
pub fn blocks(text: &str) -> Vec<Block> {
    let is_block = |item: &String| {
        item.split_once('{')
            .is_some_and(|(header, _)| !header.contains('='))
    };
    let block = |text: String| Block {
        attributes: attributes(&text).into_iter().collect(),
        text,
    };
    items(text)
        .into_iter()
        .filter(is_block)
        .map(block)
        .collect()
}

/// Returns the name and the text of each file that OpenTofu reads in `folder`. One in JSON has no block with a header.
pub fn read_folder(folder: &Path) -> io::Result<BTreeMap<String, String>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder)?.flatten() {
        let (name, path) = (
            entry.file_name().to_string_lossy().into_owned(),
            entry.path(),
        );
        let stem = name.trim_end_matches(".json");
        if (stem.ends_with(".tf") || stem.ends_with(".tofu"))
            && !name.starts_with('.')
            && path.is_file()
        {
            let text =
                read_file(&path).map_err(|error| io::Error::other(format!("{name}: {error}")))?;
            files.insert(name, text);
        }
    }
    Ok(files)
}

pub(crate) fn read_file(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    if File::open(path)?
        .take(MAX_BYTES + 1)
        .read_to_end(&mut bytes)? as u64
        > MAX_BYTES
    {
        return Err(io::Error::other(
            "the file is larger than the limit of 64 MiB",
        ));
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Returns the text between the outermost braces.
fn inside(text: &str) -> &str {
    let parts = text
        .split_once('{')
        .and_then(|(_, rest)| rest.rsplit_once('}'));
    parts.unwrap_or_default().0
}

/// Returns the outermost blocks, attributes or elements of `text`, without comments and heredocs.
fn items(mut text: &str) -> Vec<String> {
    let (mut items, mut item, mut depth) = (Vec::new(), String::new(), 0_usize);
    while let Some(first) = text.chars().next() {
        if let Some(length) = skipped_length(text) {
            text = &text[length..];
            continue;
        }
        let length = if first == '"' {
            string_length(text)
        } else {
            first.len_utf8()
        };
        match first {
            '{' | '[' | '(' => depth += 1,
            '}' | ']' | ')' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth == 0 && matches!(first, '\n' | ',') {
            items.push(std::mem::take(&mut item));
        } else {
            item += &text[..length];
        }
        text = &text[length..];
    }
    items.push(item);
    items
}

/// Returns the keys and the values between the braces of a block or an object.
pub(crate) fn attributes(text: &str) -> Vec<(String, String)> {
    let pair = |item: String| {
        let (key, value) = item.split_once(['=', ':'])?;
        Some((
            key.trim().trim_matches('"').to_owned(),
            value.trim().to_owned(),
        ))
    };
    items(inside(text)).into_iter().filter_map(pair).collect()
}

pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter))
        .filter(|word| !word.is_empty())
}

/// Returns the texts between quotes.
pub(crate) fn strings(text: &str) -> impl Iterator<Item = &str> {
    text.split('"').skip(1).step_by(2)
}

/// Returns the length of the comment or the heredoc with which `text` begins.
fn skipped_length(text: &str) -> Option<usize> {
    if text.starts_with('#') || text.starts_with("//") {
        return Some(text.find('\n').unwrap_or(text.len()));
    }
    if text.starts_with("/*") {
        return Some(text.find("*/").map_or(text.len(), |end| end + 2));
    }
    let mark = text
        .strip_prefix("<<")?
        .lines()
        .next()?
        .trim_start_matches('-')
        .trim();
    let lines = text
        .split_inclusive('\n')
        .take_while(|line| line.trim() != mark);
    Some(lines.map(str::len).sum())
}

/// A string without an end stops at the end of its line.
fn string_length(text: &str) -> usize {
    let mut letters = text.char_indices().skip(1);
    while let Some((position, letter)) = letters.next() {
        match letter {
            '"' | '\n' => return position + 1,
            '\\' => _ = letters.next(),
            _ => {}
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_or_a_comment_is_no_block() {
        let found = blocks("/*\na {}\n*/\nterraform {\n x = {}\n backend \"s3\" {}\n}");
        let inner = found[0].blocks();
        assert_eq!((found.len(), found[0].code("x"), inner.len()), (1, "{}", 1));
        assert_eq!(inner[0].header(), ["backend", "s3"]);
    }

    #[test]
    fn braces_in_strings_comments_and_heredocs_do_not_count() {
        let block = "x {\n a = \"\\\"{#\" # {\n /* { */ b = <<-E\n {\n E\n \"c\" = [1,\n2]\n}";
        let pairs = attributes(block)
            .into_iter()
            .map(|(key, value)| key + &value);
        assert_eq!(Vec::from_iter(pairs), ["a\"\\\"{#\"", "bE", "c[1,\n2]"]);
    }
}
