//! The files in which Incus has recorded the output of commands. They stay until a client deletes them.

use crate::envelope;
use crate::log::{self, Part, Range};
use crate::request::{Request, path};

#[derive(Debug, Clone, Copy)]
pub enum Stream {
    Stdout,
    Stderr,
}

/// Lists the ids of the commands that have a file for stderr.
pub fn list(project: &str, name: &str) -> Request<Vec<String>> {
    let doing = format!("listing the output of commands in instance {name}");
    Request::get(
        path(&["instances", name, "logs", "exec-output"]),
        doing,
        |reply| {
            let id = |file: &String| {
                Some(
                    file.strip_prefix("exec_")?
                        .strip_suffix(".stderr")?
                        .to_owned(),
                )
            };
            Ok(envelope::names(reply)?.iter().filter_map(id).collect())
        },
    )
    .project(project)
}

/// Reads up to `size` bytes at the end of a file.
pub fn tail(project: &str, name: &str, id: &str, stream: Stream, size: usize) -> Request<Part> {
    let doing = format!("reading the output of a command in instance {name}");
    log::read_range(file(name, id, stream), doing, Range::Last(size)).project(project)
}

pub fn delete(project: &str, name: &str, id: &str, stream: Stream) -> Request<()> {
    let doing = format!("deleting the output of a command in instance {name}");
    Request::delete(file(name, id, stream), doing, envelope::nothing).project(project)
}

pub(super) fn file(name: &str, id: &str, stream: Stream) -> String {
    let file = match stream {
        Stream::Stdout => format!("exec_{id}.stdout"),
        Stream::Stderr => format!("exec_{id}.stderr"),
    };
    path(&["instances", name, "logs", "exec-output", &file])
}
