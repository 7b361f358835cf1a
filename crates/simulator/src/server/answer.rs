//! Responses and errors, in the JSON envelope that Incus uses for everything except files and logs.

use bytes::Bytes;
use http::header::{CONNECTION, CONTENT_TYPE, DATE, HeaderName, LOCATION, UPGRADE};
use serde::Serialize;
use serde_json::{Value, json};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) headers: Vec<(HeaderName, String)>,
    pub(super) body: Bytes,
}

/// An API error, with the code and text that Incus uses.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("error {code}: {text}")]
pub(super) struct ApiError {
    pub(super) code: u16,
    pub(super) text: String,
}

pub(super) type HandlerResult = Result<Answer, ApiError>;

/// The start of every synchronous response. The metadata is appended as bytes, because it may be megabytes of JSON that
/// is already serialised.
const SYNC: &str = r#"{"type":"sync","status":"Success","status_code":200,"operation":"","error_code":0,"error":"","metadata":"#;

impl Answer {
    pub(super) fn sync(metadata: &impl Serialize) -> Self {
        // Serialising maps with string keys cannot fail.
        Self::rendered(&[&serde_json::to_vec(metadata).unwrap_or_default()])
    }

    /// Builds a synchronous response whose metadata is these JSON fragments, concatenated.
    pub(super) fn rendered(metadata: &[&[u8]]) -> Self {
        let length: usize = metadata.iter().map(|part| part.len()).sum();
        let mut body = Vec::with_capacity(SYNC.len() + length + 2);
        body.extend_from_slice(SYNC.as_bytes());
        metadata
            .iter()
            .for_each(|part| body.extend_from_slice(part));
        body.extend_from_slice(b"}\n");
        Self::json(200, body.into())
    }

    /// Builds a synchronous response whose metadata is an array of these serialised elements.
    pub(super) fn list<'a>(elements: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut parts: Vec<&[u8]> = vec![b"["];
        for element in elements {
            if parts.len() > 1 {
                parts.push(b",");
            }
            parts.push(element);
        }
        parts.push(b"]");
        Self::rendered(&parts)
    }

    /// Adds the time of the server's clock. Without it, hyper sends the system time.
    pub(super) fn with_date(mut self) -> Self {
        let date = super::clock::timestamp().strftime("%a, %d %b %Y %H:%M:%S GMT");
        self.headers.push((DATE, date.to_string()));
        self
    }

    /// Builds an empty success response.
    pub(super) fn done() -> Self {
        Self::sync(&json!({}))
    }

    /// Builds a 201 response with the URL of the new object.
    pub(super) fn created(address: String) -> Self {
        let mut answer = Self::sync(&Value::Null);
        answer.status = 201;
        answer.headers.push((LOCATION, address));
        answer
    }

    /// Builds a 202 response for the operation at this URL.
    pub(super) fn accepted(address: String, operation: &impl Serialize) -> Self {
        let body = json!({
            "type": "async", "status": "Operation created", "status_code": 100, "operation": address, "error_code": 0,
            "error": "", "metadata": operation,
        });
        let mut answer = Self::json(202, format!("{body}\n").into());
        answer.headers.push((LOCATION, address));
        answer
    }

    /// Builds a response without the JSON envelope.
    pub(super) fn raw(body: Bytes) -> Self {
        Self {
            status: 200,
            headers: vec![(CONTENT_TYPE, "application/octet-stream".to_owned())],
            body,
        }
    }

    /// Builds a 101 response, after which the connection carries `protocol`.
    pub(super) fn upgrade(protocol: &str) -> Self {
        Self {
            status: 101,
            headers: vec![
                (CONNECTION, "Upgrade".to_owned()),
                (UPGRADE, protocol.to_owned()),
            ],
            body: Bytes::new(),
        }
    }

    fn json(status: u16, body: Bytes) -> Self {
        Self {
            status,
            headers: vec![(CONTENT_TYPE, "application/json".to_owned())],
            body,
        }
    }
}

impl ApiError {
    pub(super) fn new(code: u16, text: impl Into<String>) -> Self {
        Self {
            code,
            text: text.into(),
        }
    }

    pub(super) fn answer(&self) -> Answer {
        self.answer_with(self.code)
    }

    /// Builds an error response whose HTTP status may differ from the error code: Incus's `/wait` sends errors as 200.
    pub(super) fn answer_with(&self, status: u16) -> Answer {
        let body = json!({
            "type": "error", "status": "", "status_code": 0, "operation": "", "error_code": self.code, "error": self.text,
            "metadata": null,
        });
        Answer::json(status, format!("{body}\n").into())
    }
}
