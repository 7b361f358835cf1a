//! Exchanges SFTP packets over an upgraded HTTP connection.

use std::io;

use bytes::Bytes;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::envelope::Reply;
use crate::error::TransportError;
use crate::trust::Peer;

/// The size limit of a response packet. The expected version and status packets are far shorter.
const LONGEST_PACKET: u32 = 64 << 10;

/// Sends each packet and reads its response. Returns the last response as the body of the reply.
pub(super) async fn exchange(
    mut answer: http::Response<Incoming>,
    packets: &[Bytes],
    peer: Option<Peer>,
) -> Result<Reply, TransportError> {
    let upgraded = hyper::upgrade::on(&mut answer).await;
    let mut stream = TokioIo::new(upgraded.map_err(TransportError::Broken)?);
    let talk = async {
        let mut last = Vec::new();
        for packet in packets {
            let length = u32::try_from(packet.len()).map_err(io::Error::other)?;
            let framed = [&length.to_be_bytes()[..], packet].concat();
            stream.write_all(&framed).await?;
            stream.flush().await?;
            let length = stream.read_u32().await?;
            if length > LONGEST_PACKET {
                return Err(io::Error::other("the answer is too long"));
            }
            last.resize(length as usize, 0);
            stream.read_exact(&mut last).await?;
        }
        Ok(last)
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
