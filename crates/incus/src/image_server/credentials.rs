//! Encodes registry credentials for our own requests and for pulls by Incus, and redacts them in errors.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderValue;

use crate::error::Error;
use crate::request::escape;

/// The placeholder for a password in messages.
const REDACTED: &str = "(secret)";

/// Only passwords of at least this length are redacted wherever they occur in a message. Redacting a shorter password,
/// such as `ag`, would turn "image" into "im(secret)e" and so reveal the password.
const SHORTEST_REDACTED: usize = 4;

/// A user name and a password. `Debug` shows neither.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    username: String,
    password: String,
}

impl Credentials {
    pub fn new(username: &str, password: &str) -> Self {
        Self {
            username: username.to_owned(),
            password: password.to_owned(),
        }
    }

    /// Returns the `Authorization` header for Basic authentication.
    pub(super) fn header(&self) -> Option<HeaderValue> {
        let mut header = HeaderValue::from_str(&format!("Basic {}", self.basic())).ok()?;
        header.set_sensitive(true);
        Some(header)
    }

    fn basic(&self) -> String {
        STANDARD.encode(format!("{}:{}", self.username, self.password))
    }

    /// Returns `url` with the credentials in it. Incus accepts registry credentials only in the URL.
    pub(crate) fn add_to(&self, url: &str) -> String {
        let (username, password) = (escape(&self.username), escape(&self.password));
        url.replacen("://", &format!("://{username}:{password}@"), 1)
    }

    /// Removes the password from an Incus error, which may quote the URL of a pull.
    pub fn redact(&self, error: &mut Error) {
        match error {
            Error::Refused { message, .. } => self.redact_text(message),
            Error::OperationFailed {
                message, operation, ..
            } => {
                self.redact_text(message);
                self.redact_text(&mut operation.err);
            }
            Error::OperationLost { cause, .. } => self.redact(cause),
            _ => {}
        }
    }

    fn redact_text(&self, text: &mut String) {
        for encode in [escape, escape_as_go] {
            let both = format!("{}:{}", encode(&self.username), encode(&self.password));
            *text = text.replace(&format!("{both}@"), &format!("{REDACTED}@"));
        }
        if self.password.len() >= SHORTEST_REDACTED {
            let password = &self.password;
            for form in [
                &self.basic(),
                &escape(password),
                &escape_as_go(password),
                password,
            ] {
                *text = text.replace(form, REDACTED);
            }
        }
    }
}

/// Escapes a user name or a password as Go does when it prints a parsed URL.
fn escape_as_go(text: &str) -> String {
    let encode = |letter: char| match letter {
        '$' | '&' | '+' | ',' | ';' | '=' => letter.to_string(),
        _ => escape(&letter.to_string()),
    };
    text.chars().map(encode).collect()
}

impl fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(REDACTED)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operation::Operation;

    #[test]
    fn credentials_in_a_url_are_percent_encoded() {
        let url = Credentials::new("me@x", "a:/%b").add_to("https://r.lan/group");
        assert_eq!(url, "https://me%40x:a%3A%2F%25b@r.lan/group");
    }

    #[test]
    fn redacts_every_encoding_of_the_password() {
        let credentials = Credentials::new("me", "hunter2=@");
        for (quoted, expected) in [
            ("https://me:hunter2%3D%40@r", "https://(secret)@r"),
            ("https://me:hunter2=%40@r", "https://(secret)@r"),
            ("hunter2=@, hunter2%3D%40", "(secret), (secret)"),
            ("Basic bWU6aHVudGVyMj1A", "Basic (secret)"),
        ] {
            let mut error = Error::OperationFailed {
                doing: "pulling".to_owned(),
                code: 400,
                message: quoted.to_owned(),
                operation: Box::new(Operation {
                    err: quoted.to_owned(),
                    ..Operation::default()
                }),
            };
            credentials.redact(&mut error);
            assert!(error.to_string().ends_with(expected), "{error}");
            assert!(!format!("{error:?} {credentials:?}").contains("hunter2"));
        }
    }
}
