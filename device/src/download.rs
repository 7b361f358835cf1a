//! The agent's part of an upgrade: it downloads the program, asks the updater, and reports the result.

use domain_devices::retry::Retry;
use domain_devices::status::{Condition, Report};
use domain_devices::upgrade::{MAX_PROGRAM_BYTES, PROGRAM, Upgrade};
use domain_spec::value::moment::Moment;
use serde_json::json;

use crate::files;
use crate::podman::Podman;

#[derive(Default)]
pub(crate) struct Downloader {
    failure: Option<(Upgrade, Retry)>,
}

impl Downloader {
    pub(crate) async fn advance(
        &mut self,
        podman: &Podman,
        upgrade: &Upgrade,
        now: Moment,
    ) -> Report {
        self.failure.take_if(|(failed, _)| failed != upgrade);
        // The updater removes the request after it has written its record, so the request is read first.
        let is_requested = files::request().exists();
        let condition = match files::read_record().map(|record| record.condition(upgrade)) {
            Err(error) => Condition::failed(&error, true),
            Ok(Some(condition)) => condition,
            Ok(None) => {
                if !is_requested
                    && self
                        .failure
                        .as_ref()
                        .is_none_or(|(_, retry)| retry.next_at <= now)
                {
                    let earlier = self.failure.take().map(|(_, retry)| retry);
                    let error = request(podman, upgrade).await.err();
                    self.failure =
                        error.map(|error| (upgrade.clone(), Retry::after(earlier, &error, now)));
                }
                self.failure
                    .as_ref()
                    .map_or(Condition::STARTING, |(_, retry)| retry.into())
            }
        };
        Report {
            revision: upgrade.attempt,
            condition,
        }
    }
}

async fn request(podman: &Podman, upgrade: &Upgrade) -> Result<(), String> {
    tracing::info!("the agent downloads {}", upgrade.image);
    let program = podman
        .read_file(&upgrade.image.image, PROGRAM, MAX_PROGRAM_BYTES)
        .await?;
    files::replace(&files::download(), &program, 0o600)?;
    files::replace(
        &files::request(),
        json!(upgrade).to_string().as_bytes(),
        0o600,
    )
}
