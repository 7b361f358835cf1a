//! Tests the choice of the member for a new workload.

use std::collections::BTreeMap;

use domain_fleet::observation::{ListedInstance, Member, MemberStatus, index};
use domain_fleet::unit::Unit;
use domain_spec::app::key;
use domain_spec::stack;

use super::*;
use crate::rollout::placement;

/// Adds members from a list such as "m1 online 5, m2 held aarch64". Each has a name and a status: `online`, `offline`,
/// `evacuated`, `other`, or `held` (online but not schedulable). Optional words give the architecture, the number of
/// instances, and `taken` if another instance uses a port that the app needs.
pub(super) fn add_members(there: &mut Fixture, words: &str) {
    for words in words.split(',') {
        let words: Vec<&str> = words.split_whitespace().collect();
        let [name, status, rest @ ..] = words.as_slice() else {
            panic!("{words:?}");
        };
        let mut member = Member {
            name: (*name).to_owned(),
            status: match *status {
                "online" | "held" => MemberStatus::Online,
                "offline" => MemberStatus::Offline,
                "evacuated" => MemberStatus::Evacuated,
                "other" => MemberStatus::Other,
                other => panic!("{other}"),
            },
            architecture: "x86_64".to_owned(),
            schedulable: *status != "held",
            groups: vec!["default".to_owned()],
        };
        for word in rest {
            if *word == "taken" {
                there.observation.occupied.insert(member.name.clone());
                continue;
            }
            match word.parse() {
                Ok(load) => drop(there.observation.load.insert(member.name.clone(), load)),
                Err(_) => member.architecture = (*word).to_owned(),
            }
        }
        there.observation.members.push(member);
    }
}

/// Placement considers online, schedulable members of the right architecture. It prefers the fewest workloads of the
/// app, then the fewest instances, then the first name.
#[test]
fn chooses_the_least_loaded_member() {
    for (state, who, expected) in [
        ("", "m2 online, m1 online", Some("m1")),
        ("", "m1 online 5, m2 online 4", Some("m2")),
        (
            "0 g0 v1 running @m1",
            "m1 online 1, m2 online 9",
            Some("m2"),
        ),
        (
            "0 g0 v1 stopped @m1",
            "m1 online 1, m2 online 9",
            Some("m2"),
        ),
        ("", "m1 online taken, m2 online 9", Some("m2")),
        // Placement ignores the lost workload on m1 when it counts the app's workloads per member.
        ("0 g0 - lost @m1", "m1 online 1, m2 online 9", Some("m1")),
        (
            "",
            "m1 offline, m2 other, m3 held, m4 online 99",
            Some("m4"),
        ),
        ("", "m1 online aarch64, m2 online 7", Some("m2")),
        ("", "m1 offline, m2 online aarch64", None),
    ] {
        let mut there = fixture(state);
        add_members(&mut there, who);
        there.observation.architecture = Some("x86_64".to_owned());
        let chosen = choose(&there.observation, None);
        let chosen = chosen.ok().map(|member| member.expect("clustered"));
        assert_eq!(chosen.as_deref(), expected, "{state} on {who}");
    }
}

#[test]
fn each_stack_and_each_app_counts_once_towards_the_load_of_its_member() {
    let instance = |(index, word): (usize, &str)| {
        let keys = match word.split_once(':') {
            Some((stack, app)) => vec![(stack::KEY, stack), (key::APP, app)],
            None if word == "foreign" => Vec::new(),
            None if word == "restic" => vec![("user.homelab-ops.backup-of", "app-db")],
            None => vec![(key::APP, word)],
        };
        let keys = keys
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        ListedInstance::running(&format!("i{index}"), Some("m1"), Some(keys.collect()))
    };
    for (instances, expected, load) in [
        ("", "", (0, 0)),
        ("wiki:db wiki:web wiki:cache", "", (1, 3)),
        ("wiki:db wiki", "", (2, 2)),
        ("dns dns", "", (1, 2)),
        ("foreign foreign restic", "", (2, 3)),
        ("", "stack-wiki app-dns", (2, 0)),
        ("wiki:db dns", "stack-wiki app-dns app-new", (3, 2)),
    ] {
        let listed = Vec::from_iter(instances.split_whitespace().enumerate().map(instance));
        let seen = index::of_app("web", &listed, &[], &RolloutRecord::default());
        let units = expected.split_whitespace().filter_map(Unit::parse);
        let units = [("m1".to_owned(), units.collect())].into();
        let found = ["m1", "m2"].map(|member| placement::load(&seen, &units, member));
        assert_eq!(found, [load, (0, 0)], "{instances}; {expected}");
    }
}

fn choose(observation: &Observation, group: Option<&str>) -> Result<Option<String>, NoMember> {
    let mut spec = spec("v1 x1");
    spec.placement = group.map(domain_spec::app::Placement::in_group);
    let rollout_record = RolloutRecord::default();
    placement::choose(
        &Inputs::new(&spec, observation, &rollout_record, NOW),
        &Place::FIRST,
    )
}

