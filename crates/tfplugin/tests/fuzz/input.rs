//! A fuzz input and its one-line text format, which is used in failure messages and in the list of regression inputs.

use tfplugin::Type;

/// The decoder under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Target {
    Msgpack,
    Json,
    /// A stored state of the current schema version.
    Stored,
    /// A stored state of an older schema version, which goes through the resource's upgrade.
    Older,
    /// A JSON type descriptor.
    Type,
    Number,
    /// A duration in Go's syntax.
    Duration,
}

impl Target {
    pub(crate) const ALL: [Target; 7] = [
        Target::Msgpack,
        Target::Json,
        Target::Stored,
        Target::Older,
        Target::Type,
        Target::Number,
        Target::Duration,
    ];

    pub(crate) fn takes_type(self) -> bool {
        matches!(self, Target::Msgpack | Target::Json)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Target::Msgpack => "msgpack",
            Target::Json => "json",
            Target::Stored => "stored",
            Target::Older => "older",
            Target::Type => "type",
            Target::Number => "number",
            Target::Duration => "duration",
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Input {
    pub(crate) target: Target,
    /// The type to decode `bytes` as. `Dynamic` if `target` needs no type.
    pub(crate) of: Type,
    pub(crate) bytes: Vec<u8>,
}

impl Input {
    /// Formats the target, the type descriptor and the escaped bytes, separated by spaces.
    pub(crate) fn to_line(&self) -> String {
        let (target, of) = (self.target.name(), self.of.to_json());
        format!(
            "{target} {} {}",
            escape(&of.to_string()),
            self.bytes.escape_ascii()
        )
    }

    pub(crate) fn from_line(line: &str) -> Option<Input> {
        let (target, rest) = line.split_once(' ')?;
        let (of, bytes) = rest.split_once(' ')?;
        let target = Target::ALL
            .into_iter()
            .find(|known| known.name() == target)?;
        let of = serde_json::from_slice(&unescape(of)?).ok()?;
        Some(Input {
            target,
            of: Type::from_json(&of).ok()?,
            bytes: unescape(bytes)?,
        })
    }
}

/// Escapes a type descriptor, including spaces in attribute names, because spaces separate the line's fields.
fn escape(description: &str) -> String {
    let escaped = description.as_bytes().escape_ascii().to_string();
    escaped.replace(' ', "\\x20")
}

fn unescape(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        if byte != b'\\' {
            bytes.push(byte);
            continue;
        }
        bytes.push(match rest.next()? {
            b'n' => b'\n',
            b'r' => b'\r',
            b't' => b'\t',
            b'x' => {
                let digits = [rest.next()?, rest.next()?];
                u8::from_str_radix(std::str::from_utf8(&digits).ok()?, 16).ok()?
            }
            itself => itself,
        });
    }
    Some(bytes)
}

#[test]
fn an_input_reads_back_from_its_line() {
    let input = Input {
        target: Target::Json,
        of: Type::object([("a b", Type::list(Type::Number))]),
        bytes: (0..=255).collect(),
    };
    let read = Input::from_line(&input.to_line()).expect("an input");
    assert_eq!((read.of, read.bytes), (input.of, input.bytes));
}
