//! Parses the responses of Incus: the envelope around each JSON response, and raw responses such as logs.
//! Each request carries one of these parsers. They return an error for any invalid input and never panic.

use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use crate::lenient::null_as_empty;
use crate::operation::Operation;
use crate::request::unescape;
use crate::trust::Peer;

/// An HTTP response with its body, not parsed yet.
pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    /// Whether the body was cut at the request's size limit.
    pub(crate) truncated: bool,
    /// The server's certificate from the TLS handshake.
    pub(crate) peer: Option<Peer>,
}

/// The reason why a response yields no value.
#[derive(Debug)]
pub(crate) enum ResponseError {
    /// The server returned an error.
    Refused { code: u16, message: String },
    /// The response does not match the API.
    Malformed(serde_json::Error),
}

#[derive(Deserialize)]
struct Envelope<'a> {
    #[serde(rename = "type")]
    kind: &'a str,
    #[serde(default, deserialize_with = "null_as_empty")]
    error: String,
    #[serde(default, deserialize_with = "null_as_empty")]
    error_code: u16,
    #[serde(default, deserialize_with = "null_as_empty")]
    operation: String,
    #[serde(default, borrow)]
    metadata: Option<&'a RawValue>,
}

impl Reply {
    /// Returns the ETag, or else an empty text, which Incus takes for no condition.
    pub(crate) fn etag(&self) -> String {
        let tag = self.headers.get(http::header::ETAG);
        tag.and_then(|tag| tag.to_str().ok())
            .unwrap_or_default()
            .to_owned()
    }

    /// Parses the JSON envelope, and fails if it reports an error. HTTP status 200 does not prove success: for
    /// `/1.0/operations/ID/wait`, Incus sends the status before the operation has finished.
    fn envelope(&self) -> Result<Envelope<'_>, ResponseError> {
        let parsed = if self.truncated {
            Err(malformed("the response exceeds the size limit"))
        } else {
            serde_json::from_slice::<Envelope<'_>>(&self.body)
        };
        match parsed {
            Ok(envelope) if envelope.kind == "error" => Err(ResponseError::Refused {
                code: match envelope.error_code {
                    0 => self.status.as_u16(),
                    code => code,
                },
                message: envelope.error,
            }),
            // An error status without Incus's error envelope probably comes from a proxy. Quote the body in the error.
            _ if self.is_refusal() => Err(self.bare_refusal()),
            Ok(envelope) => Ok(envelope),
            Err(error) => Err(ResponseError::Malformed(error)),
        }
    }

    /// Returns the error to report when the server answers a websocket handshake without upgrading the connection.
    pub(crate) fn not_upgraded(&self) -> ResponseError {
        match self.envelope() {
            Err(unusable) => unusable,
            Ok(_) => {
                ResponseError::Malformed(malformed("the server did not upgrade the connection"))
            }
        }
    }

    /// Whether the response comes from Incus rather than from another program or a proxy.
    pub(crate) fn is_from_incus(&self) -> bool {
        self.truncated || serde_json::from_slice::<Envelope<'_>>(&self.body).is_ok()
    }

    fn is_refusal(&self) -> bool {
        !self.status.is_success()
    }

    fn bare_refusal(&self) -> ResponseError {
        let text: String = String::from_utf8_lossy(&self.body)
            .chars()
            .take(300)
            .collect();
        ResponseError::Refused {
            code: self.status.as_u16(),
            message: match text.trim() {
                "" => self.status.to_string(),
                text => text.to_owned(),
            },
        }
    }
}

/// Parses the `metadata` of a synchronous response. A missing field is parsed as `null`.
pub(crate) fn metadata<T: DeserializeOwned>(reply: &Reply) -> Result<T, ResponseError> {
    let envelope = synchronous(reply)?;
    let text = envelope.metadata.map_or("null", RawValue::get);
    serde_json::from_str(text).map_err(ResponseError::Malformed)
}

/// Parses a list. Incus may send `null` for an empty list.
pub(crate) fn list<T: DeserializeOwned>(reply: &Reply) -> Result<Vec<T>, ResponseError> {
    metadata::<Option<Vec<T>>>(reply).map(Option::unwrap_or_default)
}

/// Parses a list of URLs and returns the object name at the end of each.
pub(crate) fn names(reply: &Reply) -> Result<Vec<String>, ResponseError> {
    let addresses: Vec<String> = list(reply)?;
    Ok(addresses.iter().map(|address| name_in(address)).collect())
}

/// Parses a response whose content isn't needed. Fails if Incus started a background operation, which may still run.
pub(crate) fn nothing(reply: &Reply) -> Result<(), ResponseError> {
    synchronous(reply).map(|_| ())
}

/// Parses the operation that a request started. A synchronous response becomes an operation that has already succeeded.
pub(crate) fn operation(reply: &Reply) -> Result<Operation, ResponseError> {
    let envelope = reply.envelope()?;
    match envelope.kind {
        "async" => {}
        "sync" => return Ok(Operation::already_done()),
        _ => {
            return Err(ResponseError::Malformed(malformed(
                "the response has an unknown type",
            )));
        }
    }
    let text = envelope.metadata.map_or("null", RawValue::get);
    let operation: Option<Operation> =
        serde_json::from_str(text).map_err(ResponseError::Malformed)?;
    operation
        .unwrap_or_default()
        .at_address(&envelope.operation)
        .ok_or_else(|| {
            ResponseError::Malformed(malformed("the response has no valid operation URL"))
        })
}

