//! Keeps the checkpoint in the label of an empty volume. Labels can't change, so each checkpoint gets the next volume.

use std::collections::BTreeMap;

use domain_devices::checkpoint::Checkpoint;
use hyper::Method;
use serde_json::json;

use super::http::{Call, Error};
use super::{Podman, failed};

const CHECKPOINT_LABEL: &str = "io.homelab-ops.checkpoint";

impl Podman {
    pub(crate) async fn checkpoint(&self) -> Result<Checkpoint, String> {
        let all = self
            .checkpoints()
            .await
            .map_err(failed("list the volumes"))?;
        Ok(all.into_values().next_back().unwrap_or_default())
    }

    /// Also brings the checkpoint back after `podman volume prune`.
    pub(crate) async fn save_checkpoint(&self, checkpoint: &Checkpoint) -> Result<(), String> {
        let (failed, prefix) = (failed("record the revision"), self.checkpoint_prefix());
        let mut old = self.checkpoints().await.map_err(&failed)?;
        if old.values().next_back() == Some(checkpoint) {
            old.pop_last();
        } else {
            let number = old
                .keys()
                .next_back()
                .map_or(1, |last| last.saturating_add(1));
            let volume = json!({ "Name": format!("{prefix}{number}"), "Label": { CHECKPOINT_LABEL: json!(checkpoint).to_string() } });
            self.send(Call::post("volumes/create").json(&volume))
                .await
                .map_err(failed)?;
        }
        for number in old.keys() {
            // The next pass tries again.
            let _ = self
                .send(Call::new(
                    Method::DELETE,
                    format!("volumes/{prefix}{number}"),
                ))
                .await;
        }
        Ok(())
    }

    /// Returns the checkpoints by number.
    async fn checkpoints(&self) -> Result<BTreeMap<u64, Checkpoint>, Error> {
        let volumes = self.volumes("label", CHECKPOINT_LABEL).await?.into_iter();
        let numbered = volumes.filter_map(|volume| {
            let number = volume
                .name
                .strip_prefix(&self.checkpoint_prefix())?
                .parse()
                .ok()?;
            Some((
                number,
                serde_json::from_str(volume.label(CHECKPOINT_LABEL)?).unwrap_or_default(),
            ))
        });
        Ok(numbered.collect())
    }

    fn checkpoint_prefix(&self) -> String {
        format!("homelab-checkpoint_{}_", self.device)
    }
}
