//! Reads the files of a backup with restic.

use bytes::Bytes;
use domain_fleet::data::backup::stored;
use domain_fleet::data::point::Point;
use domain_fleet::volume_copy::Source;
use domain_protection::backup::restic;
use reconcile::protection::files::Restic;
use serde::Deserialize;
use tokio::sync::mpsc::{Sender, channel};

use super::{Entry, Tree};
use crate::fleet::Result;

pub(super) struct Backup<'a> {
    restic: &'a Restic<'a>,
    snapshot: &'a str,
    /// The folder of the volume in the backup.
    root: String,
}

/// A line of `restic ls --json`. The first one describes the backup, and has no path.
#[derive(Deserialize)]
struct Node {
    path: Option<String>,
    #[serde(flatten)]
    entry: Entry,
}

impl<'a> Backup<'a> {
    pub(super) fn new(restic: &'a Restic<'a>, point: &'a Point, volume: &Source) -> Self {
        Self {
            restic,
            snapshot: point.snapshot.as_deref().unwrap_or_default(),
            root: stored::backup_path(&volume.name),
        }
    }

    fn stored(&self, path: &str) -> String {
        format!("{}{}", self.root, path.trim_end_matches('/'))
    }
}

impl Tree for Backup<'_> {
    async fn list(&self, path: &str) -> Result<Option<(Entry, Vec<Entry>)>> {
        let (path, (sender, mut chunks), mut printed) = (self.stored(path), channel(1), Vec::new());
        let (ended, ()) = tokio::join!(
            self.restic.stream(restic::ls(self.snapshot, &path), sender),
            async {
                while let Some(chunk) = chunks.recv().await {
                    printed.extend_from_slice(&chunk);
                }
            }
        );
        ended?;
        let (mut own, mut entries) = (None, Vec::new());
        for node in serde_json::Deserializer::from_slice(&printed).into_iter::<Node>() {
            let node = node?;
            match node
                .path
                .as_ref()
                .and_then(|found| found.strip_prefix(&path))
            {
                Some("") => own = Some(node.entry),
                Some(_) => entries.push(node.entry),
                None => {}
            }
        }
        Ok(own.map(|own| (own, entries)))
    }

    async fn send_file(&self, path: &str, output: Sender<Bytes>) -> Result<()> {
        Ok(self
            .restic
            .stream(restic::dump_file(self.snapshot, &self.stored(path)), output)
            .await?)
    }

    async fn send_folder(&self, path: &str, output: Sender<Bytes>) -> Result<()> {
        Ok(self
            .restic
            .stream(
                restic::dump_folder(self.snapshot, &self.stored(path)),
                output,
            )
            .await?)
    }
}
