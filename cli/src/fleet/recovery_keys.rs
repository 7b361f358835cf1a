//! `homelabctl recovery-keys`: saves the keys that open the disks of IncusOS, encrypted with age.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use clap::Args;
use incus::os;
use jiff::Timestamp;
use media::Recipient;
use reconcile::cluster::Cluster;
use reconcile::snapshot::{self, Snapshot};
use serde_json::json;
use tempfile::NamedTempFile;

use super::connection::Connection;
use super::{Result, text};

#[derive(Args)]
pub(crate) struct RecoveryKeys {
    /// The file with the public age keys that can decrypt the result, one on each line
    #[arg(long, value_name = "FILE", default_value = "keys/recipient.txt")]
    recipients: PathBuf,
    /// The folder that gets a new file for each member
    #[arg(long, value_name = "FOLDER", default_value = "recovery-keys")]
    output: PathBuf,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: RecoveryKeys) -> Result<String> {
    let shown = args.recipients.display();
    let recipients = fs::read_to_string(&args.recipients).map_err(|error| {
        format!("can't read {shown}: {error}. Pass your public age key with --recipients FILE, or make one, and back up keys/media.txt:\n  \
                 mkdir -p keys && age-keygen -o keys/media.txt && age-keygen -y -o keys/recipient.txt keys/media.txt")
    })?;
    let recipients = Recipient::parse_all(&recipients)
        .map_err(|error| format!("{shown} is not valid: {error}"))?;
    let cluster = args.connection.cluster()?;
    let snapshot = snapshot::read_basic(&cluster).await?;
    let (mut has_saved, mut failures) = (false, Vec::new());
    for member in snapshot.listing.machine_names() {
        match save(&cluster, &snapshot, &member, &recipients, &args.output).await {
            Ok(Some(path)) => {
                has_saved = true;
                text::print([format!("Saved the keys of {member} in {}.", path.display())])?;
            }
            Ok(None) => {}
            Err(error) => failures.push(format!(
                "the keys of {member} are not saved: {}",
                crate::describe(&*error)
            )),
        }
    }
    if !failures.is_empty() {
        return Err(format!(
            "{}\nCorrect that, and run the command again",
            failures.join("\n")
        )
        .into());
    }
    Ok(if has_saved {
        "Keep these files and your age key outside the cluster. `age -d -i KEY FILE` shows the keys."
    } else {
        "No member runs IncusOS, so there are no keys to save."
    }
    .to_owned())
}

/// Returns the new file, or `None` if the member doesn't run IncusOS.
async fn save(
    cluster: &Cluster,
    snapshot: &Snapshot,
    member: &str,
    recipients: &[Recipient],
    folder: &Path,
) -> Result<Option<PathBuf>> {
    let Some(security) = cluster
        .client
        .send(snapshot.aim(os::system("security"), member))
        .await?
    else {
        return Ok(None);
    };
    let system_disk = &security["config"]["encryption_recovery_keys"];
    if system_disk.as_array().is_none_or(Vec::is_empty) {
        return Err("IncusOS reports no key".into());
    }
    let keys = json!({
        "member": member,
        "encryption_recovery_keys": system_disk,
        "pool_recovery_keys": security["state"]["pool_recovery_keys"],
        "drive_recovery_keys": security["state"]["drive_recovery_keys"],
    });
    // An earlier file may have the keys of a disk that the member no longer has.
    let time = Timestamp::now().strftime("%Y-%m-%d-%H%M%S%.3f");
    let path = folder.join(format!(
        "{}-{time}.json.age",
        member.replace(['/', '\\'], "-")
    ));
    let write = || -> Result<()> {
        fs::create_dir_all(folder)?;
        let mut writer = media::encrypt(recipients, NamedTempFile::new_in(folder)?)?;
        writeln!(writer, "{keys:#}")?;
        let file = writer.finish()?;
        file.as_file().sync_all()?;
        file.persist_noclobber(&path)?;
        Ok(media::sync_folder(folder)?)
    };
    write().map_err(|error| format!("can't write {}: {error}", path.display()))?;
    match cluster
        .client
        .send(snapshot.aim(os::confirm_recovery_keys(), member))
        .await
    {
        // An older IncusOS lacks this request, and takes the read as the confirmation.
        Err(error) if !error.is_not_found() => Err(error.into()),
        _ => Ok(Some(path)),
    }
}
