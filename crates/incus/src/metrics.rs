//! The use of the running instances of one member: `/1.0/metrics`. Incus caches it for eight seconds.

use std::collections::BTreeMap;

use crate::envelope;
use crate::request::{Request, path};

/// `None` if the member lacks the cgroup controller.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct InstanceMetrics {
    pub cpu_seconds: Option<f64>,
    memory_total: Option<f64>,
    memory_available: Option<f64>,
    pub oom_kills: Option<f64>,
}

impl InstanceMetrics {
    /// Returns the bytes in use, without the file cache.
    pub fn memory(&self) -> Option<u64> {
        Some((self.memory_total? - self.memory_available?) as u64).filter(|bytes| *bytes > 0)
    }
}

/// Returns the metrics by instance name.
pub fn instances(project: &str) -> Request<BTreeMap<String, InstanceMetrics>> {
    Request::get(path(&["metrics"]), "reading the metrics", |reply| {
        Ok(parse(&String::from_utf8_lossy(envelope::raw(reply)?)))
    })
    .project(project)
}

fn parse(text: &str) -> BTreeMap<String, InstanceMetrics> {
    let mut all = BTreeMap::<String, InstanceMetrics>::new();
    let mut add = |line: &str| {
        let (metric, rest) = line.split_once('{')?;
        let field: fn(&mut InstanceMetrics) -> &mut Option<f64> = match metric {
            "incus_cpu_seconds_total" => |one| &mut one.cpu_seconds,
            "incus_memory_MemTotal_bytes" => |one| &mut one.memory_total,
            "incus_memory_MemAvailable_bytes" => |one| &mut one.memory_available,
            "incus_memory_OOM_kills_total" => |one| &mut one.oom_kills,
            _ => return None,
        };
        let (labels, value) = rest.rsplit_once("} ")?;
        let label = |name: &str| {
            labels
                .split(',')
                .find_map(|one| Some(one.strip_prefix(name)?.trim_matches('"')))
        };
        // A virtual machine also counts the time in which it waits.
        let is_waiting = matches!(label("mode="), Some("idle" | "iowait" | "steal"));
        let value: f64 = value
            .parse()
            .ok()
            .filter(|value| *value >= 0.0 && !is_waiting)?;
        *field(all.entry(label("name=")?.to_owned()).or_default()).get_or_insert(0.0) += value;
        Some(())
    };
    for line in text.lines() {
        add(line);
    }
    all
}

#[cfg(test)]
mod tests {
    #[test]
    fn busy_time_is_summed_and_the_cache_is_left_out() {
        let all = super::parse(
            r#"# TYPE incus_cpu_seconds_total counter
incus_cpu_seconds_total{cpu="0",mode="user",name="a",project="default"} 1.5
incus_cpu_seconds_total{cpu="1",mode="system",name="a",project="default"} 2
incus_cpu_seconds_total{cpu="1",mode="idle",name="a",project="default"} 90
incus_memory_MemTotal_bytes{name="a",project="default"} 1e+06
incus_memory_MemAvailable_bytes{name="a",project="default"} 999000
incus_memory_OOM_kills_total{name="a",project="default"} -1"#,
        );
        assert_eq!(
            (all["a"].cpu_seconds, all["a"].memory(), all["a"].oom_kills),
            (Some(3.5), Some(1000), None)
        );
    }
}
