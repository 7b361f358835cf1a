//! Exchanges SFTP packets over an upgraded HTTP connection.

use std::io;

use bytes::Bytes;
use hyper::body::Incoming;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{ConnectionPool, Failure, UpgradeError, collect, message};
use crate::envelope::Reply;
use crate::error::TransportError;
use crate::request::Request;
use crate::sftp::{self, DATA, HANDLE, HEADER};
use crate::timeout::timeout;
use crate::trust::Peer;

/// The size limit of a response packet. The longest expected packet has 32 KiB of a file.
const LONGEST_PACKET: u32 = 64 << 10;

/// A connection that carries SFTP or a forwarded port.
pub type UpgradedStream = TokioIo<Upgraded>;

impl ConnectionPool {
    /// Sends a request for an upgrade on a new connection, and returns that connection.
    pub(crate) async fn open_stream(
        &self,
        request: &Request<()>,
    ) -> Result<UpgradedStream, UpgradeError> {
        let open = async {
            let message = message(request, &self.endpoint).map_err(TransportError::Unwritable)?;
            let mut connection = self.open().await?;
            let mut answer = connection
                .sender
                .send_request(message)
                .await
                .map_err(TransportError::Broken)?;
            if answer.status() == http::StatusCode::SWITCHING_PROTOCOLS {
                return Ok(TokioIo::new(
                    hyper::upgrade::on(&mut answer)
                        .await
                        .map_err(TransportError::Broken)?,
                ));
            }
            Err(
                match collect(answer, connection.peer, request.max_response_size).await {
                    Ok((reply, _)) => UpgradeError::Answered(Box::new(reply)),
                    Err(
                        Failure::NotSent(cause) | Failure::CutOff(cause) | Failure::TimedOut(cause),
                    ) => cause.into(),
                },
            )
        };
        let limit = request.response_timeout;
        timeout(limit, open)
            .await
            .ok_or(TransportError::AnswerTimeout(limit))?
    }
}

/// Sends each packet and reads its response. Returns the last response as the body of the reply. If that response is
/// an open file, returns [`DATA`] and the file's content instead, which must not be longer than `limit`.
pub(super) async fn exchange(
    mut answer: http::Response<Incoming>,
    packets: &[Bytes],
    limit: usize,
    peer: Option<Peer>,
) -> Result<Reply, TransportError> {
    let upgraded = hyper::upgrade::on(&mut answer).await;
    let mut session = Session(TokioIo::new(upgraded.map_err(TransportError::Broken)?));
    let talk = async {
        let (mut last, mut handle) = (Vec::new(), Vec::new());
        for packet in packets {
            // The packets after an OPEN are about its file.
            let (header, rest) = packet.split_at(HEADER);
            last = session.ask(&[header, &handle, rest].concat()).await?;
            match last.split_at_checked(HEADER) {
                Some(([HANDLE, ..], opened)) => handle = opened.to_vec(),
                _ if sftp::is_failure(&last) => break,
                _ => {}
            }
        }
        match last.split_at_checked(HEADER) {
            Some(([HANDLE, ..], handle)) => session.read_file(handle, limit).await,
            _ => Ok(last),
        }
    };
    let body = talk.await.map_err(TransportError::Sftp)?;
    let (head, _) = answer.into_parts();
    Ok(Reply {
        status: head.status,
        headers: head.headers,
        body: body.into(),
        truncated: false,
        peer,
    })
}

struct Session(TokioIo<Upgraded>);

impl Session {
    async fn ask(&mut self, packet: &[u8]) -> io::Result<Vec<u8>> {
        let length = u32::try_from(packet.len()).map_err(io::Error::other)?;
        self.0
            .write_all(&[&length.to_be_bytes()[..], packet].concat())
            .await?;
        self.0.flush().await?;
        let length = self.0.read_u32().await?;
        if length > LONGEST_PACKET {
            return Err(io::Error::other("the answer is too long"));
        }
        let mut response = vec![0; length as usize];
        self.0.read_exact(&mut response).await?;
        Ok(response)
    }

    /// Reads until the end of the file, because a file in `/proc` has the size 0. Returns an error packet unchanged.
    async fn read_file(&mut self, handle: &[u8], limit: usize) -> io::Result<Vec<u8>> {
        let mut body = vec![DATA];
        while body.len() <= limit {
            let response = self
                .ask(&sftp::read_at(handle, body.len() as u64 - 1))
                .await?;
            // The content follows the header and its own length.
            match response.split_at_checked(HEADER + 4) {
                Some(([DATA, ..], content)) if !content.is_empty() => {
                    body.extend_from_slice(content)
                }
                Some(([DATA, ..], _)) => return Ok(body),
                _ if sftp::is_end_of_file(&response) => return Ok(body),
                _ => return Ok(response),
            }
        }
        Err(io::Error::other("the file is too long"))
    }
}
