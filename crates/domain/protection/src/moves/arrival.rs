//! Verifies from the workloads' locations that a move has happened. A successful rollout doesn't prove that: it also
//! succeeds without relocating anything if the target member has gone away.

use domain_fleet::moves::method::Method;
use domain_fleet::observation::{MemberStatus, Status, Workload};
use domain_fleet::site::Site;
use domain_fleet::store::entry::Entry;

use super::Plan;

impl Plan {
    /// Fails unless the planned workloads are on the target member. `after` is the state of the cluster after the
    /// rollout.
    pub fn check_arrival(&self, after: &Site) -> Result<(), String> {
        let to = &self.request.to;
        let fault = |before: &Workload| {
            let is_successor =
                |one: &Workload| one.place == before.place && one.member.as_ref() == Some(to);
            if after.unmoved(before).is_some() {
                Some(format!(
                    "workload {} has not left",
                    before.name_and_member()
                ))
            } else {
                (!after.workloads().any(is_successor))
                    .then(|| format!("{} has no workload on {to}", before.place))
            }
        };
        let is_online = after
            .members
            .iter()
            .any(|one| one.name == *to && one.status == MemberStatus::Online);
        match self.workloads.iter().find_map(fault) {
            None => Ok(()),
            Some(fault) if is_online => Err(fault),
            Some(fault) => Err(format!("{fault}, because member {to} is no longer online")),
        }
    }

    /// Returns the revision that undoes a failed relocation, if no workload has changed. `before` is the revision
    /// before the relocation. Without the undo, the app would stay bound to the target member, and the next move would
    /// be refused.
    pub fn withdrawal(&self, before: &Entry, after: &Site, run: &str) -> Option<Entry> {
        let latest = after.fleet.apps.get(self.request.unit.name())?.revision();
        let is_unchanged = |one: &Workload| {
            let now = after.unmoved(one);
            now.is_some_and(|now| now.status == one.status || now.status == Status::Running)
        };
        (latest == before.revision + 1 && self.workloads.iter().all(is_unchanged)).then(|| Entry {
            revision: latest + 1,
            ..before.settled_on("", Some(run.to_owned()))
        })
    }

    /// Appends to `cause` how to remove the volume that a failed live migration may leave on the target member. Incus
    /// has no API request that deletes it.
    pub fn with_leftover(&self, cause: String, after: &Site) -> String {
        let stayed = self
            .workloads
            .iter()
            .find(|one| after.unmoved(one).is_some());
        let (Some(Workload { name, .. }), Method::Live) = (stayed, self.method) else {
            return cause;
        };
        let to = &self.request.to;
        format!(
            "{cause}.\nIncus may have left a half-copied volume virtual-machine/{name} on {to}, which fails each further \
             move there. If `incus storage volume list POOL` shows it on {to}, delete its files in that member's pool, and \
             then its record:\n  incus admin sql global \"DELETE FROM storage_volumes WHERE type = 3 AND name = '{name}' AND \
             node_id = (SELECT id FROM nodes WHERE name = '{to}') AND name NOT IN (SELECT name FROM instances WHERE node_id = \
             storage_volumes.node_id)\"\nThe reference page \"Failovers, moves and stops\" has the details"
        )
    }
}
