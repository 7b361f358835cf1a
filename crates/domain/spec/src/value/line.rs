//! Trims single-line values read with `file()`, which keeps the final newline and a Windows byte order mark.

/// Strips surrounding white space and byte order marks.
pub fn trim(text: &str) -> &str {
    text.trim_matches(|letter: char| letter.is_whitespace() || letter == BYTE_ORDER_MARK)
}

/// Strips only a leading byte order mark.
pub fn without_byte_order_mark(text: &str) -> &str {
    text.trim_start_matches(BYTE_ORDER_MARK)
}

/// Some Windows programs write this at the start of a text file.
const BYTE_ORDER_MARK: char = '\u{feff}';

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strips_white_space_and_byte_order_mark() {
        for text in ["a b", "a b\n", "\u{feff}a b\r\n", " \ta b \n\n"] {
            assert_eq!(trim(text), "a b", "{text:?}");
        }
    }
}
