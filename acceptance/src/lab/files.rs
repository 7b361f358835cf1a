//! A static web server in a member's network namespace, used as an image server. It keeps its files in memory.

use std::collections::BTreeMap;
use std::io::{BufReader, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::Result;

use super::{Member, bridge};
use crate::http::Head;

/// The timeout for reading a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The file contents, by URL path.
type Served = Arc<Mutex<BTreeMap<String, Arc<Vec<u8>>>>>;

#[derive(Debug)]
pub struct FileServer {
    address: String,
    served: Served,
    is_stalled: Arc<AtomicBool>,
}

impl FileServer {
    /// Listens on a free port at the member's address.
    pub fn beside(member: &Member) -> Result<FileServer> {
        let listener = bridge::listen(member)?;
        let address = listener.local_addr()?.to_string();
        let served = Served::default();
        let shared = Arc::clone(&served);
        let is_stalled = Arc::<AtomicBool>::default();
        let flag = Arc::clone(&is_stalled);
        // The thread runs until this process exits. The port is unreachable once the lab is down.
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (served, flag) = (Arc::clone(&shared), Arc::clone(&flag));
                thread::spawn(move || answer(&stream, &served, &flag));
            }
        });
        Ok(FileServer {
            address,
            served,
            is_stalled,
        })
    }

    /// Returns the server's base URL.
    pub fn server(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Adds or replaces the file at `path`.
    pub fn put(&self, path: &str, content: Vec<u8>) {
        let mut served = self.served.lock().unwrap_or_else(PoisonError::into_inner);
        served.insert(format!("/{path}"), Arc::new(content));
    }

    /// While this is on, the download of a `.tar.gz` file stops half-way.
    pub fn stall_archives(&self, is_on: bool) {
        self.is_stalled.store(is_on, Ordering::Relaxed);
    }

    pub fn clear(&self) {
        self.served
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clear();
    }
}

fn answer(stream: &TcpStream, served: &Served, is_stalled: &AtomicBool) -> Option<()> {
    stream.set_read_timeout(Some(REQUEST_TIMEOUT)).ok()?;
    let question = Head::read(&mut BufReader::new(stream)).ok()??;
    let path = question.target().split('?').next().unwrap_or_default();
    let found = served
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .get(path)
        .cloned();
    let status = if found.is_some() {
        "200 OK"
    } else {
        "404 Not Found"
    };
    let content = found.unwrap_or_default();
    let length = content.len();
    let head =
        format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n");
    let mut stream = stream;
    stream.write_all(head.as_bytes()).ok()?;
    match question.method() {
        "HEAD" => Some(()),
        _ => {
            let (first, second) = content.split_at(length / 2);
            stream.write_all(first).ok()?;
            while path.ends_with(".tar.gz") && is_stalled.load(Ordering::Relaxed) {
                thread::sleep(Duration::from_millis(100));
            }
            stream.write_all(second).ok()
        }
    }
}
