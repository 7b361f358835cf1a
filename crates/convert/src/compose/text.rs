//! Text after interpolation, which remembers the parts that came from variables.
//! So `${PORT}:80` can be split as `8080:80`, and still be written with `var.port`.

use std::ops::Range;

/// Stands for the value of a variable that is unset or secret. No slice and no message can then reveal a secret.
pub(super) const HIDDEN: char = '\u{fffc}';

/// The position of a variable in the list of all variables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct VariableId(pub(super) usize);

#[derive(Debug, Clone, Default)]
pub(super) struct Text {
    value: String,
    /// In ascending order, without overlaps.
    spans: Vec<Span>,
}

#[derive(Debug, Clone)]
struct Span {
    range: Range<usize>,
    variable: VariableId,
}

pub(super) enum Piece<'a> {
    Literal(&'a str),
    Variable(VariableId),
}

impl From<&str> for Text {
    fn from(value: &str) -> Self {
        Self {
            value: value.to_owned(),
            spans: Vec::new(),
        }
    }
}

impl Text {
    pub(super) fn of_variable(variable: VariableId, value: Option<&str>) -> Self {
        let value = value.map_or_else(|| HIDDEN.to_string(), str::to_owned);
        Self {
            spans: vec![Span {
                range: 0..value.len(),
                variable,
            }],
            value,
        }
    }

    /// Returns the text with the values of its variables, or with [`HIDDEN`] in their place.
    pub(super) fn as_str(&self) -> &str {
        &self.value
    }

    /// Returns the number of bytes that a copy takes.
    pub(super) fn memory(&self) -> usize {
        self.value.len() + size_of_val(self.spans.as_slice())
    }

    /// Returns the text, unless a part of it is hidden.
    pub(super) fn known(&self) -> Option<&str> {
        Some(self.as_str()).filter(|value| !value.contains(HIDDEN))
    }

    pub(super) fn variables(&self) -> impl Iterator<Item = VariableId> {
        self.spans.iter().map(|span| span.variable)
    }

    pub(super) fn pieces(&self) -> Vec<Piece<'_>> {
        let (mut pieces, mut end) = (Vec::new(), 0);
        for span in &self.spans {
            pieces.extend([
                Piece::Literal(&self.value[end..span.range.start]),
                Piece::Variable(span.variable),
            ]);
            end = span.range.end;
        }
        pieces.push(Piece::Literal(&self.value[end..]));
        pieces.retain(|piece| !matches!(piece, Piece::Literal("")));
        pieces
    }

    pub(super) fn push_str(&mut self, text: &str) {
        self.value.push_str(text);
    }

    pub(super) fn push(&mut self, other: &Text) {
        let offset = self.value.len();
        let moved = |span: &Span| Span {
            range: span.range.start + offset..span.range.end + offset,
            variable: span.variable,
        };
        self.spans.extend(other.spans.iter().map(moved));
        self.value.push_str(&other.value);
    }

    /// Returns a part. A variable that the range cuts becomes literal text. Only an empty tail keeps an empty variable.
    pub(super) fn slice(&self, range: Range<usize>) -> Text {
        if range.len() == self.value.len() {
            return self.clone();
        }
        let first = self
            .spans
            .partition_point(|span| span.range.start < range.start);
        let inside = self.spans[first..]
            .iter()
            .take_while(|span| span.range.end <= range.end)
            .filter(|span| !span.range.is_empty() || range.start == self.value.len());
        let moved = |span: &Span| Span {
            range: span.range.start - range.start..span.range.end - range.start,
            variable: span.variable,
        };
        Text {
            spans: inside.map(moved).collect(),
            value: self.value[range].to_owned(),
        }
    }

    /// Returns the text from the byte `start` on.
    pub(super) fn tail(&self, start: usize) -> Text {
        self.slice(start..self.value.len())
    }

    pub(super) fn split_once(&self, separator: char) -> Option<(Text, Text)> {
        self.value
            .find(separator)
            .map(|at| self.split_around(at, separator))
    }

    pub(super) fn rsplit_once(&self, separator: char) -> Option<(Text, Text)> {
        self.value
            .rfind(separator)
            .map(|at| self.split_around(at, separator))
    }

    fn split_around(&self, at: usize, separator: char) -> (Text, Text) {
        (self.slice(0..at), self.tail(at + separator.len_utf8()))
    }

    /// Returns the parts between the characters that `is_separator` accepts, without the empty ones.
    pub(super) fn split(&self, is_separator: impl Fn(char) -> bool) -> Vec<Text> {
        let (mut parts, mut start) = (Vec::new(), 0);
        for (at, separator) in self
            .value
            .match_indices(is_separator)
            .chain([(self.value.len(), "")])
        {
            parts.extend((at > start).then(|| self.slice(start..at)));
            start = at + separator.len();
        }
        parts
    }

    /// Replaces each of the ascending `ranges` with what `replace` returns for its text.
    pub(super) fn replace(
        &self,
        ranges: impl IntoIterator<Item = Range<usize>>,
        mut replace: impl FnMut(Text) -> Text,
    ) -> Text {
        let (mut result, mut end) = (Text::default(), 0);
        for range in ranges {
            if range.start >= end {
                result.push(&self.slice(end..range.start));
                end = range.end;
                result.push(&replace(self.slice(range)));
            }
        }
        result.push(&self.tail(end));
        result
    }

    pub(super) fn join<'a>(parts: impl IntoIterator<Item = &'a Text>, separator: &str) -> Text {
        let mut joined = Text::default();
        for (index, part) in parts.into_iter().enumerate() {
            joined.push_str(if index == 0 { "" } else { separator });
            joined.push(part);
        }
        joined
    }
}
