//! Decides how the container that runs restic reaches the backup repository, and whether a missing repository is new or
//! has been lost.

use domain_fleet::store::Fleet;
use domain_fleet::unit::Unit;
use domain_spec::app::share::Protocol;
use domain_spec::protection::Backup;
use domain_workloads::render::ShareMount;

/// The mount point of the NAS share in restic's container. The container doesn't start without the share.
const SHARE_PATH: &str = "/share";

/// What a container does with the repository.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepositoryAccess {
    None,
    Read,
    Write,
}

/// Returns the share that the container needs.
pub fn mount(backup: &Backup, access: RepositoryAccess) -> Option<ShareMount<'_>> {
    Some(ShareMount {
        name: "backup",
        share: backup
            .share()
            .filter(|_| access != RepositoryAccess::None)?,
        path: SHARE_PATH,
        is_read_only: access != RepositoryAccess::Write,
        must_wait: false,
    })
}

/// Returns the value of `RESTIC_REPOSITORY`.
pub fn in_container(backup: &Backup) -> String {
    match &backup.nas {
        Some(nas) => format!("{SHARE_PATH}/{}", nas.folder),
        None => backup.repository.clone(),
    }
}

/// Whether any app or stack that uses this repository has opened it before. All of them count, because a new stack
/// would otherwise recreate a lost repository and hide the loss from the others.
pub fn has_existed(fleet: &Fleet, backup: &Backup) -> bool {
    fleet.data.iter().any(|(unit, (_, record))| {
        fleet
            .backup(unit)
            .is_some_and(|one| one.repository == backup.repository)
            && record
                .backup_in(&backup.repository)
                .is_some_and(|state| state.is_initialized)
    })
}

/// Returns the error for a repository that has existed, and is missing now.
pub fn describe_loss(unit: &Unit, backup: &Backup) -> String {
    format!(
        "the repository {} does not exist any more. Check that its server has all its disks. If the backups are gone for \
         good, run `homelabctl backup {} --start-again`",
        backup.repository,
        unit.argument()
    )
}

/// Returns the remedy if restic's `output` shows that the NAS denies access.
pub fn advise(backup: &Backup, output: &str) -> Option<&'static str> {
    let is_denied = ["permission denied", "read-only file system"]
        .iter()
        .any(|words| output.contains(words));
    Some(match backup.share().filter(|_| is_denied)?.protocol {
        Protocol::Nfs => {
            "Make the export writable, and let the NAS map all users to the owner of its folder (`all_squash`)"
        }
        Protocol::Smb => "Give the account the right to read and write the share",
    })
}
