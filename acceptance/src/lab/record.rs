//! The file that lists the parts of a lab, so that any process can take the lab down. The runner writes the file
//! before it creates those parts.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::version::Incus;
use super::{folder_of_labs, registry};
use crate::{process, tofu};

const FILE: &str = "lab.json";

/// The stored description of a lab.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Record {
    /// `validate-<slug>-<pid of the runner>`.
    pub id: String,
    /// The folder that holds all files of the lab.
    pub directory: PathBuf,
    /// The network namespace that holds the bridge or router between the members.
    pub hub: String,
    /// The cluster members. In a WireGuard test network, these hosts are the ends of the tunnel.
    pub members: Vec<Host>,
    /// The host that acts as a client on the lab's network. `None` in a WireGuard test network.
    #[serde(default)]
    pub operator: Option<Host>,
    /// The host that is reserved for an image registry. `None` in a WireGuard test network.
    #[serde(default)]
    pub registry: Option<Host>,
    /// The checkout that ran `lab up`. If this is `None`, the lab ends with the process that started it.
    #[serde(default)]
    pub kept_by: Option<PathBuf>,
    /// The pid and start time of the process that started the lab.
    pub runner: (u32, u64),
}

/// A host in a lab: a member, a tunnel end, the operator or the registry.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Host {
    /// The host's name. Members are called `m1`, `m2` and so on.
    pub name: String,
    pub namespace: String,
    /// The host's folder. For a member, this is its `INCUS_DIR`.
    pub directory: PathBuf,
    pub address: String,
    /// The Incus release. Only members have one.
    #[serde(default)]
    pub incus: Option<Incus>,
}

impl Host {
    /// Returns the last five lines of the daemon's output, for error messages.
    pub(super) fn output_tail(&self) -> String {
        let text = fs::read_to_string(self.directory.with_extension("out")).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(5)..].join(" / ")
    }
}

/// A host's name, its IP address and, for a member, its Incus release.
type Named = (String, String, Option<Incus>);

impl Record {
    /// Creates the folder of a lab and writes its record.
    pub fn create(slug: &str, members: &[Incus]) -> Result<Record> {
        let name = |(index, incus): (usize, &Incus)| {
            let address = format!("10.99.0.{}", 11 + index);
            (format!("m{}", index + 1), address, Some(*incus))
        };
        let members = members.iter().enumerate().map(name).collect();
        let beside = |name: &str, address: &str| (name.to_owned(), address.to_owned(), None);
        let operator = beside("operator", "10.99.0.2");
        let registry = beside("registry", registry::ADDRESS);
        Record::create_with_hosts(slug, members, [Some(operator), Some(registry)])
    }

    /// Like [`Record::create`], but for a WireGuard test network. `ends` has the name and address of each tunnel end.
    pub(super) fn create_tunnel(slug: &str, ends: &[(&str, &str)]) -> Result<Record> {
        let names = ends
            .iter()
            .map(|(name, address)| ((*name).to_owned(), (*address).to_owned(), None));
        Record::create_with_hosts(slug, names.collect(), [None, None])
    }

    fn create_with_hosts(
        slug: &str,
        members: Vec<Named>,
        [operator, registry]: [Option<Named>; 2],
    ) -> Result<Record> {
        let pid = std::process::id();
        let id = format!("validate-{slug}-{pid}");
        let directory = folder_of_labs().join(&id);
        let place = |(name, address, incus): Named| Host {
            namespace: format!("validate-{slug}-{name}-{pid}"),
            directory: directory.join(&name),
            name,
            address,
            incus,
        };
        let record = Record {
            hub: format!("validate-{slug}-middle-{pid}"),
            members: members.into_iter().map(place).collect(),
            operator: operator.map(place),
            registry: registry.map(place),
            kept_by: None,
            runner: (pid, process::started_at(pid).unwrap_or_default()),
            id,
            directory: directory.clone(),
        };
        fs::create_dir(&directory).with_context(|| format!("creating {}", directory.display()))?;
        record.write()?;
        Ok(record)
    }

    pub(super) fn write(&self) -> Result<()> {
        fs::write(self.directory.join(FILE), serde_json::to_vec_pretty(self)?)
            .with_context(|| format!("writing the lab's record in {}", self.directory.display()))
    }

    pub fn read(directory: &Path) -> Result<Record> {
        let path = directory.join(FILE);
        let text = fs::read(&path).with_context(|| format!("reading {}", path.display()))?;
        serde_json::from_slice(&text).with_context(|| format!("parsing {}", path.display()))
    }

    /// Returns the members, the operator and the registry.
    pub fn places(&self) -> impl Iterator<Item = &Host> {
        self.members
            .iter()
            .chain(&self.operator)
            .chain(&self.registry)
    }

    /// Returns the distinct Incus releases of the members.
    pub fn releases(&self) -> Vec<&'static str> {
        let incus = self.members.iter().filter_map(|place| place.incus);
        let mut releases: Vec<&str> = incus.map(Incus::number).collect();
        releases.sort_unstable();
        releases.dedup();
        releases
    }

    pub fn all() -> Vec<Record> {
        let Ok(entries) = fs::read_dir(folder_of_labs()) else {
            return Vec::new();
        };
        entries
            .filter_map(Result::ok)
            .filter(|entry| entry.file_name().to_string_lossy().starts_with("validate-"))
            .filter_map(|entry| Record::read(&entry.path()).ok())
            .collect()
    }

    /// Whether the lab outlives the process that started it.
    pub fn is_kept(&self) -> bool {
        self.kept_by.is_some()
    }

    /// Whether this checkout started the lab with `lab up`.
    pub fn is_ours(&self) -> bool {
        self.kept_by.as_deref() == Some(tofu::repository())
    }

    /// Whether the process that set the lab up still runs.
    pub fn runner_is_alive(&self) -> bool {
        let (pid, started_at) = self.runner;
        process::is_alive(pid) && process::started_at(pid) == Some(started_at)
    }
}
