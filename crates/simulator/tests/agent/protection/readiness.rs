//! Tests what `status` and `what-if` say about automatic failovers. The tests supply the records of the leases.

use domain_fleet::store::network_lease::{BootId, HolderRecord, LeaseId, LeaseMember, Voters};
use domain_fleet::view::FleetView;
use domain_protection::recovery::Outlook;
use domain_spec::protection::Failover;

use super::*;

/// Returns the status and the fates without m1, as if `db` had an automatic failover and m1's agent had written `state`.
async fn advice(site: &Site, is_armed: bool, state: LeaseMember) -> String {
    let snapshot = status::read(&site.cluster).await.expect("a look");
    let mut fleet = (*snapshot.fleet).clone();
    let standby = fleet.apps.get_mut("db").and_then(|record| {
        record
            .entry
            .as_mut()?
            .spec
            .as_mut()?
            .protection
            .standby
            .as_mut()
    });
    standby.expect("a standby").failover = Failover::Auto;
    let voters = ["m1", "m2", "m3"].into_iter().zip(1..).filter(|_| is_armed);
    let holder = HolderRecord {
        id: LeaseId(1),
        member: "m1".to_owned(),
        boot: BootId(1),
        voters: Voters(
            voters
                .map(|(name, boot)| (name.to_owned(), BootId(boot)))
                .collect(),
        ),
        fenced: false,
        workloads: [("db-g0".to_owned(), BTreeSet::new())].into(),
        unknown: Default::default(),
    };
    fleet.holders.insert(db(), (1, holder));
    fleet.lease_members.insert("m1".to_owned(), state);
    let view = FleetView {
        fleet: &fleet,
        ..snapshot.view("default")
    };
    let report =
        domain_automation::agent::report::complete(&view, &snapshot.volume_findings("default"));
    let fates = Outlook::of(&view, "m1").workloads.into_iter();
    let fates = Vec::from_iter(fates.map(|(_, name, fate)| format!("{name} {fate}")));
    format!("{report:#?}\n{fates:#?}")
}

#[track_caller]
fn expect(text: &str, parts: &[&str], absent: &str) {
    for part in parts {
        assert!(text.contains(part), "{part} is not in {text}");
    }
    assert!(!text.contains(absent), "{absent} is in {text}");
}

#[tokio::test(start_paused = true)]
async fn the_status_says_whether_an_app_would_fail_over_and_otherwise_why_not() {
    let site = with_copy(Driver::Btrfs).await;
    site.expect_in_status("The failover of app db is manual")
        .await;
    expect(
        &advice(&site, true, LeaseMember::default()).await,
        &[
            "would fail over automatically if m1 failed now",
            "db-g0 restarts automatically on m2",
        ],
        "fence-confirm",
    );
    let broken = LeaseMember {
        problem: Some("nftables is missing".to_owned()),
        ..LeaseMember::default()
    };
    expect(
        &advice(&site, false, broken).await,
        &[
            "The network lease doesn't work on member m1",
            "can't fail over automatically now: the lease doesn't work on m1: nftables is missing",
            "run `homelabctl fence-confirm m1`",
        ],
        "restarts automatically",
    );
    let closed = LeaseMember {
        closed: ["db-g0".to_owned()].into(),
        ..LeaseMember::default()
    };
    expect(
        &advice(&site, true, closed).await,
        &["Workload db-g0 on m1 is cut off"],
        "fence-confirm",
    );
}

#[tokio::test(start_paused = true)]
async fn the_status_asks_for_a_confirmation_only_if_the_automatic_failover_does_not_come() {
    let site = with_copy(Driver::Btrfs).await;
    site.control.power_off("m1");
    sleep(seconds(60)).await;
    expect(
        &advice(&site, true, LeaseMember::default()).await,
        &["The agent is about to restart db on another member"],
        "fence-confirm",
    );
    sleep(seconds(240)).await;
    expect(
        &advice(&site, true, LeaseMember::default()).await,
        &["run `homelabctl fence-confirm m1`, so that db can restart"],
        "about to",
    );
}
