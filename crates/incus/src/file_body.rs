//! A request body that is read from a file while it is sent, so that its size doesn't matter.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::{self, BoxStream};

const CHUNK_SIZE: usize = 256 << 10;

/// A file between two short texts. Each attempt to send it begins at the start.
#[derive(Clone)]
pub struct FileBody {
    head: Bytes,
    file: Arc<Mutex<File>>,
    file_size: u64,
    tail: Bytes,
}

impl FileBody {
    pub(crate) fn new(head: Bytes, file: File, file_size: u64, tail: Bytes) -> Self {
        Self {
            head,
            file: Arc::new(Mutex::new(file)),
            file_size,
            tail,
        }
    }

    pub(crate) fn size(&self) -> u64 {
        self.file_size + (self.head.len() + self.tail.len()) as u64
    }

    pub(crate) fn chunks(&self) -> BoxStream<'static, io::Result<Bytes>> {
        let body = self.clone();
        let content = stream::iter((0..self.file_size).step_by(CHUNK_SIZE)).then(move |offset| {
            let body = body.clone();
            async move { tokio::task::spawn_blocking(move || body.read_chunk(offset)).await? }
        });
        let text = |bytes: &Bytes| stream::iter([Ok(bytes.clone())]);
        text(&self.head)
            .chain(content)
            .chain(text(&self.tail))
            .boxed()
    }

    fn read_chunk(&self, offset: u64) -> io::Result<Bytes> {
        let mut chunk = vec![0; (self.file_size - offset).min(CHUNK_SIZE as u64) as usize];
        // Ignore poisoning, because each read sets the position.
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        file.seek(SeekFrom::Start(offset))?;
        file.read_exact(&mut chunk)?;
        Ok(chunk.into())
    }
}

impl PartialEq for FileBody {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.file, &other.file)
    }
}
