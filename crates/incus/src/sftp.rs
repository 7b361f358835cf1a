//! Encodes SETSTAT of SFTP version 3. The REST API of Incus can't change the owner of an existing folder, but SFTP can.

use bytes::Bytes;
use http::StatusCode;

use crate::envelope::{self, Reply, ResponseError};
use crate::request::Request;

const INIT: u8 = 1;
const SETSTAT: u8 = 9;
const STATUS: u8 = 101;

const VERSION: u32 = 3;
const REQUEST_ID: u32 = 1;

const HAS_OWNER: u32 = 0x2;
const HAS_MODE: u32 = 0x4;

/// Builds the packets that set the owner (user and group) and the mode of a file. `None` keeps the current value.
pub(crate) fn setstat(path: &str, owner: Option<(u32, u32)>, mode: Option<u32>) -> Vec<Bytes> {
    let init = [&[INIT][..], &VERSION.to_be_bytes()].concat();
    let flags = owner.map_or(0, |_| HAS_OWNER) | mode.map_or(0, |_| HAS_MODE);
    let ids = owner.into_iter().flat_map(<[u32; 2]>::from);
    let mut setstat = vec![SETSTAT];
    setstat.extend(REQUEST_ID.to_be_bytes());
    setstat.extend(u32::try_from(path.len()).unwrap_or(u32::MAX).to_be_bytes());
    setstat.extend(path.as_bytes());
    let attributes = [flags].into_iter().chain(ids).chain(mode);
    setstat.extend(attributes.flat_map(u32::to_be_bytes));
    vec![init.into(), setstat.into()]
}

/// Builds a request that upgrades the connection to SFTP at `url` and sends the packets.
pub(crate) fn request(url: String, doing: String, packets: Vec<Bytes>) -> Request<()> {
    let mut request = Request::get(url, doing, status);
    request.sftp = packets;
    request
        .header("connection", "Upgrade")
        .header("upgrade", "sftp")
}

/// Parses the SFTP status in the response to the last packet.
fn status(reply: &Reply) -> Result<(), ResponseError> {
    if reply.status != StatusCode::SWITCHING_PROTOCOLS {
        envelope::nothing(reply)?;
    }
    let message = match &reply.body[..] {
        [STATUS, _, _, _, _, 0, 0, 0, 0, ..] => return Ok(()),
        // The request id and the status code are followed by the length of the message.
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
            let packets = setstat("/", owner, mode);
            assert_eq!(packets[0], b"\x01\0\0\0\x03"[..]);
            assert_eq!(packets[1], [&head[..], attributes].concat());
        }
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
