//! The two read-only requests of sanlock's socket protocol that list lockspaces and hosts.
//!
//! A message is a header of eight 32-bit numbers, followed by C structs. All numbers have the host's byte order.

use std::io;
use std::path::Path;

use domain_fleet::store::sanlock::{Lease, Lockspace, State};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;

const MAGIC: u32 = 0x0428_2010;
const VERSION: u32 = 1;
const GET_LOCKSPACES: u32 = 22;
const GET_HOSTS: u32 = 23;
const HEADER_SIZE: usize = 32;
/// A lockspace has a name, the own host id, and the disk.
const LOCKSPACE_SIZE: usize = 1104;
const NAME_SIZE: usize = 48;
/// A host has an id, a generation and a timestamp of 64 bits each, and a timeout and flags of 32 bits each.
const HOST_SIZE: usize = 32;
/// A lockspace has room for this many hosts.
const MAX_ITEMS: usize = 2000;

/// Returns the lockspaces of LVM's shared volume groups.
pub(super) async fn lockspaces(socket: &Path) -> io::Result<Vec<Lockspace>> {
    let mut found = Vec::new();
    for space in ask::<LOCKSPACE_SIZE>(socket, GET_LOCKSPACES, &[])
        .await?
        .iter()
        .filter(|space| space.starts_with(b"lvm_"))
    {
        // The host id 0 asks for all hosts.
        let mut request = [0; LOCKSPACE_SIZE];
        request[..NAME_SIZE].copy_from_slice(&space[..NAME_SIZE]);
        found.push(Lockspace {
            name: String::from_utf8_lossy(&space[..NAME_SIZE])
                .trim_end_matches('\0')
                .to_owned(),
            own_id: u64::from_ne_bytes(field(space, NAME_SIZE)),
            hosts: ask::<HOST_SIZE>(socket, GET_HOSTS, &request)
                .await?
                .iter()
                .map(host)
                .collect(),
        });
    }
    Ok(found)
}

fn host(bytes: &[u8; HOST_SIZE]) -> (Lease, State) {
    let lease = Lease {
        host_id: u64::from_ne_bytes(field(bytes, 0)),
        generation: u64::from_ne_bytes(field(bytes, 8)),
    };
    let state = match u32::from_ne_bytes(field(bytes, 28)) & 0xf {
        3 => State::Live,
        5 => State::Dead,
        _ => State::Other,
    };
    (lease, state)
}

/// Sends one request, and returns the structs of the answer.
async fn ask<const SIZE: usize>(
    socket: &Path,
    command: u32,
    body: &[u8],
) -> io::Result<Vec<[u8; SIZE]>> {
    let mut stream = UnixStream::connect(socket).await?;
    let length = u32::try_from(HEADER_SIZE + body.len()).map_err(io::Error::other)?;
    let header = [MAGIC, VERSION, command, 0, length, 0, 0, 0].map(u32::to_ne_bytes);
    stream
        .write_all(&[header.as_flattened(), body].concat())
        .await?;
    let mut header = [0; HEADER_SIZE];
    stream.read_exact(&mut header).await?;
    let (result, count) = (
        i32::from_ne_bytes(field(&header, 24)),
        u32::from_ne_bytes(field(&header, 28)) as usize,
    );
    if result < 0 || count > MAX_ITEMS || u32::from_ne_bytes(field(&header, 0)) != MAGIC {
        return Err(io::Error::other(format!(
            "sanlock has answered request {command} with the result {result} and {count} items"
        )));
    }
    let mut items = vec![[0; SIZE]; count];
    stream.read_exact(items.as_flattened_mut()).await?;
    Ok(items)
}

fn field<const SIZE: usize>(bytes: &[u8], offset: usize) -> [u8; SIZE] {
    core::array::from_fn(|index| bytes[offset + index])
}
