//! Executes the steps of a reload, which changes files in a running workload and runs their reload commands.
//! `domain_spec::app::reload` says why each file has three paths.

use std::collections::BTreeMap;

use domain_fleet::observation::Probe;
use domain_spec::app::reload::{self, COMMAND_TIMEOUT, ChangedFile, HASHES_KEY, UNFINISHED_KEY};
use domain_spec::app::secret::SecretMap;
use domain_workloads::rollout::reload::{Action, ReloadStep};
use domain_workloads::rollout::step::StepOutput;
use incus::file::{self, Content, File};
use incus::instance;

use super::Template;
use crate::context::retry::retry_frozen;
use crate::error::Error;
use crate::health::{ProbeTarget, exec};

pub(super) async fn execute(
    template: &Template<'_>,
    step: &ReloadStep,
) -> Result<StepOutput, Error> {
    let workload = Workload { template, step };
    match &step.action {
        Action::Write { .. } => return workload.write().await,
        Action::Keep { hashes } => workload.finish(hashes).await?,
        Action::Revert { is_running, hashes } => {
            workload.restore(*is_running).await?;
            workload.finish(hashes).await?;
        }
    }
    Ok(StepOutput::None)
}

struct Workload<'a> {
    template: &'a Template<'a>,
    step: &'a ReloadStep,
}

impl Workload<'_> {
    async fn write(&self) -> Result<StepOutput, Error> {
        // Serialising a list of strings can't fail.
        let unfinished = serde_json::to_string(&self.step.files).unwrap_or_default();
        self.set_keys(&[(UNFINISHED_KEY, &unfinished)]).await?;
        let mut changes = Vec::new();
        for changed in &self.step.files {
            let old = self.read(&changed.stored).await?;
            self.put(&reload::previous_path(&changed.stored), &old)
                .await?;
            let declared = self.template.spec.files.get(&changed.path);
            let content = declared.and_then(|file| file.source.bytes(&SecretMap::new()));
            let content = Content::Regular(content.unwrap_or_default().into());
            changes.push((changed, File { content, ..old }));
        }
        for (changed, new) in &changes {
            self.replace(changed, new, true).await?;
        }
        Ok(match self.run_commands().await? {
            Some(reason) => StepOutput::ReloadFailed(reason),
            None => StepOutput::None,
        })
    }

    async fn restore(&self, is_running: bool) -> Result<(), Error> {
        for changed in &self.step.files {
            match self.read(&reload::previous_path(&changed.stored)).await {
                Err(Error::Incus(error)) if error.is_not_found() => {}
                previous => self.replace(changed, &previous?, is_running).await?,
            }
        }
        // If the reload command itself is broken, it fails again here. Only warn, because the files are already
        // restored.
        if is_running && let Some(reason) = self.run_commands().await? {
            tracing::warn!("{} has its previous files, but {reason}", self.step.name);
        }
        Ok(())
    }

    async fn finish(&self, hashes: &str) -> Result<(), Error> {
        for changed in &self.step.files {
            let previous = reload::previous_path(&changed.stored);
            let request = file::delete(self.project(), &self.step.name, &previous);
            match self.template.fence.send(request).await {
                Err(Error::Incus(error)) if error.is_not_found() => {}
                answer => answer?,
            }
        }
        self.set_keys(&[(HASHES_KEY, hashes), (UNFINISHED_KEY, "")])
            .await
    }

    /// Writes the stored path and, in a running workload, the declared path. The two are separate files if the workload
    /// has restarted during a reload.
    async fn replace(
        &self,
        changed: &ChangedFile,
        new: &File,
        is_running: bool,
    ) -> Result<(), Error> {
        self.put(&changed.stored, new).await?;
        if is_running {
            self.put(&changed.path, new).await?;
        }
        Ok(())
    }

    /// Runs the reload commands. Returns the reason if one fails.
    async fn run_commands(&self) -> Result<Option<String>, Error> {
        let target = ProbeTarget::for_exec(&self.step.name, self.step.exec.clone());
        for words in reload::commands(&self.step.files) {
            let command = exec::Command {
                noun: "reload",
                words,
                timeout: COMMAND_TIMEOUT,
            };
            let (fence, secrets) = (&self.template.fence, &self.template.render.secrets);
            match retry_frozen(fence, || {
                exec::command(fence.cluster(), &target, command, secrets)
            })
            .await?
            {
                Probe::Healthy => {}
                Probe::Unhealthy(reason) | Probe::Unfit(reason) => return Ok(Some(reason)),
            }
        }
        Ok(None)
    }

    async fn read(&self, path: &str) -> Result<File, Error> {
        let request = file::get(self.project(), &self.step.name, path);
        Ok(self.template.fence.cluster().client.send(request).await?)
    }

    async fn put(&self, path: &str, new: &File) -> Result<(), Error> {
        let request = file::put(self.project(), &self.step.name, path, new);
        self.template.fence.send(request).await
    }

    async fn set_keys(&self, keys: &[(&str, &str)]) -> Result<(), Error> {
        let keys = keys.iter().map(|&(key, value)| (key.into(), value.into()));
        let ReloadStep {
            name, description, ..
        } = self.step;
        let request = instance::patch_config(
            self.project(),
            name,
            &BTreeMap::from_iter(keys),
            description,
        );
        self.template.fence.send(request).await
    }

    fn project(&self) -> &str {
        &self.template.fence.cluster().project
    }
}
