//! Parses the URL of a git repository, and splits off its credentials.

use domain_spec::value::name;
use domain_spec::value::url::{REDACTED, redact_logins};
use percent_encoding::percent_decode_str;

/// A git repository. `url` has no secret, so it is safe to print, store and pass as an argument.
pub struct Source {
    pub url: String,
    pub login: Option<Login>,
}

/// The login of an HTTP URL. Either part may be a token, so it has no `Debug`.
pub struct Login {
    /// The scheme and the host, such as `https://git.example.org`.
    pub origin: String,
    pub username: String,
    pub password: String,
}

/// An invalid URL. The messages omit the input, which may hold a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SourceError {
    #[error("the URL of the repository is empty, begins with a hyphen, or has a control character")]
    Malformed,
    #[error(
        "the URL has a /, ? or # in its login, or an @, ? or # after its host. Write them as %2F, %3F, %23 and %40"
    )]
    Ambiguous,
    #[error(
        "git takes a password only from an http:// or https:// URL. Remove it, and use an SSH key"
    )]
    UnusedPassword,
}

impl Source {
    pub fn parse(text: &str) -> Result<Self, SourceError> {
        let text = text.trim();
        if text.is_empty() || text.starts_with('-') || text.contains(char::is_control) {
            return Err(SourceError::Malformed);
        }
        let without_login = Self {
            url: text.to_owned(),
            login: None,
        };
        let Some((scheme, rest)) = text.split_once("://") else {
            return match text.split_once('@') {
                Some((login, _)) if login.contains(':') => Err(SourceError::UnusedPassword),
                _ => Ok(without_login),
            };
        };
        let scheme = scheme.to_ascii_lowercase();
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        if scheme != "file" && (rest.contains(['?', '#']) || path.contains('@')) {
            return Err(SourceError::Ambiguous);
        }
        let Some((login, host)) = authority.rsplit_once('@') else {
            return Ok(without_login);
        };
        match scheme.as_str() {
            "http" | "https" => {}
            _ if login.contains(':') => return Err(SourceError::UnusedPassword),
            _ => return Ok(without_login),
        }
        let (username, password) = login.split_once(':').unwrap_or((login, ""));
        Ok(Self {
            url: format!("{scheme}://{host}{path}"),
            login: Some(Login {
                origin: format!("{scheme}://{host}"),
                username: decode(username)?,
                password: decode(password)?,
            }),
        })
    }

    /// Returns the name of the repository as a valid name, such as `infra` for `git@example.org:home/Infra.git`.
    pub fn name(&self) -> Option<String> {
        self.url
            .rsplit(['/', '\\', ':'])
            .find_map(name::suggest)
            .filter(|suggested| name::check_name(suggested).is_ok())
    }

    /// Removes this source's secret, and the login of every URL, from the output of a program.
    pub fn redact(&self, output: &str) -> String {
        match self.login.as_ref().map(Login::secret) {
            Some(secret) if !secret.is_empty() => redact_logins(&output.replace(secret, REDACTED)),
            _ => redact_logins(output),
        }
    }
}

impl Login {
    /// Returns the password, or the user name if there is no password, because the user name is then a token.
    fn secret(&self) -> &str {
        if self.password.is_empty() {
            &self.username
        } else {
            &self.password
        }
    }
}

/// Percent-decodes part of a login. Refuses control characters, because git reads credentials line by line.
fn decode(text: &str) -> Result<String, SourceError> {
    match percent_decode_str(text).decode_utf8() {
        Ok(decoded) if !decoded.contains(char::is_control) => Ok(decoded.into_owned()),
        _ => Err(SourceError::Malformed),
    }
}
