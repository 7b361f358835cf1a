//! An image as users of the Incus client write it: `images:alpine/3.22`, a remote and an alias.
//!
//! The Incus server knows no remotes, so a request needs the address and the protocol. They come from the client's
//! configuration, or from a list of well-known remotes.

use super::{Folders, RemoteError, read_config};

/// What a remote and an alias mean without the client's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteImage {
    /// The name of the remote.
    pub remote: String,
    /// The server of images; `None` if the remote is an Incus server that only trusted clients can use, whose images have to
    /// be copied first.
    pub server: Option<ImageAddress>,
    /// The alias on that server.
    pub alias: String,
}

/// A server of images and how to speak to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageAddress {
    /// The address.
    pub url: String,
    /// `incus`, `simplestreams` or `oci`.
    pub protocol: String,
}

/// The default remotes of the Incus client, and those that its documentation recommends.
const KNOWN: [(&str, &str, &str); 4] = [
    (
        "images",
        "https://images.linuxcontainers.org",
        "simplestreams",
    ),
    ("docker", "https://docker.io", "oci"),
    ("ghcr", "https://ghcr.io", "oci"),
    ("quay", "https://quay.io", "oci"),
];

impl Folders {
    /// Reads `remote:alias`. `None` if the text names no known remote: then it may be an alias with a colon in it.
    ///
    /// # Errors
    ///
    /// A configuration is there and can't be read.
    pub fn image(&self, text: &str) -> Result<Option<RemoteImage>, RemoteError> {
        let Some((remote, alias)) = text.split_once(':').filter(|(_, alias)| !alias.is_empty())
        else {
            return Ok(None);
        };
        let found = |server| {
            Some(RemoteImage {
                remote: remote.to_owned(),
                server,
                alias: alias.to_owned(),
            })
        };
        for folder in [&self.user, &self.global] {
            let Some(written) = read_config(folder)?.remotes.remove(remote) else {
                continue;
            };
            let protocol = match written.protocol.as_str() {
                "" => "incus",
                protocol => protocol,
            };
            let address = written.addresses().first().copied();
            let address = address.filter(|_| written.public || protocol != "incus");
            return Ok(found(address.map(|url| ImageAddress {
                url: url.to_owned(),
                protocol: protocol.to_owned(),
            })));
        }
        Ok(well_known(remote)
            .map(|server| found(Some(server)))
            .unwrap_or_default())
    }
}

/// The server of a remote that every user of Incus knows by this name.
pub fn well_known(remote: &str) -> Option<ImageAddress> {
    let known = KNOWN.iter().find(|(name, ..)| *name == remote);
    known.map(|(_, url, protocol)| ImageAddress {
        url: (*url).to_owned(),
        protocol: (*protocol).to_owned(),
    })
}
