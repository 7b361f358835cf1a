//! [`Request`] describes one request to Incus and carries the parser for its response. Building a request does no I/O.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::envelope::{Reply, ResponseError};
pub use crate::file_body::FileBody;

/// The default response timeout. While one member is dead, the others take 10 to 40 seconds to return an error.
/// The timeout is longer than that, so that the user sees the error from Incus.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// The default size limit of a response. A list of a thousand profiles has 2 MB.
const MAX_RESPONSE_SIZE: usize = 256 << 20;

/// A request whose response is parsed as a `T`.
///
/// `Debug` and `Display` print only method, path and query, because the body may contain secrets.
pub struct Request<T> {
    pub(crate) method: Method,
    path: String,
    query: Vec<(&'static str, String)>,
    pub(crate) headers: HeaderMap,
    body: Body,
    /// The packets to send after the server has switched to SFTP.
    pub(crate) sftp: Vec<Bytes>,
    doing: String,
    pub(crate) response_timeout: Duration,
    pub(crate) max_response_size: usize,
    pub(crate) read: Read<T>,
}

/// A parser for a response.
pub(crate) type Read<T> = fn(&Reply) -> Result<T, ResponseError>;

#[derive(Clone, PartialEq)]
pub enum Body {
    Empty,
    Json(serde_json::Value),
    /// Raw bytes, such as a file or an image.
    Raw(Bytes),
    File(FileBody),
}

impl<T> Request<T> {
    /// Creates a request without a body. `doing` describes it in errors, such as "reading instance web".
    pub(crate) fn new(
        method: Method,
        path: String,
        doing: impl Into<String>,
        read: Read<T>,
    ) -> Self {
        Self {
            method,
            path,
            query: Vec::new(),
            headers: HeaderMap::new(),
            body: Body::Empty,
            sftp: Vec::new(),
            doing: doing.into(),
            response_timeout: RESPONSE_TIMEOUT,
            max_response_size: MAX_RESPONSE_SIZE,
            read,
        }
    }

    pub(crate) fn get(path: String, doing: impl Into<String>, read: Read<T>) -> Self {
        Self::new(Method::GET, path, doing, read)
    }

    pub(crate) fn post(path: String, doing: impl Into<String>, read: Read<T>) -> Self {
        Self::new(Method::POST, path, doing, read)
    }

    pub(crate) fn put(path: String, doing: impl Into<String>, read: Read<T>) -> Self {
        Self::new(Method::PUT, path, doing, read)
    }

    pub(crate) fn patch(path: String, doing: impl Into<String>, read: Read<T>) -> Self {
        Self::new(Method::PATCH, path, doing, read)
    }

    pub(crate) fn delete(path: String, doing: impl Into<String>, read: Read<T>) -> Self {
        Self::new(Method::DELETE, path, doing, read)
    }

    pub(crate) fn json(mut self, body: serde_json::Value) -> Self {
        self.body = Body::Json(body);
        self
    }

    pub(crate) fn raw(mut self, body: Bytes) -> Self {
        self.body = Body::Raw(body);
        self
    }

    pub(crate) fn file(mut self, body: FileBody) -> Self {
        let size = body.size();
        self.body = Body::File(body);
        self.header("content-length", &size.to_string())
    }

    pub(crate) fn query(mut self, key: &'static str, value: impl Into<String>) -> Self {
        self.query.retain(|(present, _)| *present != key);
        self.query.push((key, value.into()));
        self
    }

    /// Adds a header. Silently drops a value that is not valid in a header.
    pub(crate) fn header(mut self, name: &'static str, value: &str) -> Self {
        if let Ok(value) = HeaderValue::from_str(value) {
            self.headers.insert(HeaderName::from_static(name), value);
        }
        self
    }

    /// Requests the objects themselves instead of their URLs.
    pub(crate) fn recursive(self) -> Self {
        self.query("recursion", "1")
    }

    /// Sets the project of the request.
    pub fn project(self, project: &str) -> Self {
        self.query("project", project)
    }

    /// Sets the cluster member that the request targets.
    pub fn target(mut self, member: &str) -> Self {
        self.doing.push_str(" on member ");
        self.doing.push_str(member);
        self.query("target", member)
    }

    /// Sets the response timeout. The default is 60 seconds.
    pub fn with_timeout(mut self, limit: Duration) -> Self {
        self.response_timeout = limit;
        self
    }

    /// Sets the size limit of the response. A longer JSON response is an error, and a longer log is truncated.
    pub fn with_size_limit(mut self, bytes: usize) -> Self {
        self.max_response_size = bytes;
        self
    }

    /// Returns the description for errors, such as "creating instance web-0 on member m1".
    pub fn doing(&self) -> &str {
        &self.doing
    }

    pub fn body(&self) -> &Body {
        &self.body
    }

    pub fn method(&self) -> &Method {
        &self.method
    }

    /// Whether the request only reads, so that a retry is safe.
    pub fn is_read(&self) -> bool {
        self.method == Method::GET || self.method == Method::HEAD
    }

    /// Returns the percent-encoded path and query.
    pub fn path_and_query(&self) -> String {
        let mut text = self.path.clone();
        for (index, (key, value)) in self.query.iter().enumerate() {
            text.push(if index == 0 { '?' } else { '&' });
            text.push_str(key);
            text.push('=');
            text.push_str(&escape(value));
        }
        text
    }
}

/// Builds a path below `/1.0`, and percent-encodes each segment.
pub(crate) fn path(segments: &[&str]) -> String {
    let mut path = String::from("/1.0");
    for segment in segments {
        path.push('/');
        path.push_str(&escape(segment));
    }
    path
}

/// Percent-encodes all characters except the unreserved ones of RFC 3986.
pub(crate) fn escape(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// Decodes percent-encoding. Invalid escapes stay unchanged.
pub(crate) fn unescape(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

impl<T> fmt::Display for Request<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method, self.path_and_query())
    }
}

impl<T> fmt::Debug for Request<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl<T> Clone for Request<T> {
    fn clone(&self) -> Self {
        Self {
            sftp: self.sftp.clone(),
            method: self.method.clone(),
            path: self.path.clone(),
            query: self.query.clone(),
            headers: self.headers.clone(),
            body: self.body.clone(),
            doing: self.doing.clone(),
            response_timeout: self.response_timeout,
            max_response_size: self.max_response_size,
            read: self.read,
        }
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("no body"),
            Self::Json(_) => f.write_str("a JSON body"),
            Self::Raw(bytes) => write!(f, "{} bytes", bytes.len()),
            Self::File(file) => write!(f, "{} bytes", file.size()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{escape, path, unescape};

    #[test]
    fn segments_cannot_break_out_of_a_path() {
        assert_eq!(
            path(&["profiles", "a/../b?x=1 ü"]),
            "/1.0/profiles/a%2F..%2Fb%3Fx%3D1%20%C3%BC"
        );
    }

    #[test]
    fn unescape_reverses_escape_and_keeps_invalid_escapes() {
        for text in ["", "plain", "a/b ü%", "%%41", "100%"] {
            assert_eq!(unescape(&escape(text)), text);
        }
        assert_eq!(unescape("%4"), "%4");
        assert_eq!(unescape("%zz%41"), "%zzA");
        assert_eq!(unescape("%+1"), "%+1");
        assert_eq!(unescape("ü%ü"), "ü%ü");
    }
}
