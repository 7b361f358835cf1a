//! Reads `.env` and the files of `env_file` with the rules of Compose: comments, `export`, quotes and variables.

use std::collections::HashSet;
use std::path::Path;

use super::Context;
use super::interpolate::Scope;
use crate::compose::text::Text;
use crate::input;
use crate::report::{Diagnostic, Location, Result};

/// A variable of a file, or of a list or a mapping in the Compose file.
#[derive(Debug, Clone)]
pub(in crate::compose) struct Pair {
    pub(in crate::compose) key: String,
    /// `None` for a key without `=`.
    pub(in crate::compose) value: Option<Text>,
    pub(in crate::compose) location: Location,
}

/// With `Raw`, a value is the rest of its line, as it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::compose) enum Format {
    Compose,
    Raw,
}

/// The values that a file can use besides those of the project: earlier lines, earlier files, and `environment`.
#[derive(Default)]
pub(in crate::compose) struct Locals {
    pub(in crate::compose) values: Scope,
    /// The names that no line changes.
    fixed: HashSet<String>,
}

impl Locals {
    /// Begins with the values of `environment`, which win over those of the files.
    pub(in crate::compose) fn fixed(pairs: &[Pair]) -> Self {
        let mut locals = Self::default();
        pairs.iter().for_each(|pair| locals.add(pair));
        locals.fixed = locals.values.keys().cloned().collect();
        locals
    }

    fn add(&mut self, pair: &Pair) {
        if let Some(value) = pair
            .value
            .clone()
            .filter(|_| !self.fixed.contains(&pair.key))
        {
            self.values
                .insert(pair.key.clone(), (value, pair.location.clone()));
        }
    }
}

pub(in crate::compose) fn read(
    path: &Path,
    format: Format,
    locals: &mut Locals,
    context: &mut Context<'_>,
) -> Result<Vec<Pair>> {
    parse(
        &input::read_text(context.options.files(), path)?,
        &Location::of_file(path),
        format,
        locals,
        context,
    )
}

pub(in crate::compose) fn parse(
    text: &str,
    file: &Location,
    format: Format,
    locals: &mut Locals,
    context: &mut Context<'_>,
) -> Result<Vec<Pair>> {
    context.charge(text.len(), file)?;
    context.variables.add_env_file(file);
    let mut pairs = Vec::new();
    let (mut rest, mut number) = (text, 1);
    while !rest.is_empty() {
        let location = file.with_line(number);
        let (assignment, behind) =
            assignment(rest, format).map_err(|message| Diagnostic::error(&location, message))?;
        number += rest[..rest.len() - behind.len()].matches('\n').count();
        rest = behind;
        let Some((key, template)) = assignment else {
            continue;
        };
        let value = template
            .map(|template| context.interpolate(&template, &locals.values, &location))
            .transpose()?;
        let pair = Pair {
            key: key.to_owned(),
            value,
            location,
        };
        locals.add(&pair);
        pairs.push(pair);
    }
    Ok(pairs)
}

/// A key, and its value before interpolation.
type Assignment<'a> = (&'a str, Option<String>);

/// Parses one line, or several for a quoted value. Also returns the text after it.
fn assignment(text: &str, format: Format) -> Result<(Option<Assignment<'_>>, &str), &'static str> {
    let (line, next) = split_line(text);
    let statement = line.trim_start();
    let statement = statement
        .strip_prefix("export")
        .filter(|rest| rest.starts_with([' ', '\t']))
        .unwrap_or(statement);
    if statement.trim().is_empty() || statement.starts_with('#') {
        return Ok((None, next));
    }
    let (key, value) = statement
        .split_once(['=', ':'])
        .map_or((statement, None), |(key, value)| (key, Some(value)));
    let key = key.trim();
    if key.is_empty()
        || !key
            .chars()
            .all(|letter| letter.is_alphanumeric() || "_.-[]".contains(letter))
    {
        return Err("The line is no assignment. Write `NAME=value`, or start the line with `#`.");
    }
    let Some(value) = value else {
        return Ok((Some((key, None)), next));
    };
    let start = value.trim_start();
    let (template, next) = match start.chars().next() {
        _ if format == Format::Raw => (value.replace('$', "$$"), next),
        Some(quote @ ('"' | '\'')) => {
            let inside = &text[line.len() - start.len() + 1..];
            let (template, behind) =
                unquote(inside, quote).ok_or("The value has no closing quote.")?;
            (template, behind)
        }
        _ => (
            start
                .split_once(" #")
                .map_or(start, |(value, _)| value)
                .trim_end()
                .to_owned(),
            next,
        ),
    };
    Ok((Some((key, Some(template))), next))
}

fn split_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

/// Reads the three digits of an escape such as `\0101`.
fn octal(text: &str) -> Option<char> {
    let digits = text.get(..3).filter(|digits| !digits.starts_with('+'))?;
    u8::from_str_radix(digits, 8).ok().map(char::from)
}

/// Reads up to the closing quote. Doubles each `$` that starts no variable.
fn unquote(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut template, mut letters) = (String::new(), text.chars());
    loop {
        match (letters.next()?, quote) {
            (letter, _) if letter == quote => return Some((template, letters.as_str())),
            ('\\', _) => match (letters.next()?, quote) {
                (letter, _) if letter == quote => template.push(letter),
                ('n', '"') => template.push('\n'),
                ('r', '"') => template.push('\r'),
                ('t', '"') => template.push('\t'),
                ('a', '"') => template.push('\x07'),
                ('b', '"') => template.push('\x08'),
                ('f', '"') => template.push('\x0c'),
                ('v', '"') => template.push('\x0b'),
                ('0', '"') if let Some(letter) = octal(letters.as_str()) => {
                    template.extend([letter].repeat(if letter == '$' { 2 } else { 1 }));
                    letters.nth(2);
                }
                ('\\', '"') => template.push('\\'),
                ('$', '"') => template.push_str("$$"),
                ('$', _) => template.push_str("\\$$"),
                (letter, _) => template.extend(['\\', letter]),
            },
            ('$', '\'') => template.push_str("$$"),
            (letter, _) => template.push(letter),
        }
    }
}
