//! Tests the removal of a member that has standby copies.

use domain_fleet::member::{MemberSpec, OnDestroy, Role};
use domain_spec::app::root_disk::RootDisk;
use reconcile::member::{self, Call, Changes, MemberError};
use simulator::server::Fate;

use super::*;

/// Removes a member without `force`.
async fn remove(site: &Site, name: &str) -> Result<(), MemberError> {
    let snapshot = member::read_cluster(&site.cluster).await.expect("a look");
    let seen = snapshot.expect("a cluster").seen;
    let listed = seen.member(name).expect("a member");
    let spec = MemberSpec {
        name: name.to_owned(),
        address: listed.address.clone().expect("an address"),
        role: Role::Join,
        server_fingerprint: None,
        groups: None,
        config: Default::default(),
        failure_domain: None,
        state: None,
        storage: None,
        metrics_certificate: None,
        os: Default::default(),
    };
    let call = Call {
        context: site.person(),
        changes: &Changes::default(),
        on_wait: &|_| {},
    };
    let removed = member::remove(&call, &spec, None, OnDestroy::default()).await;
    removed.map(drop)
}

/// Starts `members` with agents, and `declared` with a copy on m2.
async fn with_copy_on_m2(members: usize, declared: &AppSpec) -> Site {
    let site = Site::on_driver(members, Driver::Btrfs).await;
    site.deploy("agent", "v1").await;
    site.apply(declared).await.expect("an app");
    site.write(1);
    sleep(seconds(70)).await;
    assert_eq!(site.points(&db(), PointKind::Copy).await[0].member, "m2");
    site
}

fn with_any_standby() -> AppSpec {
    AppSpec {
        protection: standby(None),
        ..protected("v1")
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_with_only_copies_leaves_and_another_one_gets_the_next_copy() {
    let machine = AppSpec {
        root_disk: Some(RootDisk::default()),
        ..with_any_standby()
    };
    for declared in [with_any_standby(), machine] {
        let site = with_copy_on_m2(3, &declared).await;
        remove(&site, "m2").await.expect("a removal");
        sleep(seconds(180)).await;
        assert_eq!(site.control.members(), ["m1", "m3"]);
        assert_eq!(site.points(&db(), PointKind::Copy).await[0].member, "m3");
        assert_eq!(site.full_report().await.problems, []);
    }
}

#[tokio::test(start_paused = true)]
async fn the_second_of_two_members_leaves_with_or_without_a_declared_standby() {
    for protection in [standby(None), Protection::default()] {
        let site = with_copy_on_m2(2, &with_any_standby()).await;
        let declared = AppSpec {
            protection,
            ..protected("v1")
        };
        site.apply(&declared).await.expect("an apply");
        // Unlike Incus, this simulated cluster turns into a single server, so the last read finds no cluster.
        let removed = remove(&site, "m2").await;
        assert!(
            matches!(removed, Err(MemberError::NoCluster)),
            "{removed:?}"
        );
        assert_eq!(site.control.members(), ["m1"]);
        assert_eq!(site.records(), [1]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_the_agent_makes_during_the_removal_is_deleted_too() {
    // The agent has time for a copy before the last read, or has made one after it.
    for (prefix, fate) in [
        (
            "DELETE /1.0/storage-pools/local/volumes/custom/homelab.standby.",
            Fate::Late(seconds(25)),
        ),
        (
            "DELETE /1.0/cluster/members/m2",
            Fate::Refused("Node still has custom volumes"),
        ),
    ] {
        let mut declared = protected("v1");
        declared.protection.standby = Some(Standby {
            member: Some("m2".to_owned()),
            ..Standby::new(10)
        });
        let site = with_copy_on_m2(3, &declared).await;
        let mut fate = Some(fate);
        site.disturb(move |who, line| {
            let is_it = who == "apply" && line.starts_with(prefix);
            fate.take_if(|_| is_it).unwrap_or(Fate::Answered)
        });
        site.requests();
        remove(&site, "m2").await.expect("a removal");
        let mut requests = site.requests();
        // The member has no entry, as after an import.
        let is_agent = |line: &str| line.starts_with("DELETE /1.0/instances/agent-m2");
        let deletions = requests.iter().filter(|(_, line)| is_agent(line));
        assert_eq!(deletions.count(), 1, "its agent was created again");
        requests.retain(|(who, line)| who == "apply" && line.starts_with(prefix));
        assert!(requests.len() > 1, "{requests:?}");
        assert_eq!(site.control.members(), ["m1", "m3"]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_member_with_the_last_holder_of_the_data_stays() {
    let site = with_copy(Driver::Btrfs).await;
    site.hold("db", None).await;
    site.delete("db-g0").await;
    let line = "DELETE /1.0/storage-pools/local/volumes/custom/db-data?target=m1";
    site.ask(line, serde_json::Value::Null).await;
    let refusal = remove(&site, "m2").await.expect_err("a refusal");
    assert!(matches!(refusal, MemberError::Stays(_)), "{refusal}");
    assert_eq!(
        site.volumes_like("homelab.standby."),
        [(vec![1], "m2".to_owned())]
    );
}
