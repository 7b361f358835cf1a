//! The files in the log folder of an instance: `/1.0/instances/NAME/logs`.

use bytes::Bytes;
use http::StatusCode;
use http::header::LAST_MODIFIED;
use jiff::Timestamp;
use jiff::fmt::rfc2822;

use crate::envelope::{self, Reply, ResponseError};
use crate::request::{Request, path};

#[derive(Debug, Clone, Copy)]
pub enum Range {
    From(usize),
    /// This many bytes at the end.
    Last(usize),
}

/// A part of a file. It is empty if the file ends before the range.
#[derive(Default)]
pub struct Part {
    pub bytes: Bytes,
    /// Rounded down to seconds.
    pub modified: Timestamp,
}

pub fn list(project: &str, instance: &str) -> Request<Vec<String>> {
    Request::get(
        path(&["instances", instance, "logs"]),
        format!("listing the logs of instance {instance}"),
        envelope::names,
    )
    .project(project)
}

pub fn read(project: &str, instance: &str, file: &str, range: Range) -> Request<Part> {
    let doing = format!("reading the log of instance {instance}");
    read_range(path(&["instances", instance, "logs", file]), doing, range).project(project)
}

pub(crate) fn read_range(path: String, doing: String, range: Range) -> Request<Part> {
    let range = match range {
        Range::From(offset) => format!("bytes={offset}-"),
        Range::Last(count) => format!("bytes=-{count}"),
    };
    Request::get(path, doing, part).header("range", &range)
}

fn part(reply: &Reply) -> Result<Part, ResponseError> {
    if reply.status == StatusCode::RANGE_NOT_SATISFIABLE {
        return Ok(Part::default());
    }
    let modified = reply
        .headers
        .get(LAST_MODIFIED)
        .and_then(|value| rfc2822::parse(value.to_str().ok()?).ok());
    Ok(Part {
        bytes: envelope::raw(reply)?.clone(),
        modified: modified.map(|time| time.timestamp()).unwrap_or_default(),
    })
}
