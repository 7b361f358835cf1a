//! Removes the quoted output of apps and other programs from a failure message, here called a reason. The status page
//! has no login, and notifications leave the site, so neither may show what a program has printed.

/// The phrases that introduce a program's output in a failure message. The output begins at the next colon.
const INTRODUCTIONS: [&str; 4] = [
    "the health command ",
    "the reload command ",
    " answered ",
    "` has ended with ",
];

/// Removes the escape sequences and control characters of a terminal, except line breaks and tabs.
pub fn printable(output: &str) -> String {
    let (mut text, mut letters) = (String::new(), output.chars().peekable());
    while let Some(letter) = letters.next() {
        if letter == '\u{1b}' && letters.next_if_eq(&'[').is_some() {
            while letters.next_if(|next| (' '..='?').contains(next)).is_some() {}
            letters.next_if(|next| ('@'..='~').contains(next));
        } else if !letter.is_control() || matches!(letter, '\n' | '\t') {
            text.push(letter);
        }
    }
    text
}

/// Returns the first line of `reason`, cut off where it begins to quote a program's output.
pub fn without_output(reason: &str) -> &str {
    let line = reason.lines().next().unwrap_or_default();
    let quotes = INTRODUCTIONS.iter().filter_map(|phrase| {
        let start = line.find(phrase)?;
        Some(start + line[start..].find(':')?)
    });
    &line[..quotes
        .chain(line.find("; its last output"))
        .min()
        .unwrap_or(line.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_of_programs_is_removed_and_our_words_stay() {
        for (reason, rest) in [
            (
                "web-g1: it has ended; its last output:\npassword=1",
                "web-g1: it has ended",
            ),
            (
                "the health command ended with 1: password=1",
                "the health command ended with 1",
            ),
            (
                "the health command did not end within 5s: password=1; its last output:",
                "the health command did not end within 5s",
            ),
            (
                "GET http://10.0.0.2:80/ of web-g1 answered 500: password=1",
                "GET http://10.0.0.2:80/ of web-g1 answered 500",
            ),
            (
                "`restic backup` has ended with 1: password=1",
                "`restic backup` has ended with 1",
            ),
            (
                "starting web-g1: no space left",
                "starting web-g1: no space left",
            ),
        ] {
            assert_eq!(without_output(reason), rest);
        }
    }

    #[test]
    fn colours_and_control_characters_are_removed() {
        assert_eq!(
            printable("\u{1b}[1;31mred\u{1b}[0m\r\n\u{7}\u{9b}é\0\u{1b}"),
            "red\né"
        );
    }
}
