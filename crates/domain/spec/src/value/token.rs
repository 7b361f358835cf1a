//! Decodes the join tokens that `incus cluster add` prints, which are base64 of JSON. A token is a credential, so the
//! result omits its secret, and errors never quote any part of it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};

use crate::value::line;

/// The maximum token length. Real tokens have a few hundred characters, or more in a large cluster.
pub const MAX_LENGTH: usize = 64 * 1024;

/// The public fields of a join token. The secret is omitted on purpose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinToken {
    /// The member name that the token was issued for. Incus doesn't enforce this name.
    pub server_name: String,
    /// The SHA-256 of the cluster certificate, in lower-case hexadecimal.
    pub fingerprint: String,
    /// The addresses of the cluster members, each as `address:port`.
    pub addresses: Vec<String>,
    /// The expiry time as Incus wrote it (RFC 3339).
    pub expires_at: String,
}

/// The reason why a join token is invalid. The messages never quote the token.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("The token is empty")]
    Empty,
    #[error("The token has {length} characters, and no token has more than {MAX_LENGTH}")]
    TooLong { length: usize },
    #[error("The token is not base64: character {position} of {length} is invalid")]
    Character {
        /// The position of the invalid character, counted from 1.
        position: usize,
        length: usize,
    },
    /// The length or the padding is not valid base64.
    #[error(
        "The token is incomplete: its length of {length} characters or its padding is not valid for base64"
    )]
    CutOff { length: usize },
    #[error("The token decodes to {length} bytes that are not JSON")]
    NotJson { length: usize },
    #[error("The JSON in the token is {found} instead of an object")]
    NotAnObject { found: &'static str },
    #[error(
        "The token adds a client to the trust store (`incus config trust add`). For a join token, run `incus cluster \
         add NAME`"
    )]
    TrustToken,
    #[error("The token has no field {field}")]
    Missing { field: &'static str },
    #[error("The field {field} of the token is {found} instead of {expected}")]
    WrongType {
        field: &'static str,
        found: &'static str,
        expected: &'static str,
    },
    #[error("The field {field} of the token is empty")]
    EmptyField { field: &'static str },
    #[error("The fingerprint in the token is not 64 hexadecimal digits")]
    Fingerprint,
}

impl JoinToken {
    /// Decodes a token in linear time. Ignores surrounding white space and line breaks, as Incus does.
    pub fn decode(text: &str) -> Result<JoinToken, Error> {
        if text.len() > MAX_LENGTH {
            let length = text.chars().count();
            return Err(Error::TooLong { length });
        }
        let fields = fields(&decode_base64(text)?)?;
        if !fields.contains_key("server_name") && fields.contains_key("client_name") {
            return Err(Error::TrustToken);
        }
        // Incus refuses a token without a secret. So check that the secret exists, but don't keep its value.
        non_empty(&fields, "secret")?;
        Ok(JoinToken {
            server_name: non_empty(&fields, "server_name")?.to_owned(),
            fingerprint: fingerprint(&fields)?,
            addresses: addresses(&fields)?,
            expires_at: non_empty(&fields, "expires_at")?.to_owned(),
        })
    }
}

fn decode_base64(text: &str) -> Result<Vec<u8>, Error> {
    let trimmed = line::trim(text).chars();
    let characters: Vec<char> = trimmed.filter(|one| !matches!(one, '\r' | '\n')).collect();
    let length = characters.len();
    if length == 0 {
        return Err(Error::Empty);
    }
    let belongs = |one: &char| matches!(one, 'A'..='Z' | 'a'..='z' | '0'..='9' | '+' | '/' | '=');
    if let Some(index) = characters.iter().position(|one| !belongs(one)) {
        let position = index + 1;
        return Err(Error::Character { position, length });
    }
    let text: String = characters.into_iter().collect();
    // Drop the decoder's error, which would show a byte of the token.
    STANDARD.decode(text).map_err(|_| Error::CutOff { length })
}

fn fields(bytes: &[u8]) -> Result<Map<String, Value>, Error> {
    // Drop the parser's error, which might quote the secret.
    match serde_json::from_slice(bytes) {
        Ok(Value::Object(fields)) => Ok(fields),
        Ok(other) => Err(Error::NotAnObject {
            found: type_name(&other),
        }),
        Err(_) => Err(Error::NotJson {
            length: bytes.len(),
        }),
    }
}

fn non_empty<'a>(fields: &'a Map<String, Value>, field: &'static str) -> Result<&'a str, Error> {
    match fields.get(field) {
        None => Err(Error::Missing { field }),
        Some(Value::String(text)) if text.is_empty() => Err(Error::EmptyField { field }),
        Some(Value::String(text)) => Ok(text),
        Some(other) => Err(Error::WrongType {
            field,
            found: type_name(other),
            expected: "a string",
        }),
    }
}

fn fingerprint(fields: &Map<String, Value>) -> Result<String, Error> {
    let text = non_empty(fields, "fingerprint")?;
    let is_digest = text.len() == 64 && text.chars().all(|digit| digit.is_ascii_hexdigit());
    if is_digest {
        Ok(text.to_lowercase())
    } else {
        Err(Error::Fingerprint)
    }
}

fn addresses(fields: &Map<String, Value>) -> Result<Vec<String>, Error> {
    let field = "addresses";
    let wrong = |found: &Value| Error::WrongType {
        field,
        found: type_name(found),
        expected: "a list of strings",
    };
    let list = match fields.get(field) {
        None => return Err(Error::Missing { field }),
        Some(Value::Array(list)) if list.is_empty() => return Err(Error::EmptyField { field }),
        Some(Value::Array(list)) => list,
        Some(other) => return Err(wrong(other)),
    };
    let address = |one: &Value| match one {
        Value::String(text) => Ok(text.clone()),
        _ => Err(Error::WrongType {
            field,
            found: "a list with other values",
            expected: "a list of strings",
        }),
    };
    list.iter().map(address).collect()
}

/// Returns the name of the value's type for a message.
fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a bool",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    }
}

#[cfg(test)]
mod tests;
