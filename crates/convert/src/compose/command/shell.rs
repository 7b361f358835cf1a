//! Splits and writes shell commands.

use crate::compose::app::App;
use crate::compose::context::Context;
use crate::compose::text::{Piece, Text};

/// Splits a command into words as Compose does: with quotes and backslashes, and up to the first operator of a shell.
/// Also returns whether there was such an operator. Fails if a quote is not closed.
pub(super) fn split(command: &Text) -> Option<(Vec<Text>, bool)> {
    let text = command.as_str();
    let (mut words, mut word) = (Vec::new(), None::<Text>);
    let (mut quote, mut closing, mut start) = (None, None, 0);
    let mut letters = text.char_indices().chain([(text.len(), ' ')]);
    while let Some((at, letter)) = letters.next() {
        // Compose runs no `$(…)` and no `` `…` ``, but keeps each in one word.
        match (letter, quote, closing) {
            (_, None, Some(end)) if letter == end => closing = None,
            ('`', None, None) => closing = Some('`'),
            ('(', None, None) if text[..at].ends_with('$') => closing = Some(')'),
            _ => {}
        }
        let is_end = quote.is_none()
            && (closing.is_none() || at == text.len())
            && " \t\r\n;&|<>".contains(letter);
        let is_quote = quote == Some(letter) || quote.is_none() && "\"'".contains(letter);
        let is_escape = letter == '\\' && quote != Some('\'');
        if !(is_end || is_quote || is_escape) {
            continue;
        }
        if at > start || !is_end {
            word.get_or_insert_default().push(&command.slice(start..at));
        }
        start = at + 1;
        if is_end {
            // The 2 of `2>` belongs to the operator.
            let is_stream = |word: &Text| {
                letter == '>'
                    && word
                        .as_str()
                        .starts_with(|first: char| first.is_ascii_digit())
            };
            words.extend(word.take().filter(|word| !is_stream(word)));
            if !letter.is_whitespace() {
                return Some((words, true));
            }
        } else if is_quote {
            quote = quote.xor(Some(letter));
        } else {
            let (at, letter) = letters.next().filter(|(at, _)| *at < text.len())?;
            if matches!(letter, 't' | 'n') {
                word.get_or_insert_default()
                    .push_str(if letter == 't' { "\t" } else { "\n" });
                start = at + 1;
            }
        }
    }
    quote.is_none().then_some((words, false))
}

/// Returns the position of the script in `sh -c SCRIPT`.
pub(super) fn script_index(words: &[Text]) -> Option<usize> {
    let is_shell = |word: &Text| {
        matches!(
            word.as_str().rsplit('/').next(),
            Some("sh" | "bash" | "ash" | "dash")
        )
    };
    let shell = words.iter().position(is_shell)?;
    let mut options = words[shell + 1..]
        .iter()
        .map(Text::as_str)
        .take_while(|word| word.starts_with('-'));
    let index =
        shell + 2 + options.position(|option| !option.starts_with("--") && option.contains('c'))?;
    (index < words.len()).then_some(index)
}

/// If only the script of a shell has secrets, replaces them with environment variables, and returns `true`.
pub(in crate::compose) fn move_script_secrets(
    words: &mut [Text],
    app: &mut App<'_>,
    context: &mut Context<'_>,
) -> bool {
    let Some(index) = script_index(words) else {
        return false;
    };
    if words
        .iter()
        .enumerate()
        .any(|(other, word)| other != index && context.variables.has_secret(word))
    {
        return false;
    }
    words[index] = with_environment(&words[index], app, context);
    true
}

/// Returns `sh -c "PREFIX WORDS"`, with environment variables in the place of the secrets.
pub(in crate::compose) fn wrap(
    prefix: &str,
    words: &[Text],
    app: &mut App<'_>,
    context: &mut Context<'_>,
) -> Vec<Text> {
    let script = Text::join(
        &Vec::from_iter([prefix.into()].into_iter().chain(words.iter().map(quote))),
        " ",
    );
    vec![
        "sh".into(),
        "-c".into(),
        with_environment(&script, app, context),
    ]
}

fn quote(word: &Text) -> Text {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./:=,@".contains(letter);
    if !word.as_str().is_empty()
        && word.as_str().chars().all(is_plain)
        && word.variables().next().is_none()
    {
        return word.clone();
    }
    let special = word
        .as_str()
        .match_indices(['"', '\\', '$', '`'])
        .map(|(at, _)| at..at + 1);
    let escaped = word.replace(special, |letter| {
        Text::from(format!("\\{}", letter.as_str()).as_str())
    });
    Text::join(&["\"".into(), escaped, "\"".into()], "")
}

/// Replaces each secret of a script with an environment variable, and adds that to the app's secrets.
fn with_environment(script: &Text, app: &mut App<'_>, context: &mut Context<'_>) -> Text {
    let (mut result, mut quote) = (Text::default(), None);
    for piece in script.pieces() {
        match piece {
            Piece::Literal(literal) => {
                quote = open_quote(literal, quote);
                result.push_str(literal);
            }
            Piece::Variable(id) if context.variables.is_secret(id) => {
                let name = format!("SECRET_{}", context.variables.name(id).to_uppercase());
                app.secrets()
                    .set(&name, context.variables.expr(&context.variables.text(id)));
                result.push_str(&match quote {
                    Some('"') => format!("${{{name}}}"),
                    Some(_) => format!("'\"${name}\"'"),
                    None => format!("\"${name}\""),
                });
            }
            Piece::Variable(id) => result.push(&context.variables.text(id)),
        }
    }
    result
}

/// Returns the quote that is open after `text`, if `quote` was open before it.
fn open_quote(text: &str, mut quote: Option<char>) -> Option<char> {
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            ('\\', None | Some('"')) => drop(letters.next()),
            ('"' | '\'', None) => quote = Some(letter),
            _ if quote == Some(letter) => quote = None,
            _ => {}
        }
    }
    quote
}
