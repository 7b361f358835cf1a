//! Tests what `status` says that a rollout waits for.

use domain_fleet::store::AppRecord;
use domain_fleet::store::pull::PullRecord;

use super::*;
use crate::rollout::waits::{Activity, Task, for_image, for_incus, for_workloads};

/// Each row is `spec | observed state | what | detail`.
#[test]
fn a_rollout_waits_for_the_replica_that_is_changing() {
    let table = "
        v1 x1 |                                                   | a workload for replica 0 |
        v1 x1 | 0 g0 v1 never                                     | the start of web-0-g0 |
        v1 x1 | 0 g0 v1 running, trial 0 g0 1m                    | web-0-g0 to become healthy | 9m left
        v1 x1 | 0 g0 v1 unfinished, trial 0 g0 1m                 | another start of web-0-g0, which has ended |
        v2 x1 | 0 g0 v1 running healthy                           | the update of web-0-g0 |
        v2 x2 | 0 g0 v1 running healthy, 1 g1 v2 running soaking  | web-1-g1 to stay healthy for 30s | 20s left
        v1 x1 | 0 g0 - unknown @m2                                | web-0-g0 on m2, which is out of reach |
        v1 x1 | 0 g0 v1 running healthy                           | the last steps of its rollout |
        ";
    for row @ [declared, state, what, detail] in rows(table) {
        let wait = for_workloads(&fixture(state).inputs(&spec(declared)));
        assert_eq!(
            [wait.what, wait.detail.unwrap_or_default()],
            [what, detail],
            "{row:?}"
        );
    }
}

#[test]
fn a_rollout_shows_only_the_download_of_its_own_image() {
    let (there, mut spec) = (fixture(""), spec("v1 x1"));
    spec.image.digest = Some("new".to_owned());
    let task = Task {
        action: None,
        since: Some(Moment(60_000)),
        progress: Some("rootfs: 45%".to_owned()),
    };
    let activity = Activity {
        tasks: [("running".to_owned(), task)].into(),
        without_image: ["web".to_owned()].into(),
    };
    for (digest, operation, expected) in [
        ("new", "running", Some("rootfs: 45%, 40s so far")),
        ("new", "ended", None),
        ("old", "running", None),
    ] {
        let pull = PullRecord {
            digest: digest.to_owned(),
            operation: operation.to_owned(),
        };
        let record = AppRecord {
            pull: Some(Box::new(pull)),
            ..AppRecord::default()
        };
        let wait = for_image(&there.inputs(&spec), &record, &activity).expect("a wait");
        assert_eq!(wait.detail.as_deref(), expected, "{digest} {operation}");
    }
}

#[test]
fn a_rollout_shows_only_the_operations_on_its_own_instances() {
    let (there, spec) = (fixture("pending 0 g0"), spec("v1 x1"));
    for (name, expected) in [
        ("web-0-g0".to_owned(), Some("Incus to create web-0-g0")),
        (
            crate::unpack::instance_name("web"),
            Some("Incus to unpack its image"),
        ),
        ("db-g0".to_owned(), None),
    ] {
        let task = Task {
            action: Some(("create", name)),
            ..Task::default()
        };
        let activity = Activity {
            tasks: [("id".to_owned(), task)].into(),
            ..Activity::default()
        };
        let what = for_incus(&there.inputs(&spec), &activity).map(|wait| wait.what);
        assert_eq!(what.as_deref(), expected);
    }
}

#[test]
fn a_trial_on_the_lan_names_the_dhcp_server() {
    let (mut there, mut spec) = (fixture("0 g0 v1 running, trial 0 g0 1m"), spec("v1 x1"));
    spec.networking.lan = Some(Default::default());
    there.observation.workloads[0].spec = spec.hash();
    assert_eq!(
        for_workloads(&there.inputs(&spec)).what,
        "web-0-g0 to have an address from the LAN's DHCP server and become healthy"
    );
}
