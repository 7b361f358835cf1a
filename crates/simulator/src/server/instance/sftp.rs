//! An SFTP server (version 3) for the files of an instance. It opens, reads and writes existing files.

use std::io;

use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::super::Incus;
use super::super::answer::{Answer, HandlerResult};
use super::super::clock::timestamp;
use super::super::state::Key;
use super::Instance;

const INIT: u8 = 1;
const VERSION: u8 = 2;
const OPEN: u8 = 3;
const CLOSE: u8 = 4;
const READ: u8 = 5;
const WRITE: u8 = 6;
const SETSTAT: u8 = 9;
const STATUS: u8 = 101;
const HANDLE: u8 = 102;
const DATA: u8 = 103;

/// The flag of OPEN that empties the file.
const TRUNCATE: u32 = 0x10;

/// Incus closes the connection at a longer packet.
const MAX_PACKET: u32 = 256 << 10;

/// The type and the body of a response.
type Response = (u8, Vec<u8>);

pub(in super::super) fn connect(incus: &Incus, of: &Key) -> HandlerResult {
    incus.state().instance(of)?;
    Ok(Answer::upgrade("sftp"))
}

/// Answers packets until the client leaves, or the instance is out of reach.
pub(in super::super) async fn serve(
    incus: &Incus,
    of: &Key,
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
) -> io::Result<()> {
    while let length @ ..=MAX_PACKET = stream.read_u32().await? {
        let mut packet = vec![0; length as usize];
        stream.read_exact(&mut packet).await?;
        let Some(response) = respond(incus, of, packet.into()) else {
            break;
        };
        stream.write_all(&with_length(&response)).await?;
        stream.flush().await?;
    }
    Ok(())
}

fn respond(incus: &Incus, of: &Key, mut packet: Bytes) -> Option<Vec<u8>> {
    let mut state = incus.state();
    if !state.answers(&state.instances.get(of)?.location) {
        return None;
    }
    let (kind, id) = (packet.try_get_u8().ok()?, packet.try_get_u32().ok()?);
    if kind == INIT {
        return Some(vec![VERSION, 0, 0, 0, 3]);
    }
    let (kind, body) = execute(state.instance(of).ok()?, kind, packet)?;
    Some([&[kind][..], &id.to_be_bytes(), &body].concat())
}

/// Returns `None` if the packet is too short. The handle of a file is its path.
fn execute(instance: &mut Instance, kind: u8, mut body: Bytes) -> Option<Response> {
    let path = take_string(&mut body)?;
    let Some(file) = instance.files.get_mut(&*String::from_utf8_lossy(&path)) else {
        return Some(status(2, "no such file or directory"));
    };
    Some(match kind {
        OPEN => {
            if body.try_get_u32().ok()? & TRUNCATE != 0 {
                file.content.clear();
            }
            (HANDLE, with_length(&path))
        }
        READ => {
            let (offset, length) = (take_offset(&mut body)?, body.try_get_u32().ok()? as usize);
            match file.content.get(offset..).unwrap_or_default() {
                [] => status(1, "EOF"),
                rest => (DATA, with_length(rest.get(..length).unwrap_or(rest))),
            }
        }
        WRITE => {
            let (offset, data) = (take_offset(&mut body)?, take_string(&mut body)?);
            let (mut content, end) = (file.content.to_vec(), offset + data.len());
            content.resize(end.max(content.len()), 0);
            content[offset..end].copy_from_slice(&data);
            (file.content, file.written_at) = (content.into(), timestamp());
            status(0, "")
        }
        // Files have no owners here.
        CLOSE | SETSTAT => status(0, ""),
        _ => status(8, "operation unsupported"),
    })
}

fn status(code: u32, text: &str) -> Response {
    let (text, language) = (with_length(text.as_bytes()), with_length(b""));
    (STATUS, [&code.to_be_bytes()[..], &text, &language].concat())
}

fn with_length(bytes: &[u8]) -> Vec<u8> {
    let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    [&length.to_be_bytes(), bytes].concat()
}

fn take_string(body: &mut Bytes) -> Option<Bytes> {
    let length = body.try_get_u32().ok()? as usize;
    (length <= body.len()).then(|| body.split_to(length))
}

fn take_offset(body: &mut Bytes) -> Option<usize> {
    body.try_get_u64().ok()?.try_into().ok()
}
