//! ETags, with which a client changes an object only if it is still as it was read.

use std::hash::{DefaultHasher, Hash, Hasher as _};

use super::answer::ApiError;
use super::call::Call;

pub(super) fn of(content: &impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    content.hash(&mut hasher);
    format!("\"{:x}\"", hasher.finish())
}

/// Fails if the request has another ETag than `current`.
pub(super) fn check(call: &Call, current: &str) -> Result<(), ApiError> {
    match call.header("if-match") {
        tag if tag.is_empty() || tag == current => Ok(()),
        _ => Err(ApiError::new(412, "ETag doesn't match")),
    }
}
