//! Writes Podman's storage to the disk. Podman doesn't wait for that, so after a power cut an image or a container could
//! have empty files for ever.

use std::fs::File;
use std::io;
use std::path::PathBuf;

use serde::Deserialize;
use tokio::task::spawn_blocking;

use super::http::Call;
use super::{Podman, failed};
use crate::files::at;

#[derive(Deserialize)]
struct Info {
    store: Store,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Store {
    graph_root: PathBuf,
}

impl Podman {
    /// Syncs only the file system of the storage, because another one may be a network share that doesn't answer.
    pub(crate) async fn sync_storage(&self) -> Result<(), String> {
        let ask = async || {
            let info = self.json::<Info>(Call::get("info")).await;
            info.map(|info| info.store.graph_root)
        };
        let storage = self.storage.get_or_try_init(ask).await;
        let storage = storage.map_err(failed("name its storage"))?;
        let sync = async {
            let folder = File::open(storage)?;
            io::Result::Ok(spawn_blocking(|| rustix::fs::syncfs(folder)).await??)
        };
        sync.await
            .map_err(|error| format!("the device can't sync {}", at(storage)(error)))
    }
}
