//! One file with the steps of a run, the states of its clients and the logs of its agents, in the order of their times.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::lab::Lab;
use crate::tofu::target;

/// The number of lines that a failure shows.
const SHOWN_LINES: usize = 400;

pub(crate) struct Journal {
    path: PathBuf,
    file: File,
}

/// How far each log has been read, by its inode. The generations of an agent share files.
pub(crate) type Offsets = BTreeMap<u64, u64>;

impl Journal {
    pub(crate) fn create(name: &str) -> Result<Journal> {
        let folder = target().join("auto-failover");
        fs::create_dir_all(&folder)?;
        let path = folder.join(format!("{name}-{}.log", std::process::id()));
        let file = File::options().create(true).append(true).open(&path)?;
        eprintln!("The journal is {}.", path.display());
        Ok(Journal { path, file })
    }

    /// Saves and prints a step.
    pub(crate) fn note(&self, text: &str) {
        eprint!("{}", self.save("==", text));
    }

    /// Saves lines with the time and their source, and returns them.
    pub(crate) fn save(&self, source: &str, text: &str) -> String {
        let time = jiff::Timestamp::now().strftime("%T%.3f");
        let lines = String::from_iter(text.lines().map(|line| format!("{time} {source} {line}\n")));
        if let Err(error) = (&self.file).write_all(lines.as_bytes()) {
            eprintln!("writing the journal: {error}");
        }
        lines
    }

    /// Saves the agents' new lines. It reads the members' disks, because Incus answers nothing without its quorum.
    pub(crate) fn follow_agents(&self, lab: &Lab, offsets: &mut Offsets) {
        let mut present = Offsets::new();
        for member in lab.members() {
            let folders = entries(&member.directory().join("logs"));
            for (agent, folder) in folders.filter(|(name, _)| name.starts_with("agent-")) {
                for (_, file) in entries(&folder).filter(|(name, _)| is_console_log(name)) {
                    // The agent may have been deleted meanwhile.
                    if let Ok((inode, lines)) = read_new_lines(&file, offsets) {
                        present.insert(inode, offsets[&inode]);
                        self.save(&agent, &lines);
                    }
                }
            }
        }
        // A new file can get the inode of a deleted one.
        *offsets = present;
    }

    pub(crate) fn tail(&self) -> String {
        let text = fs::read_to_string(&self.path).unwrap_or_default();
        let lines = Vec::from_iter(text.lines());
        let shown = lines[lines.len().saturating_sub(SHOWN_LINES)..].join("\n");
        format!("The end of {}:\n{shown}", self.path.display())
    }
}

fn entries(folder: &Path) -> impl Iterator<Item = (String, PathBuf)> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| {
        (
            entry.file_name().to_string_lossy().into_owned(),
            entry.path(),
        )
    })
}

fn is_console_log(name: &str) -> bool {
    name == "console.log" || (name.starts_with("snapshot_homelab-") && !name.contains('.'))
}

/// Returns a file's inode and its complete lines after the offset, and advances the offset.
fn read_new_lines(path: &Path, offsets: &mut Offsets) -> Result<(u64, String)> {
    let mut file = File::open(path)?;
    let metadata = file.metadata()?;
    let offset = offsets.entry(metadata.ino()).or_default();
    if metadata.len() < *offset {
        *offset = 0;
    }
    file.seek(SeekFrom::Start(*offset))?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    let length = bytes
        .iter()
        .rposition(|byte| *byte == b'\n')
        .map_or(0, |end| end + 1);
    *offset += u64::try_from(length)?;
    Ok((
        metadata.ino(),
        String::from_utf8_lossy(&bytes[..length]).into_owned(),
    ))
}
