//! Renders `install.json`, which makes IncusOS install itself. The file selects the disk, and says if the machine lacks
//! a TPM or Secure Boot. It never forces the installation, so only the operator can overwrite a disk that holds data.

use serde::Serialize;

use super::{VERSION, if_known, to_json};
use crate::install::machine::{DeclaredSecurity, disk};
use crate::install::seed::declared::Declared;

/// The minimum disk size, in the notation of IncusOS.
const SMALLEST: &str = "50GiB";

#[derive(Serialize)]
struct File {
    version: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    security: Option<Security>,
    target: Target,
}

#[derive(Serialize)]
struct Security {
    #[serde(skip_serializing_if = "Option::is_none")]
    missing_tpm: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    missing_secure_boot: Option<bool>,
}

#[derive(Serialize)]
struct Target {
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bus: Option<String>,
    min_size: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_size: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sort_order: Option<String>,
}

pub(super) fn render(seed: &Declared) -> Option<String> {
    let security = match if_known(&seed.machine.security)? {
        None => None,
        Some(declared) => security(declared)?,
    };
    let target = match if_known(&seed.machine.install_disk)? {
        None => target(&disk::Declared::default())?,
        Some(declared) => target(declared)?,
    };
    to_json(&File {
        version: VERSION,
        security,
        target,
    })
}

/// Renders only the security features that the machine lacks. IncusOS refuses a seed that declares a working TPM as
/// missing.
fn security(declared: &DeclaredSecurity) -> Option<Option<Security>> {
    let missing = |present: Option<&bool>| (present == Some(&false)).then_some(true);
    let missing_tpm = missing(if_known(&declared.tpm)?);
    let missing_secure_boot = missing(if_known(&declared.secure_boot)?);
    let is_any = missing_tpm.is_some() || missing_secure_boot.is_some();
    Some(is_any.then_some(Security {
        missing_tpm,
        missing_secure_boot,
    }))
}

/// Renders the disk selector. It always has a `min_size`, which excludes SD cards and USB sticks that are too small.
/// Without `min_size`, IncusOS could find several matching disks, or select a small disk and then reject its size.
fn target(declared: &disk::Declared) -> Option<Target> {
    let min_size = if_known(&declared.min_size)?.cloned();
    Some(Target {
        id: if_known(&declared.id)?.cloned(),
        bus: if_known(&declared.bus)?.cloned(),
        min_size: min_size.unwrap_or_else(|| SMALLEST.to_owned()),
        max_size: if_known(&declared.max_size)?.cloned(),
        sort_order: if_known(&declared.sort_order)?.cloned(),
    })
}
