//! Values of one line as `file()` reads them: with the line break that ends the file, and on Windows a byte order mark.

/// The value without a byte order mark and the white space around it.
pub fn value(text: &str) -> &str {
    text.trim_matches(|letter: char| letter.is_whitespace() || letter == BYTE_ORDER_MARK)
}

/// What Windows programs put in front of a text.
pub(crate) const BYTE_ORDER_MARK: char = '\u{feff}';

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_file_has_around_a_value_is_left_out() {
        for text in ["a b", "a b\n", "\u{feff}a b\r\n", " \ta b \n\n"] {
            assert_eq!(value(text), "a b", "{text:?}");
        }
    }
}
