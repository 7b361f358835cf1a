//! Reports a storage pool that has failed on a member. The member stays online, so nothing fails over.

use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;

use super::Fill;
use super::forecast::FREE_SPACE;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PoolFailure {
    Unavailable,
    ReadOnly,
    /// The request for the pool's usage failed with this error.
    Unreadable(String),
    Full,
}

/// A pool with less free space counts as full, because a database can't create its next log file.
const MIN_AVAILABLE_BYTES: u64 = 16 << 20;

/// Whether a pool may be full. btrfs runs out of space at a reported usage of about 85 %, because Incus counts its
/// reserves as free.
pub fn may_be_full(pool: Fill) -> bool {
    pool.percent() >= 75
}

/// Whether nothing can be written to a pool. `mounted` is its file system, as a workload sees it.
pub fn is_full(pool: Fill, mounted: Option<Fill>) -> bool {
    // If the file system is much smaller than the pool, its size is the quota of a volume. Ignore it.
    let mounted = mounted.filter(|one| one.total > pool.total / 2);
    let mut views = [pool].into_iter().chain(mounted);
    views.any(|one| one.total > 0 && one.total.saturating_sub(one.used) < MIN_AVAILABLE_BYTES)
}

impl PoolFailure {
    pub fn finding(self, pool: &str, machine: &str, is_clustered: bool) -> Finding {
        let object = Object::Pool(format!("{pool} on {machine}"));
        let reason = match self {
            Self::Full => {
                let summary = format!("The storage pool {pool} is full on {machine}");
                let help = format!("Its apps can't write. {FREE_SPACE}");
                return Finding::new(summary, help).about(object);
            }
            Self::Unavailable => "Incus can't mount it".to_owned(),
            Self::ReadOnly => {
                "its file system has become read-only, as it does after an error of the disk"
                    .to_owned()
            }
            Self::Unreadable(error) => error,
        };
        let mut help = format!(
            "Read the kernel's log on {machine} with `journalctl -k`. Repair the disk, and reboot the machine."
        );
        if is_clustered {
            help += &format!(
                " No app fails over while the member runs. `homelabctl what-if {machine}` shows what happens if you switch it off."
            );
        }
        Finding {
            reason: Some(reason),
            ..Finding::new(
                format!("The storage pool {pool} has failed on {machine}"),
                help,
            )
            .about(object)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pool_is_full_if_incus_or_a_workload_sees_no_room() {
        let gib = |used: u64, total: u64| Fill {
            used: used << 30,
            total: total << 30,
        };
        assert!(is_full(gib(100, 100), None));
        assert!(is_full(gib(86, 100), Some(gib(100, 100))));
        assert!(!is_full(gib(86, 100), Some(gib(99, 100))));
        assert!(!is_full(gib(86, 100), Some(gib(5, 5))));
    }
}