/// Placement picks no member on a standalone server. If the image's architecture is unknown, any member qualifies.
#[test]
fn an_unknown_architecture_excludes_no_member() {
    assert_eq!(choose(&Observation::default(), None), Ok(None));
    let mut there = fixture("");
    add_members(&mut there, "m1 online aarch64");
    assert_eq!(choose(&there.observation, None), Ok(Some("m1".to_owned())));
}

/// If no member can take a workload, nothing is created, and the error names the members.
#[test]
fn without_a_member_nothing_is_created() {
    let mut there = fixture("0 g0 v1 running healthy");
    add_members(&mut there, "m1 offline, m2 held");
    assert_eq!(outcome("v1 x2", &there), "no member");
    assert_eq!(outcome("v2 x1", &there), "no member");
    let decision = decide_on("v2 x1", &there);
    assert_eq!(
        decision.rollout_record, there.rollout_record,
        "nothing was decided"
    );
    let Next::NoMember(why) = decision.next else {
        panic!("{:?}", decision.next);
    };
    assert!(
        why.to_string().contains("none of m1, m2 is online"),
        "{why}"
    );
}

/// A member whose host port is taken can't take the workload, and the error says so.
#[test]
fn a_member_whose_port_is_taken_is_named() {
    let mut there = fixture("");
    add_members(&mut there, "m1 online taken, m2 offline");
    let Next::NoMember(why) = decide_on("v1 x1", &there).next else {
        panic!("expected Next::NoMember");
    };
    let said =
        "with the app's host ports and fixed addresses free (other instances use them on m1)";
    assert!(why.to_string().contains(said), "{why}");
}

#[test]
fn the_member_is_recorded() {
    let mut there = fixture("");
    add_members(&mut there, "m1 online 3, m2 online");
    let made = decide_on("v1 x1", &there)
        .rollout_record
        .workload_record(&Place::FIRST, 0)
        .cloned();
    let made = made.expect("recorded");
    assert_eq!(
        (made.name.as_str(), made.member.as_deref()),
        ("web-g0", Some("m2"))
    );
    let load = BTreeMap::from([("m1".to_owned(), 3)]);
    assert_eq!(there.observation.load, load);
}

/// A dead member returns with a workload that was replaced meanwhile.
#[test]
fn a_returning_workload_does_not_displace_its_replacement() {
    let mut before = fixture("0 g1 - lost @m1, record 0 serving g1");
    add_members(&mut before, "m1 offline, m2 online");
    let decision = decide_on("v1 x1", &before);
    assert_eq!(
        summarize(&decision),
        "replica 0: create generation 2; again"
    );
    assert_eq!(decision.rollout_record.slots[&Place::FIRST].serving, None);
    check(
        "
        v2 x1 | 0 g1 v1 running healthy, 0 g2 v1 running healthy, record 0 g2 | replica 0: remove generation 1; again
        # The replacement was never healthy, so the returning workload stays.
        v2 x1 | 0 g1 v1 running healthy, 0 g2 v1 running, record 0 g2 | replica 0: remove candidate generation 2; again
        ",
    );
}

#[test]
fn a_group_only_member_takes_workloads_placed_in_its_group() {
    let mut there = fixture("");
    add_members(&mut there, "gpu1 held, m1 online, m2 online");
    let observation = &mut there.observation;
    observation.members[0].groups.push("gpu".to_owned());
    observation.group_only.insert("gpu1".to_owned());
    observation.forbidden.insert("m1".to_owned());
    let placed = |group: Option<&str>| choose(observation, group);
    assert_eq!(placed(Some("gpu")), Ok(Some("gpu1".to_owned())));
    // The project may not use m1.
    assert_eq!(placed(None), Ok(Some("m2".to_owned())));
}

/// Placement follows the rules of Incus for which CPU architectures can run an image.
#[test]
fn older_images_run_on_processors_that_have_their_architecture() {
    for (machine, image, expected) in [
        ("aarch64", "armv7l", true),
        ("x86_64", "i686", true),
        ("armv7l", "aarch64", false),
        ("x86_64", "aarch64", false),
    ] {
        let mut there = fixture("");
        add_members(&mut there, &format!("m1 online {machine}"));
        there.observation.architecture = Some(image.to_owned());
        let found = choose(&there.observation, None);
        assert_eq!(found.is_ok(), expected, "{image} on {machine}");
    }
}

#[test]
fn the_next_attempt_avoids_the_member_on_which_a_start_has_failed() {
    let mut there = fixture("0 g0 v1 never refused kept @m1");
    add_members(&mut there, "m1 online 1, m2 online 9");
    there.rollout_record = decide_on("v1 x1", &there).rollout_record;
    there.observation.workloads.clear();
    let chosen = |declared: &str| placement::choose(&there.inputs(&spec(declared)), &Place::FIRST);
    assert_eq!(chosen("v1 x1"), Ok(Some("m2".to_owned())));
    assert_eq!(chosen("v2 x1"), Ok(Some("m1".to_owned())), "another spec");
}
