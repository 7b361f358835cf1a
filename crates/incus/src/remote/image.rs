//! Resolves the remote in an image name (`images` in `images:alpine/3.22`) to a server address and a protocol.
//! An Incus server knows no remotes, so this module uses the `incus` client's configuration and a built-in list.

use super::{ClientPaths, RemoteError, read_config};

/// An image name with its remote resolved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteImage {
    pub remote: String,
    /// The image server. `None` if the remote is a private Incus server, whose images have to be copied first.
    pub server: Option<ImageAddress>,
    /// The image's alias, such as `alpine/3.22` in `images:alpine/3.22`.
    pub alias: String,
}

/// The address and the protocol of an image server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageAddress {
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

impl ClientPaths {
    /// Resolves `remote:alias`. Returns `None` if the prefix is not a known remote, because an alias may contain a
    /// colon too.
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

/// Returns the server of a well-known remote, such as `images` or `docker`.
pub fn well_known(remote: &str) -> Option<ImageAddress> {
    let known = KNOWN.iter().find(|(name, ..)| *name == remote);
    known.map(|(_, url, protocol)| ImageAddress {
        url: (*url).to_owned(),
        protocol: (*protocol).to_owned(),
    })
}
