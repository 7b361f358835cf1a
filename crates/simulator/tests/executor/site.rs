//! A simulated Incus with test images, in a temporary folder.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use simulator::server::{FaultInjector, Options, Server};
use tempfile::TempDir;

use crate::fixtures::ensure_images;
use crate::process::cluster;

pub(crate) struct Site {
    pub(crate) folder: TempDir,
    /// The path of a socket on which the simulated Incus answers without injected faults.
    pub(crate) socket: PathBuf,
    pub(crate) server: Server,
    sockets: usize,
}

impl Site {
    /// Starts a simulated cluster of three members, in which each change takes `millis` milliseconds.
    pub(crate) async fn start(millis: u64, images: &[&str]) -> Self {
        let options = Options {
            latency: Duration::from_millis(millis),
            ..Options::default()
        };
        Self::with_options(&options, images).await
    }

    pub(crate) async fn with_options(options: &Options, images: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let socket = folder.path().join("all");
        let server = Server::start(&socket, options).expect("a server");
        ensure_images(&cluster(&socket).client, images).await;
        Self {
            folder,
            socket,
            server,
            sockets: 0,
        }
    }

    /// Opens another socket, on which `fates` decides the outcome of each request.
    pub(crate) fn faulty_socket(&mut self, fates: Arc<dyn FaultInjector>) -> PathBuf {
        self.sockets += 1;
        let socket = self.folder.path().join(self.sockets.to_string());
        self.server
            .open_faulty_socket(&socket, fates)
            .expect("a socket");
        socket
    }
}