/// Returns the body of a response without an envelope, such as a log, as text.
pub(crate) fn text(reply: &Reply) -> Result<String, ResponseError> {
    raw(reply).map(|body| String::from_utf8_lossy(body).into_owned())
}

/// Returns the raw body of a successful response, such as a file's content. Converts an error status to `Err`.
pub(crate) fn raw(reply: &Reply) -> Result<&Bytes, ResponseError> {
    if reply.is_refusal() {
        return Err(match reply.envelope() {
            Err(ResponseError::Refused { code, message }) => {
                ResponseError::Refused { code, message }
            }
            Ok(_) | Err(ResponseError::Malformed(_)) => reply.bare_refusal(),
        });
    }
    Ok(&reply.body)
}

fn synchronous(reply: &Reply) -> Result<Envelope<'_>, ResponseError> {
    let envelope = reply.envelope()?;
    if envelope.kind != "sync" {
        return Err(ResponseError::Malformed(malformed(
            "expected a synchronous response, but got an operation",
        )));
    }
    Ok(envelope)
}

/// Returns the object name in a URL such as `/1.0/profiles/web?project=homelab`.
fn name_in(address: &str) -> String {
    let path = address.split('?').next().unwrap_or(address);
    unescape(path.rsplit('/').next().unwrap_or(path))
}

pub(crate) fn malformed(message: &str) -> serde_json::Error {
    serde::de::Error::custom(message)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn reply(status: u16, body: &str) -> Reply {
        Reply {
            status: StatusCode::from_u16(status).expect("a status"),
            headers: HeaderMap::new(),
            body: Bytes::copy_from_slice(body.as_bytes()),
            truncated: false,
            peer: None,
        }
    }

    fn refusal<T: std::fmt::Debug>(result: Result<T, ResponseError>) -> (u16, String) {
        match result {
            Err(ResponseError::Refused { code, message }) => (code, message),
            other => panic!("not refused: {other:?}"),
        }
    }

    #[test]
    fn lists_may_be_null_and_keys_unknown() {
        for (body, expected) in [
            (r#"{"type":"sync","metadata":null}"#, vec![]),
            (r#"{"type":"sync"}"#, vec![]),
            (r#"{"type":"sync","metadata":[],"new":{"x":1}}"#, vec![]),
            (
                r#"{"type":"sync","metadata":["/1.0/profiles/app.web.r7?project=p","/1.0/profiles/a%20b"]}"#,
                vec!["app.web.r7", "a b"],
            ),
        ] {
            assert_eq!(names(&reply(200, body)).expect(body), expected);
        }
    }

    #[test]
    fn an_error_is_known_by_its_type_not_by_its_status() {
        let body = r#"{"type":"error","error":"Instance is busy","error_code":400}"#;
        for status in [200, 400, 500] {
            let reply = reply(status, body);
            assert_eq!(refusal(nothing(&reply)), (400, "Instance is busy".into()));
        }
        let uncoded = r#"{"type":"error","error":"no","error_code":0}"#;
        assert_eq!(refusal(nothing(&reply(503, uncoded))), (503, "no".into()));
    }

    #[test]
    fn an_answer_without_envelope_is_quoted_when_it_refuses() {
        let gateway = reply(502, "Bad gateway\n");
        assert_eq!(refusal(nothing(&gateway)), (502, "Bad gateway".into()));
        assert_eq!(refusal(text(&gateway)), (502, "Bad gateway".into()));
        assert_eq!(
            refusal(text(&reply(404, ""))),
            (404, "404 Not Found".into())
        );
        let refused = reply(404, r#"{"type":"error","error":"No log","error_code":404}"#);
        assert_eq!(refusal(text(&refused)), (404, "No log".into()));
    }

    #[test]
    fn a_log_that_looks_like_an_error_is_a_log() {
        let body = r#"{"type":"error","error":"from the app","error_code":500}"#;
        assert_eq!(text(&reply(200, body)).expect("a log"), body);
    }

    #[test]
    fn rejects_malformed_responses() {
        for body in [
            "",
            "[]",
            "{}",
            "null",
            r#"{"type":1}"#,
            r#"{"type":"async"}"#,
        ] {
            assert!(
                matches!(
                    operation(&reply(200, body)),
                    Err(ResponseError::Malformed(_))
                ),
                "{body}"
            );
        }
        let asynchronous = r#"{"type":"async","operation":"/1.0/operations/u"}"#;
        assert!(matches!(
            nothing(&reply(202, asynchronous)),
            Err(ResponseError::Malformed(_))
        ));
        let mut cut = reply(200, r#"{"type":"sync"}"#);
        cut.truncated = true;
        assert!(matches!(nothing(&cut), Err(ResponseError::Malformed(_))));
    }
}
