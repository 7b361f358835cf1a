//! Polls an app's workloads during a change, so that a scenario can check the intermediate states. It measures how long
//! each workload ran, and doesn't trust the product's `healthy-since` keys.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};

use crate::observer::{Observer, Workload};

/// The pause between two samples. A rollout step takes several times as long.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(30);

/// The samples of an app, including one from before the change and one from after it.
#[derive(Debug)]
pub struct Samples {
    looks: Vec<Sample>,
}

/// One sample of an app's workloads.
#[derive(Debug)]
struct Sample {
    /// The start and end of the sample, relative to the start of the watch.
    from: Duration,
    to: Duration,
    /// Maps each running workload's name to its place, which is the machine name followed by the replica's ordinal.
    running: BTreeMap<String, String>,
    /// The name and status of every listed workload, for error messages.
    listed: Vec<String>,
}

/// Samples an app's workloads while `happens` runs.
pub fn watch<T>(
    observer: &Observer,
    app: &str,
    happens: impl FnOnce() -> Result<T>,
) -> Result<(T, Samples)> {
    let since = Instant::now();
    let mut looks = vec![Sample::take(observer, app, since)?];
    let ended = AtomicBool::new(false);
    thread::scope(|scope| {
        let watcher = scope.spawn(|| -> Result<Samples> {
            let mut is_last = false;
            while !is_last {
                thread::sleep(SAMPLE_INTERVAL);
                is_last = ended.load(Ordering::Relaxed);
                looks.push(Sample::take(observer, app, since)?);
            }
            Ok(Samples { looks })
        });
        let happened = happens();
        ended.store(true, Ordering::Relaxed);
        let watched = watcher
            .join()
            .map_err(|_| anyhow!("the watcher panicked"))?;
        Ok((happened?, watched?))
    })
}

impl Sample {
    fn take(observer: &Observer, app: &str, since: Instant) -> Result<Sample> {
        let from = since.elapsed();
        let workloads = observer.workloads_now(app)?;
        // A busy Incus sometimes lists a running instance with another status, so also check its init process.
        let runs = |one: &&Workload| one.is_running() || observer.has_process(&one.name);
        let place = |one: &Workload| format!("{}{}", one.machine, one.ordinal);
        let running = workloads.iter().filter(runs);
        Ok(Sample {
            from,
            running: running.map(|one| (one.name.clone(), place(one))).collect(),
            to: since.elapsed(),
            listed: workloads
                .iter()
                .map(|one| format!("{} {}", one.name, one.status))
                .collect(),
        })
    }
}

impl Samples {
    pub fn looks(&self) -> usize {
        self.looks.len()
    }

    /// Returns the lowest number of running workloads in any sample.
    pub fn fewest(&self) -> usize {
        let running = self.looks.iter().map(|look| look.running.len());
        running.min().unwrap_or_default()
    }

    /// Returns the highest number of running workloads in any sample.
    pub fn most(&self) -> usize {
        let running = self.looks.iter().map(|look| look.running.len());
        running.max().unwrap_or_default()
    }

    /// Checks that the highest number of running workloads in any sample is exactly `expected`.
    pub fn expect_most(&self, expected: usize) -> Result<()> {
        let most = self.most();
        ensure!(
            most == expected,
            "{most} workloads ran at once, not {expected}"
        );
        Ok(())
    }

    /// Checks that no new workload took over too early. In every sample, at least `places` places must have a workload
    /// that has run for `min_healthy_time`, or that already ran when the watch began.
    ///
    /// Run time counts from the last sample before the workload appeared, so slow sampling can't fail this check.
    pub fn expect_served(&self, places: usize, min_healthy_time: Duration) -> Result<()> {
        let mut since: BTreeMap<&str, Option<Duration>> = BTreeMap::new();
        let mut before = None;
        for look in &self.looks {
            since.retain(|name, _| look.running.contains_key(*name));
            for name in look.running.keys() {
                since.entry(name).or_insert(before);
            }
            let is_proven = |name: &str| {
                let since = since.get(name).copied().flatten();
                since.is_none_or(|since| look.to - since >= min_healthy_time)
            };
            let proven = look.running.iter().filter(|(name, _)| is_proven(name));
            let served: BTreeSet<&String> = proven.map(|(_, place)| place).collect();
            ensure!(
                served.len() >= places,
                "{:.1?} after the watch began, only {} of {places} places had a workload that had run for {min_healthy_time:?}. Listed \
                 were {:?}, running since {since:.1?}",
                look.to,
                served.len(),
                look.listed
            );
            before = Some(look.from);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds one sample per second from lists of running workloads. The last character of a name is its place.
    fn seen(looks: &[&str]) -> Samples {
        let look = |(second, names): (u64, &&str)| Sample {
            from: Duration::from_secs(second),
            to: Duration::from_secs(second),
            running: names
                .split_whitespace()
                .map(|name| (name.to_owned(), name[name.len() - 1..].to_owned()))
                .collect(),
            listed: Vec::new(),
        };
        Samples {
            looks: (0..).zip(looks).map(look).collect(),
        }
    }

    #[test]
    fn an_early_takeover_leaves_the_place_unserved() {
        let window = Duration::from_secs(3);
        for (looks, served) in [
            (&["old-0", "old-0 new-0", "old-0 new-0", "new-0"][..], 1),
            (&["old-0", "old-0 new-0", "new-0", "new-0"], 0),
            (&["old-0", "", "new-0"], 0),
            (&["old-0 old-1", "old-0 old-1 new-0", "old-1 new-0"], 1),
            // A restart resets the workload's run time.
            (
                &["old-0", "old-0 new-0", "old-0", "old-0 new-0", "new-0"],
                0,
            ),
            // Two workloads in the same place count once.
            (&["old-0 other-0", "old-0 other-0"], 1),
        ] {
            let seen = seen(looks);
            seen.expect_served(served, window)
                .expect("this many places are served");
            seen.expect_served(served + 1, window)
                .expect_err("no further place is served");
        }
    }

    #[test]
    fn fewest_and_most_count_within_one_sample() {
        let seen = seen(&["a-0 b-1", "a-0", "a-0 b-1 c-1"]);
        assert_eq!((seen.fewest(), seen.most(), seen.looks()), (1, 3, 3));
    }
}
