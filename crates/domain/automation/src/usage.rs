//! Types for the CPU, memory and disk usage of members, workloads and volumes. Usage is never stored, and no repair
//! depends on it.

pub mod forecast;
pub mod mounts;
pub mod pools;
pub mod space;

use std::collections::BTreeMap;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

/// The resource usage of the fleet. Whatever Incus doesn't report is missing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Usage {
    /// By member name. A standalone server is listed under its host name.
    pub members: BTreeMap<String, MemberUsage>,
    /// The running workloads, by instance name.
    pub workloads: BTreeMap<String, WorkloadUsage>,
    pub volumes: Vec<VolumeUsage>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fill {
    pub used: u64,
    pub total: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberUsage {
    /// The one-minute load average.
    pub cpu_millicores: Fill,
    pub memory_bytes: Fill,
    pub pool_bytes: BTreeMap<String, Fill>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkloadUsage {
    pub app: String,
    pub member: String,
    /// The average since the previous sample, or else since the start.
    pub cpu_millicores: Option<u64>,
    pub memory_bytes: Option<u64>,
    /// The processes that were killed for lack of memory since the start.
    pub oom_kills: u64,
    #[serde(skip)]
    pub cpu: Option<CpuSample>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CpuSample {
    pub started: Moment,
    pub at: Moment,
    pub milliseconds: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeUsage {
    pub name: String,
    /// `None` for the volume of a stack.
    pub app: Option<String>,
    pub used_bytes: u64,
    pub size_bytes: Option<u64>,
}

/// The total usage of one app.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct AppUsage {
    pub cpu_millicores: Option<u64>,
    pub memory_bytes: Option<u64>,
    pub disk_bytes: Option<u64>,
}

impl Fill {
    pub fn free(self) -> u64 {
        self.total.saturating_sub(self.used)
    }

    pub fn percent(self) -> u64 {
        self.used
            .saturating_mul(100)
            .checked_div(self.total)
            .unwrap_or(0)
    }
}

impl CpuSample {
    pub fn millicores(self, previous: Option<Self>) -> Option<u64> {
        let previous = previous.filter(|previous| previous.started == self.started);
        let (since, before) = previous.map_or((self.started, 0), |previous| {
            (previous.at, previous.milliseconds)
        });
        self.milliseconds
            .checked_sub(before)?
            .saturating_mul(1000)
            .checked_div(self.at.since(since).as_millis().try_into().ok()?)
    }
}

impl Usage {
    pub fn by_app(&self) -> BTreeMap<&str, AppUsage> {
        let mut apps = BTreeMap::<&str, AppUsage>::new();
        let add = |sum: &mut Option<u64>, value: Option<u64>| {
            *sum = sum.iter().copied().chain(value).reduce(u64::saturating_add)
        };
        for workload in self.workloads.values() {
            let sums = apps.entry(&workload.app).or_default();
            add(&mut sums.cpu_millicores, workload.cpu_millicores);
            add(&mut sums.memory_bytes, workload.memory_bytes);
        }
        for volume in &self.volumes {
            if let Some(app) = &volume.app {
                add(
                    &mut apps.entry(app).or_default().disk_bytes,
                    Some(volume.used_bytes),
                );
            }
        }
        apps
    }
}

/// Formats a byte count, such as "3.0 GiB".
pub fn size(bytes: u64) -> String {
    match [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)]
        .into_iter()
        .find(|(_, power)| bytes >> power > 0)
    {
        Some((name, power)) => format!("{:.1} {name}", bytes as f64 / (1u64 << power) as f64),
        None => format!("{bytes} bytes"),
    }
}

/// Formats millicores in percent of one core.
pub fn cpu_percent(millicores: u64) -> String {
    format!("{}.{}%", millicores / 10, millicores % 10)
}
