//! Sends RPCs as raw bytes, to test malformed messages and values that the generated types can't express.

use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::{Request, Status};

use super::client::{Client, ClientError, LARGEST_MESSAGE};

impl Client {
    /// Calls an RPC by name with raw request bytes, and returns the raw response. Fails only on a gRPC error;
    /// diagnostics are in the response.
    pub async fn call_raw(&self, call: &str, request: Vec<u8>) -> Result<Vec<u8>, ClientError> {
        let path = format!("/tfplugin6.Provider/{call}");
        let path = path
            .parse()
            .map_err(|_| ClientError::Unknown(call.to_owned()))?;
        let mut grpc = tonic::client::Grpc::new(self.channel.clone())
            .max_decoding_message_size(LARGEST_MESSAGE)
            .max_encoding_message_size(LARGEST_MESSAGE);
        let ready = grpc.ready().await;
        ready.map_err(ClientError::Connect)?;
        let answer = grpc.unary(Request::new(request), path, RawBytes).await?;
        Ok(answer.into_inner())
    }
}

/// Encodes a length-delimited protobuf field: a string, bytes or a nested message.
///
/// # Panics
///
/// If `number` is above 15, which would need a two-byte tag.
pub fn field(number: u8, content: &[u8]) -> Vec<u8> {
    assert!(number < 16, "the field number must fit in a one-byte tag");
    let mut bytes = vec![(number << 3) | 2];
    let mut length = content.len();
    while length >= 0x80 {
        bytes.push(length as u8 | 0x80);
        length >>= 7;
    }
    bytes.push(length as u8);
    bytes.extend_from_slice(content);
    bytes
}

/// A tonic codec that passes bytes through unchanged.
#[derive(Clone, Copy)]
pub struct RawBytes;

impl Codec for RawBytes {
    type Encode = Vec<u8>;
    type Decode = Vec<u8>;
    type Encoder = RawBytes;
    type Decoder = RawBytes;

    fn encoder(&mut self) -> RawBytes {
        RawBytes
    }

    fn decoder(&mut self) -> RawBytes {
        RawBytes
    }
}

impl Encoder for RawBytes {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, item: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        prost::bytes::BufMut::put_slice(buffer, &item);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::default()
    }
}

impl Decoder for RawBytes {
    type Item = Vec<u8>;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Vec<u8>>, Status> {
        use prost::bytes::Buf;
        let mut bytes = vec![0; buffer.remaining()];
        buffer.copy_to_slice(&mut bytes);
        Ok(Some(bytes))
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::default()
    }
}
