//! Writes Alloy's configuration syntax (River): string literals, lists and blocks.
//! All user input goes through [`quote`], so it can't inject configuration.

use core::fmt::Write as _;

/// Returns `text` as a string literal. Escapes `"` and `\` with a backslash, and every character outside printable
/// ASCII by its code point.
pub(super) fn quote(text: &str) -> String {
    let mut literal = String::with_capacity(text.len() + 2);
    literal.push('"');
    for letter in text.chars() {
        let number = u32::from(letter);
        // Writing into a String cannot fail.
        let _ = match letter {
            '"' | '\\' => write!(literal, "\\{letter}"),
            ' '..='~' => write!(literal, "{letter}"),
            _ if number <= 0xFFFF => write!(literal, "\\u{number:04X}"),
            _ => write!(literal, "\\U{number:08X}"),
        };
    }
    literal.push('"');
    literal
}

pub(super) fn list(expressions: &[String]) -> String {
    format!("[{}]", expressions.join(", "))
}

/// Returns a block with its lines indented.
pub(super) fn block(head: &str, lines: &[String]) -> String {
    let mut text = format!("{head} {{\n");
    for line in lines.iter().flat_map(|lines| lines.lines()) {
        let _ = writeln!(text, "  {line}");
    }
    text.push('}');
    text
}

/// Returns the assignment `name = expression`.
pub(super) fn set(name: &str, expression: &str) -> String {
    format!("{name} = {expression}")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Parses the literal at the start of `text` as Alloy's scanner does. Returns its value and the remaining text.
    fn read(text: &str) -> Option<(String, &str)> {
        let mut letters = text.strip_prefix('"')?.chars();
        let mut read = String::new();
        loop {
            match letters.next()? {
                '"' => return Some((read, letters.as_str())),
                '\n' => return None,
                '\\' => {
                    let digits = match letters.next()? {
                        mark @ ('"' | '\\') => {
                            read.push(mark);
                            continue;
                        }
                        'u' => 4,
                        'U' => 8,
                        _ => return None,
                    };
                    let number: String = letters.by_ref().take(digits).collect();
                    let number = u32::from_str_radix(&number, 16).ok()?;
                    read.push(char::from_u32(number)?);
                }
                letter => read.push(letter),
            }
        }
    }

    proptest! {
        /// A quoted string parses back to the same value, and leaves the text after it intact.
        #[test]
        fn nothing_breaks_out_of_a_literal(text in "\\PC*|[\\x00-\\x1f\"\\\\{}u ]*|.*") {
            let literal = quote(&text);
            let followed = format!("{literal} }}");
            prop_assert_eq!(read(&followed), Some((text, " }")));
            prop_assert!(literal.bytes().all(|byte| (b' '..=b'~').contains(&byte)));
        }
    }

    #[test]
    fn blocks_are_indented() {
        let inner = block("basic_auth", &[set("username", &quote("a\"\nb"))]);
        let outer = block("endpoint", &[set("url", &quote("http://x")), inner]);
        assert_eq!(
            outer,
            "endpoint {\n  url = \"http://x\"\n  basic_auth {\n    username = \"a\\\"\\u000Ab\"\n  }\n}"
        );
    }
}
