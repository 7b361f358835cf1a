//! The upgrade of a device's agent. The agent downloads the new program and sends a request to the updater, a program
//! that root owns. The updater validates the new program, and records each decision before it stops, switches and
//! starts the service.

use core::time::Duration;

use domain_fleet::store::rollout_record::truncate_error;
use serde::{Deserialize, Serialize};

use super::image::AgentImage;
use super::status::Condition;

/// How long a new agent may take to reach NATS and Podman.
pub const READY_DEADLINE: Duration = Duration::from_secs(90);

/// The name of the program file in an [`AgentImage`].
pub const PROGRAM: &str = "homelab-device";

/// The size limit of the program file.
pub const MAX_PROGRAM_BYTES: usize = 256 << 20;

/// The values of `e_machine` in an ELF header.
const MACHINES: [(u16, &str); 5] = [
    (3, "x86"),
    (40, "arm"),
    (62, "x86_64"),
    (183, "aarch64"),
    (243, "riscv64"),
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upgrade {
    pub image: AgentImage,
    /// The revision of the device's record. A failed upgrade is retried only when this changes.
    pub attempt: u64,
}

/// The updater's state file. The agent can only read it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UpgradeRecord {
    /// The last version that became ready. `None` for the installed program.
    pub active: Option<AgentImage>,
    /// The last upgrade, unless it has succeeded.
    pub last: Option<(Upgrade, Stage)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// The old agent still runs.
    Checking,
    /// The service may be stopped, or run the new program.
    Switching,
    Failed(String),
}

impl UpgradeRecord {
    /// Returns how far an upgrade has come, or `None` if the updater has not seen it.
    pub fn condition(&self, upgrade: &Upgrade) -> Option<Condition> {
        match &self.last {
            Some((_, Stage::Checking | Stage::Switching)) => Some(Condition::STARTING),
            _ if self.active.as_ref() == Some(&upgrade.image) => Some(Condition::SERVING),
            Some((last, Stage::Failed(error))) if last == upgrade => {
                Some(Condition::failed(error, true))
            }
            _ => None,
        }
    }

    /// Whether a failure now must bring the old version back.
    pub fn is_switching(&self) -> bool {
        matches!(self.last, Some((_, Stage::Switching)))
    }

    pub fn is_unfinished(&self) -> bool {
        matches!(self.last, Some((_, Stage::Checking | Stage::Switching)))
    }

    pub fn finish(&mut self, result: Result<(), String>) {
        match (self.last.take(), result) {
            (Some((upgrade, _)), Ok(())) => self.active = Some(upgrade.image),
            (Some((upgrade, _)), Err(error)) => {
                self.last = Some((upgrade, Stage::Failed(truncate_error(&error))))
            }
            (None, _) => {}
        }
    }
}

/// Refuses a program whose ELF header names another architecture. Just running it wouldn't reveal that if an emulator
/// is installed.
pub fn check_architecture(program: &[u8], own: &str) -> Result<(), String> {
    let Some(&[low, high]) = program
        .get(18..20)
        .filter(|_| program.starts_with(b"\x7fELF"))
    else {
        return Ok(());
    };
    let known = MACHINES
        .iter()
        .find(|(machine, _)| *machine == u16::from_le_bytes([low, high]));
    match known.map_or("another architecture", |(_, name)| name) {
        name if name == own => Ok(()),
        name => Err(format!(
            "the program is for {name}, and the device is {own}"
        )),
    }
}

/// Returns what `homelab-device probe` prints. The updater of every earlier release expects this line.
pub fn probe_line(version: &str, architecture: &str) -> String {
    format!("{PROGRAM} {version} {architecture}")
}

pub fn check_probe(printed: &str, image: &AgentImage, architecture: &str) -> Result<(), String> {
    let (printed, expected) = (printed.trim(), probe_line(&image.version, architecture));
    if printed == expected {
        return Ok(());
    }
    Err(format!(
        "the program calls itself {printed:?}, and the tag promises {expected:?}"
    ))
}
