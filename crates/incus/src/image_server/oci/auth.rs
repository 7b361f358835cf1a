//! Authenticates to a registry, with Basic credentials or with a bearer token.

use http::StatusCode;
use http::header::{AUTHORIZATION, HeaderValue, WWW_AUTHENTICATE};
use serde::Deserialize;

use super::Repository;
use crate::envelope::Reply;
use crate::image_server::fetch::{FetchRequest, fetch_url};
use crate::image_server::{Credentials, Error};
use crate::request::escape;

/// The size limit of a token response. Real tokens have a few kilobytes.
const LARGEST_TOKEN: usize = 256 << 10;

impl Repository {
    /// Returns the `Authorization` header that answers the challenge of a 401, or `None` if the client can't answer it.
    pub(super) async fn authorization(
        &self,
        refusal: &Reply,
    ) -> Result<Option<HeaderValue>, Error> {
        let basic = self.credentials.as_ref().and_then(Credentials::header);
        let challenges = refusal.headers.get_all(WWW_AUTHENTICATE);
        let challenges = || challenges.iter().filter_map(|value| value.to_str().ok());
        let Some(challenge) = challenges().find_map(Challenge::parse) else {
            let is_basic = |text: &str| text.to_ascii_lowercase().starts_with("basic");
            return Ok(basic.filter(|_| challenges().any(is_basic)));
        };
        // Plain HTTP exposes the password and the token, so use an HTTP token server only if the registry itself uses
        // HTTP.
        if !challenge.realm.starts_with("https://") && self.server.starts_with("https://") {
            return Ok(None);
        }
        token(&challenge.url(&self.name), basic).await
    }
}

/// Gets a token, anonymously if there is no `basic` authorization.
async fn token(url: &str, basic: Option<HeaderValue>) -> Result<Option<HeaderValue>, Error> {
    let has_credentials = basic.is_some();
    let mut question = FetchRequest::get(url, LARGEST_TOKEN);
    question
        .headers
        .extend(basic.map(|basic| (AUTHORIZATION, basic)));
    let reply = fetch_url(&question).await?;
    match reply.status {
        StatusCode::UNAUTHORIZED if has_credentials => return Err(Error::WrongLogin),
        status if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => {
            let (url, status) = (url.to_owned(), status.as_u16());
            return Err(Error::Refused { url, status });
        }
        status if !status.is_success() => return Ok(None),
        _ => {}
    }
    #[derive(Deserialize)]
    struct Answer {
        token: Option<String>,
        access_token: Option<String>,
    }
    // Drop the parse error, because it could quote a token.
    let answer: Option<Answer> = serde_json::from_slice(&reply.body).ok();
    let token = answer.and_then(|answer| answer.token.or(answer.access_token));
    let header = token.and_then(|token| HeaderValue::from_str(&format!("Bearer {token}")).ok());
    Ok(header.map(|mut header| {
        header.set_sensitive(true);
        header
    }))
}

/// A bearer challenge, which names the token server.
#[derive(Debug, PartialEq, Eq)]
struct Challenge {
    realm: String,
    service: Option<String>,
}

impl Challenge {
    /// Parses `Bearer realm="…",service="…",scope="…"`.
    fn parse(text: &str) -> Option<Self> {
        let (scheme, mut rest) = text.trim_start().split_once(' ')?;
        if !scheme.eq_ignore_ascii_case("bearer") {
            return None;
        }
        let (mut realm, mut service) = (None, None);
        while let Some((name, behind)) = rest.split_once('=') {
            let (value, next) = match behind.strip_prefix('"') {
                Some(quoted) => quoted.split_once('"')?,
                None => behind.split_once(',').unwrap_or((behind, "")),
            };
            match name.trim_matches([' ', ',']).to_ascii_lowercase().as_str() {
                "realm" => realm = Some(value.to_owned()),
                "service" => service = Some(value.to_owned()),
                _ => {}
            }
            rest = next;
        }
        realm.map(|realm| Self { realm, service })
    }

    /// Returns the URL that requests a pull token for `repository`.
    fn url(&self, repository: &str) -> String {
        let scope = escape(&format!("repository:{repository}:pull"));
        let separator = if self.realm.contains('?') { '&' } else { '?' };
        let service = self.service.iter();
        let service: String = service
            .map(|name| format!("&service={}", escape(name)))
            .collect();
        format!("{}{separator}scope={scope}{service}", self.realm)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_a_bearer_challenge() {
        let challenge = |realm: &str, service: Option<&str>| Challenge {
            realm: realm.to_owned(),
            service: service.map(str::to_owned),
        };
        for (text, expected) in [
            (
                r#"Bearer realm="https://a/t",service="r,s",scope="repository:x:pull""#,
                Some(challenge("https://a/t", Some("r,s"))),
            ),
            (
                r#"bearer service=s, realm="https://a/t?x=1""#,
                Some(challenge("https://a/t?x=1", Some("s"))),
            ),
            (r#"Bearer realm="https://a"#, None),
            (r#"Bearer service="s""#, None),
            (r#"Basic realm="https://a""#, None),
            ("Bearer", None),
            ("", None),
        ] {
            assert_eq!(Challenge::parse(text), expected, "{text}");
        }
        let url = challenge("https://a/t?x=1", Some("r s")).url("org/web");
        assert_eq!(
            url,
            "https://a/t?x=1&scope=repository%3Aorg%2Fweb%3Apull&service=r%20s"
        );
    }
}
