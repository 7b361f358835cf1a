//! Splits HCL into blocks and attributes. Unlike a parser, it also gets through a file with a mistake or with deep nesting.

/// Returns the outermost blocks, attributes or elements of `text`, without comments and heredocs.
pub(super) fn items(mut text: &str) -> Vec<String> {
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
pub(super) fn attributes(text: &str) -> Vec<(String, String)> {
    let inside = text
        .split_once('{')
        .and_then(|(_, rest)| rest.rsplit_once('}'));
    let pair = |item: String| {
        let (key, value) = item.split_once(['=', ':'])?;
        Some((
            key.trim().trim_matches('"').to_owned(),
            value.trim().to_owned(),
        ))
    };
    items(inside.unwrap_or_default().0)
        .into_iter()
        .filter_map(pair)
        .collect()
}

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter))
        .filter(|word| !word.is_empty())
}

/// Returns the texts between quotes.
pub(super) fn strings(text: &str) -> impl Iterator<Item = &str> {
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
    fn braces_in_strings_comments_and_heredocs_do_not_count() {
        let block = "x {\n a = \"\\\"{#\" # {\n /* { */ b = <<-E\n {\n E\n \"c\" = [1,\n2]\n}";
        let pairs = attributes(block)
            .into_iter()
            .map(|(key, value)| key + &value);
        assert_eq!(Vec::from_iter(pairs), ["a\"\\\"{#\"", "bE", "c[1,\n2]"]);
    }
}
