//! Encodes requests of SFTP version 3. The REST API of Incus can't change the owner of an existing folder, read
//! a file in `/proc`, or write one without emptying it.

use bytes::Bytes;
use http::StatusCode;

use crate::envelope::{self, Reply, ResponseError};
use crate::request::Request;

const INIT: u8 = 1;
const OPEN: u8 = 3;
const READ: u8 = 5;
const WRITE: u8 = 6;
const SETSTAT: u8 = 9;
const STAT: u8 = 17;
const STATUS: u8 = 101;
pub(crate) const HANDLE: u8 = 102;
pub(crate) const DATA: u8 = 103;
const ATTRS: u8 = 105;

/// The codes of a STATUS packet.
const END_OF_FILE: u8 = 1;
const NO_SUCH_FILE: u8 = 2;

/// The length of a packet's type and request id.
pub(crate) const HEADER: usize = 5;

const VERSION: u32 = 3;
const REQUEST_ID: u32 = 1;

const HAS_SIZE: u32 = 0x1;
const HAS_OWNER: u32 = 0x2;
const HAS_MODE: u32 = 0x4;

/// Builds a request that sets the owner (user and group) and the mode of a file. `None` keeps the current value.
pub(crate) fn setstat(
    url: String,
    doing: String,
    path: &str,
    owner: Option<(u32, u32)>,
    mode: Option<u32>,
) -> Request<()> {
    let flags = owner.map_or(0, |_| HAS_OWNER) | mode.map_or(0, |_| HAS_MODE);
    let ids = owner.into_iter().flat_map(<[u32; 2]>::from);
    let mut setstat = packet(SETSTAT, path);
    let attributes = [flags].into_iter().chain(ids).chain(mode);
    setstat.extend(attributes.flat_map(u32::to_be_bytes));
    upgrade(Request::get(url, doing, status), setstat)
}

/// Builds a request that reads the id of the user who owns a file.
pub(crate) fn stat_uid(url: String, doing: String, path: &str) -> Request<u32> {
    upgrade(Request::get(url, doing, uid), packet(STAT, path))
}

/// Builds a request that reads a text file. The transport reads the content after the server has opened the file.
pub(crate) fn read_text(url: String, doing: String, path: &str) -> Request<String> {
    const FOR_READING: u32 = 1;
    let mut open = packet(OPEN, path);
    open.extend([FOR_READING, 0].into_iter().flat_map(u32::to_be_bytes));
    upgrade(Request::get(url, doing, text), open)
}

/// Builds a request that writes over the start of a file. The transport adds the handle to each WRITE.
pub(crate) fn overwrite(url: String, doing: String, path: &str, content: &[u8]) -> Request<()> {
    const FOR_WRITING: u32 = 2;
    const CHUNK: usize = 32 << 10;
    let mut open = packet(OPEN, path);
    open.extend([FOR_WRITING, 0].into_iter().flat_map(u32::to_be_bytes));
    let mut request = upgrade(Request::get(url, doing, status), open);
    for (offset, chunk) in (0_u64..).step_by(CHUNK).zip(content.chunks(CHUNK)) {
        let length = u32::try_from(chunk.len()).unwrap_or(u32::MAX).to_be_bytes();
        request.sftp.push(
            [
                &[WRITE][..],
                &REQUEST_ID.to_be_bytes(),
                &offset.to_be_bytes(),
                &length,
                chunk,
            ]
            .concat()
            .into(),
        );
    }
    request
}

pub(crate) fn is_failure(packet: &[u8]) -> bool {
    matches!(packet, [STATUS, _, _, _, _, 0, 0, 0, 1..=u8::MAX, ..])
}

/// Encodes a READ. `handle` is the body of the HANDLE packet.
pub(crate) fn read_at(handle: &[u8], offset: u64) -> Vec<u8> {
    const LENGTH: u32 = 32 << 10;
    [
        &[READ][..],
        &REQUEST_ID.to_be_bytes(),
        handle,
        &offset.to_be_bytes(),
        &LENGTH.to_be_bytes(),
    ]
    .concat()
}

pub(crate) fn is_end_of_file(packet: &[u8]) -> bool {
    matches!(packet, [STATUS, _, _, _, _, 0, 0, 0, END_OF_FILE, ..])
}

/// Parses the content of a file, which the transport returns after the byte [`DATA`].
fn text(reply: &Reply) -> Result<String, ResponseError> {
    let (code, message) = match &reply.body[..] {
        [DATA, content @ ..] => return Ok(String::from_utf8_lossy(content).into_owned()),
        [STATUS, _, _, _, _, 0, 0, 0, NO_SUCH_FILE, ..] => (404, "the file does not exist"),
        _ => status(reply).map(|()| (400, "the SFTP response has no content"))?,
    };
    let message = message.to_owned();
    Err(ResponseError::Refused { code, message })
}

