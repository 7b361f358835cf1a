//! Reports a storage pool that has failed on a member. The member stays online, so nothing fails over.

use domain_fleet::report::Finding;
use domain_fleet::report::object::Object;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PoolFailure {
    Unavailable,
    ReadOnly,
    /// The error of the question for the pool's space.
    Unreadable(String),
}

impl PoolFailure {
    pub fn finding(self, pool: &str, machine: &str, is_clustered: bool) -> Finding {
        let reason = match self {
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
            .about(Object::Pool(format!("{pool} on {machine}")))
        }
    }
}
