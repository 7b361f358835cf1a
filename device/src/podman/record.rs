//! Keeps a record in the label of an empty volume. Labels can't change, so each version gets the next volume.

use std::collections::BTreeMap;

use domain_devices::checkpoint::Checkpoint;
use domain_devices::history::History;
use hyper::Method;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::http::{Call, Error};
use super::{Podman, failed};

pub(crate) trait Record: Default + PartialEq + Serialize + DeserializeOwned {
    /// A part of the label and of the volume's name.
    const NAME: &str;
}

impl Record for Checkpoint {
    const NAME: &str = "checkpoint";
}

impl Record for History {
    const NAME: &str = "history";
}

fn label<R: Record>() -> String {
    format!("io.homelab-ops.{}", R::NAME)
}

impl Podman {
    pub(crate) async fn load<R: Record>(&self) -> Result<R, String> {
        let all = self.versions().await.map_err(failed("list the volumes"))?;
        Ok(all.into_values().next_back().unwrap_or_default())
    }

    /// Also brings the record back after `podman volume prune`.
    pub(crate) async fn save<R: Record>(&self, record: &R) -> Result<(), String> {
        let (failed, prefix) = (failed("record the revision"), self.prefix::<R>());
        let mut old = self.versions::<R>().await.map_err(&failed)?;
        if old.values().next_back() == Some(record) {
            old.pop_last();
        } else {
            let number = old
                .keys()
                .next_back()
                .map_or(1, |last| last.saturating_add(1));
            let volume = json!({ "Name": format!("{prefix}{number}"), "Label": { label::<R>(): json!(record).to_string() } });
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

    /// Returns the versions by number.
    async fn versions<R: Record>(&self) -> Result<BTreeMap<u64, R>, Error> {
        let (label, prefix) = (label::<R>(), self.prefix::<R>());
        let volumes = self.volumes("label", &label).await?.into_iter();
        let numbered = volumes.filter_map(|volume| {
            let number = volume.name.strip_prefix(&prefix)?.parse().ok()?;
            Some((
                number,
                serde_json::from_str(volume.label(&label)?).unwrap_or_default(),
            ))
        });
        Ok(numbered.collect())
    }

    fn prefix<R: Record>(&self) -> String {
        format!("homelab-{}_{}_", R::NAME, self.device)
    }
}
