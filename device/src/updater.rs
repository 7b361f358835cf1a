//! The updater, which runs as root. It runs a downloaded program only as the agent's user, so a request gives the agent
//! no rights that it lacks.

use core::time::Duration;
use std::env::consts::ARCH;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, symlink};
use std::path::{Path, PathBuf};

use domain_devices::config::{
    AGENT_FOLDER, CURRENT_LINK, INSTALLED_PROGRAM, SERVICE, UPDATER_FOLDER,
};
use domain_devices::image::AgentImage;
use domain_devices::upgrade::{
    self, MAX_PROGRAM_BYTES, PROGRAM, READY_DEADLINE, Stage, Upgrade, UpgradeRecord,
};
use rustix::fs::OFlags;
use serde_json::json;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

use crate::files::{self, at};

const PROBE_TIMEOUT: Duration = Duration::from_secs(30);

/// It covers the time that systemd gives the service to stop.
const SYSTEMCTL_TIMEOUT: Duration = Duration::from_secs(5 * 60);

const MAX_REQUEST_BYTES: usize = 4096;

pub(crate) async fn run(config: &Path) -> Result<(), String> {
    let _lock = files::lock(UPDATER_FOLDER)?;
    let mut record = files::read_record()?;
    if record.is_unfinished() {
        finish(
            &mut record,
            Err("a restart has interrupted the upgrade".to_owned()),
        )
        .await?;
    }
    if files::request().symlink_metadata().is_err() {
        return Ok(());
    }
    let request = read_from_agent(&files::request(), MAX_REQUEST_BYTES);
    let upgrade = request.and_then(|bytes| {
        serde_json::from_slice::<Upgrade>(&bytes).map_err(|_| "the request is malformed".to_owned())
    });
    let program = read_from_agent(&files::download(), MAX_PROGRAM_BYTES);
    let wanted = upgrade
        .as_ref()
        .ok()
        .filter(|upgrade| record.condition(upgrade).is_none());
    if let Some(upgrade) = wanted {
        record.last = Some((upgrade.clone(), Stage::Checking));
        save(&record)?;
    }
    // systemd starts the updater again while the request exists.
    let _ = fs::remove_file(files::download());
    fs::remove_file(files::request()).map_err(at(&files::request()))?;
    let Some(upgrade) = wanted else {
        return upgrade.map(drop);
    };
    let result = async {
        check(&upgrade.image, &program?, config).await?;
        record.last = Some((upgrade.clone(), Stage::Switching));
        save(&record)?;
        switch(Some(&upgrade.image)).await?;
        wait_until_ready().await
    };
    let result = result.await;
    finish(&mut record, result).await
}

/// Installs the program beside the active one, and lets it check itself. The old agent keeps running.
async fn check(image: &AgentImage, program: &[u8], config: &Path) -> Result<(), String> {
    upgrade::check_architecture(program, ARCH)?;
    let (path, user) = (program_of(Some(image)), agent_folder()?);
    files::replace(&path, program, 0o755)?;
    let mut probe = Command::new(&path);
    probe
        .arg("probe")
        .arg("--config")
        .arg(config)
        .env_clear()
        .uid(user.uid())
        .gid(user.gid());
    let printed = output(&mut probe, PROBE_TIMEOUT)
        .await
        .map_err(|error| format!("the program has failed its own check: {error}"))?;
    upgrade::check_probe(&printed, image, ARCH)
}

async fn switch(to: Option<&AgentImage>) -> Result<(), String> {
    systemctl("stop").await?;
    files::replace_with(&Path::new(UPDATER_FOLDER).join(CURRENT_LINK), |link| {
        symlink(program_of(to), link)
    })?;
    systemctl("start").await
}

async fn wait_until_ready() -> Result<(), String> {
    let is_ready = async {
        while !Path::new(files::READY).exists() {
            sleep(Duration::from_millis(250)).await;
        }
    };
    let seconds = READY_DEADLINE.as_secs();
    let late = |_| {
        format!(
            "the new agent has not reached NATS and Podman within {seconds} seconds. `journalctl -u homelab-device` has its output"
        )
    };
    timeout(READY_DEADLINE, is_ready).await.map_err(late)
}

/// Brings the old version back after a failure, records the result, and removes the programs that don't run.
async fn finish(record: &mut UpgradeRecord, result: Result<(), String>) -> Result<(), String> {
    match &result {
        Ok(()) => tracing::info!("the new agent is ready"),
        Err(error) => tracing::warn!("the upgrade has failed: {error}"),
    }
    if result.is_err() && record.is_switching() {
        switch(record.active.as_ref()).await?;
    }
    record.finish(result);
    save(record)?;
    let active = program_of(record.active.as_ref());
    for entry in fs::read_dir(UPDATER_FOLDER).into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(PROGRAM) && entry.path() != active {
            fs::remove_file(entry.path()).map_err(at(&entry.path()))?;
        }
    }
    Ok(())
}

/// The name has the version too, so a wrong tag with the active digest never overwrites the active program.
fn program_of(image: Option<&AgentImage>) -> PathBuf {
    let name = |image: &AgentImage| {
        Path::new(UPDATER_FOLDER).join(format!("{PROGRAM}-{}-{}", image.version, image.digest))
    };
    image.map_or_else(|| INSTALLED_PROGRAM.into(), name)
}

fn save(record: &UpgradeRecord) -> Result<(), String> {
    files::replace(
        &files::record(),
        json!(record).to_string().as_bytes(),
        0o644,
    )
}

/// The owner of this folder is the agent's user.
fn agent_folder() -> Result<fs::Metadata, String> {
    fs::metadata(AGENT_FOLDER).map_err(at(Path::new(AGENT_FOLDER)))
}

/// Reads a plain file that the agent's user owns. A link could lead to a file that only root may read.
fn read_from_agent(path: &Path, limit: usize) -> Result<Vec<u8>, String> {
    let user = agent_folder()?.uid();
    let read = || {
        let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
        let file = File::options().read(true).custom_flags(flags).open(path)?;
        let (metadata, mut content) = (file.metadata()?, Vec::new());
        if !metadata.is_file() || metadata.uid() != user || metadata.len() > limit as u64 {
            return Err(io::Error::other(
                "it is too large, or no plain file of the agent",
            ));
        }
        file.take(limit as u64).read_to_end(&mut content)?;
        Ok(content)
    };
    read().map_err(at(path))
}

async fn systemctl(verb: &str) -> Result<(), String> {
    let ran = output(
        Command::new("systemctl").args([verb, SERVICE]),
        SYSTEMCTL_TIMEOUT,
    )
    .await;
    ran.map(drop)
        .map_err(|error| format!("`systemctl {verb} {SERVICE}` has failed: {error}"))
}

async fn output(command: &mut Command, limit: Duration) -> Result<String, String> {
    let output = timeout(limit, command.kill_on_drop(true).output())
        .await
        .map_err(|_| "it has not ended in time")?;
    let output = output.map_err(|error| error.to_string())?;
    if !output.status.success() {
        return Err(format!(
            "{}: {}",
            output.status,
            String::from_utf8_lossy(&output.stderr).trim()
        ));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
