//! The bars of members and apps.

use std::collections::{BTreeMap, BTreeSet};

use domain_automation::usage::forecast::MAX_USED_PERCENT;
use domain_automation::usage::{AppUsage, Fill, MemberUsage, Usage, cpu_percent, size};

use super::Tone;
use crate::model::App;

pub(super) struct Bar {
    pub(super) label: String,
    pub(super) percent: u64,
    pub(super) text: String,
    pub(super) tone: Tone,
}

pub(super) struct Shares<'a> {
    usage: &'a Usage,
    apps: BTreeMap<&'a str, AppUsage>,
}

impl Bar {
    fn new(label: &str, fill: Fill, text: String) -> Option<Self> {
        let tone = if fill.percent() >= MAX_USED_PERCENT {
            Tone::Warning
        } else {
            Tone::Busy
        };
        (fill.total > 0).then(|| Self {
            label: label.to_owned(),
            percent: fill.percent(),
            text,
            tone,
        })
    }
}

impl<'a> Shares<'a> {
    pub(super) fn new(usage: &'a Usage) -> Self {
        Self {
            usage,
            apps: usage.by_app(),
        }
    }

    pub(super) fn of_member(&self, name: &str) -> Vec<Bar> {
        let Some(member) = self.usage.members.get(name) else {
            return Vec::new();
        };
        let bytes = |label: &str, fill: Fill| {
            Bar::new(
                label,
                fill,
                format!("{} free", size(fill.total.saturating_sub(fill.used))),
            )
        };
        let cpu = member.cpu_millicores;
        let load = Bar::new(
            "CPU load",
            cpu,
            format!("{:.1} of {}", cpu.used as f64 / 1000.0, cpu.total / 1000),
        );
        let pools = member
            .pool_bytes
            .iter()
            .map(|(pool, fill)| bytes(&format!("Pool {pool}"), *fill));
        [load, bytes("Memory", member.memory_bytes)]
            .into_iter()
            .chain(pools)
            .flatten()
            .collect()
    }

    /// Returns the app's share of the members on which it runs.
    pub(super) fn of_app(&self, app: &App) -> Vec<Bar> {
        let sums = self
            .apps
            .get(app.name.as_str())
            .copied()
            .unwrap_or_default();
        let running = app.workloads.iter().filter(|one| one.started_at.is_some());
        let members = BTreeSet::from_iter(
            running.filter_map(|one| Some(&self.usage.workloads.get(&one.name)?.member)),
        );
        let bar =
            |label, used: Option<u64>, total: fn(&MemberUsage) -> u64, text: fn(u64) -> String| {
                let total = members
                    .iter()
                    .filter_map(|name| self.usage.members.get(*name))
                    .map(total)
                    .sum();
                Bar::new(label, Fill { used: used?, total }, text(used?))
            };
        [
            bar(
                "CPU",
                sums.cpu_millicores,
                |one| one.cpu_millicores.total,
                cpu_percent,
            ),
            bar(
                "Memory",
                sums.memory_bytes,
                |one| one.memory_bytes.total,
                size,
            ),
            bar(
                "Disk",
                sums.disk_bytes,
                |one| one.pool_bytes.values().map(|pool| pool.total).sum(),
                size,
            ),
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}