fn packet(kind: u8, path: &str) -> Vec<u8> {
    let length = u32::try_from(path.len()).unwrap_or(u32::MAX).to_be_bytes();
    [
        &[kind][..],
        &REQUEST_ID.to_be_bytes(),
        &length,
        path.as_bytes(),
    ]
    .concat()
}

/// Makes a request upgrade its connection to SFTP and send the packet.
fn upgrade<T>(mut request: Request<T>, packet: Vec<u8>) -> Request<T> {
    let init = [&[INIT][..], &VERSION.to_be_bytes()].concat();
    request.sftp = vec![Bytes::from(init), Bytes::from(packet)];
    with_headers(request)
}

pub(crate) fn with_headers<T>(request: Request<T>) -> Request<T> {
    request
        .header("connection", "Upgrade")
        .header("upgrade", "sftp")
}

/// Parses the user id in the response to STAT.
fn uid(reply: &Reply) -> Result<u32, ResponseError> {
    let number = |at: usize| Some(u32::from_be_bytes(*reply.body.get(at..)?.first_chunk()?));
    // Packet layout: type (1 byte), request id (4), flags (4), size (8, only with `HAS_SIZE`), user id (4).
    let flags = number(5).filter(|flags| reply.body[0] == ATTRS && flags & HAS_OWNER != 0);
    match flags.and_then(|flags| number(if flags & HAS_SIZE == 0 { 9 } else { 17 })) {
        Some(uid) => Ok(uid),
        None => status(reply).and_then(|()| {
            let message = "the SFTP response names no owner".to_owned();
            Err(ResponseError::Refused { code: 400, message })
        }),
    }
}

/// Parses an SFTP status packet, and returns an error unless it reports success.
fn status(reply: &Reply) -> Result<(), ResponseError> {
    if reply.status != StatusCode::SWITCHING_PROTOCOLS {
        envelope::nothing(reply)?;
    }
    let message = match &reply.body[..] {
        [STATUS, _, _, _, _, 0, 0, 0, 0, ..] => return Ok(()),
        // Packet layout: type (1 byte), request id (4), status code (4), message length (4), message.
        [STATUS, _, _, _, _, _, _, _, _, 0, 0, high, low, rest @ ..] => {
            let length = usize::from(u16::from_be_bytes([*high, *low]));
            String::from_utf8_lossy(rest.get(..length).unwrap_or(rest)).into_owned()
        }
        _ => "the response is not an SFTP status packet".to_owned(),
    };
    Err(ResponseError::Refused { code: 400, message })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(body: &'static [u8]) -> Reply {
        Reply {
            status: StatusCode::SWITCHING_PROTOCOLS,
            headers: http::HeaderMap::new(),
            body: Bytes::from_static(body),
            truncated: false,
            peer: None,
        }
    }

    #[test]
    fn a_request_has_only_the_attributes_that_are_set() {
        let head = b"\x09\0\0\0\x01\0\0\0\x01/";
        for (owner, mode, attributes) in [
            (Some((33, 34)), None, &b"\0\0\0\x02\0\0\0\x21\0\0\0\x22"[..]),
            (None, Some(0o2775), b"\0\0\0\x04\0\0\x05\xfd"),
        ] {
            let packets = setstat(String::new(), String::new(), "/", owner, mode).sftp;
            assert_eq!(packets[0], b"\x01\0\0\0\x03"[..]);
            assert_eq!(packets[1], [&head[..], attributes].concat());
        }
    }

    #[test]
    fn the_owner_follows_the_size() {
        let attributes = b"\x69\0\0\0\x01\0\0\0\x03\0\0\0\0\0\0\x10\0\0\0\0\x21\0\0\0\x22";
        assert_eq!(uid(&reply(attributes)).ok(), Some(33));
        assert!(uid(&reply(&attributes[..20])).is_err());
    }

    #[test]
    fn a_failure_is_reported_in_the_words_of_the_server() {
        assert!(status(&reply(b"\x65\0\0\0\x01\0\0\0\0")).is_ok());
        let denied = status(&reply(b"\x65\0\0\0\x01\0\0\0\x03\0\0\0\x06denied\0\0\0\0"));
        assert!(
            matches!(denied, Err(ResponseError::Refused { message, .. }) if message == "denied")
        );
        assert!(status(&reply(b"\x65\0")).is_err());
    }
}
