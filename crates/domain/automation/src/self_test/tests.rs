//! Tests which checks run where, and what the report says.

use domain_fleet::facts::Facts;
use domain_fleet::observation::{Member, MemberStatus};
use domain_spec::app::Extension;

use super::specs::{DEFAULT_IMAGE, Specs};
use super::*;

fn results(statuses: &[MemberStatus], extensions: &[Extension]) -> Result<Results, String> {
    let members = Vec::from_iter(statuses.iter().zip(1..).map(|(status, number)| Member {
        name: format!("m{number}"),
        status: *status,
        architecture: "x86_64".to_owned(),
        schedulable: true,
        groups: Vec::new(),
    }));
    let mut facts = Facts::default();
    facts.server.extensions = extensions.iter().map(|one| one.name.to_owned()).collect();
    let names = members.iter().map(|one| one.name.clone()).collect();
    Results::new(names, &members, &facts)
}

fn online(count: usize) -> Results {
    let extensions = [Extension::OCI_PROCESS, Extension::PORT_FORWARD];
    results(&vec![MemberStatus::Online; count], &extensions).expect("a sound cluster")
}

/// Runs all checks, of which only `fault` fails. Returns the summaries of the problems and of the notes.
fn play(mut results: Results, fault: Option<(Check, &str)>) -> [Vec<String>; 2] {
    for check in Check::ALL {
        for subject in results.begin(check) {
            let outcome = if fault == Some((check, &subject.member)) {
                Outcome::failed("broken")
            } else {
                Outcome::Passed
            };
            results.record(check, subject.index, outcome);
        }
    }
    assert!(!results.has_work());
    let mut report = results.report();
    report.notes.pop();
    [report.problems, report.notes].map(|all| all.into_iter().map(|one| one.summary).collect())
}

#[test]
fn a_member_without_hooks_skips_what_needs_them_and_blocks_all_bridges() {
    let [problems, notes] = play(online(3), Some((Check::Hooks, "m2")));
    assert_eq!(problems, ["Failed on m2: hooks"]);
    assert_eq!(
        notes,
        [
            "Not tried on m2: service, isolation, private network, copy, move",
            "Not tried on m1, m3: isolation, private network"
        ]
    );
}

#[test]
fn a_copy_and_a_move_need_two_members_with_a_working_volume() {
    let [_, notes] = play(online(2), Some((Check::Volume, "m2")));
    assert_eq!(
        notes,
        ["Not tried on m1: copy, move", "Not tried on m2: copy, move"]
    );
    assert_eq!(play(online(2), None), [[""; 0]; 2]);
}

#[test]
fn an_offline_member_refuses_the_run_and_an_evacuated_one_is_left_out() {
    use MemberStatus::{Evacuated, Offline, Online};
    assert!(
        results(&[Online, Online, Offline], &[])
            .is_err_and(|error| error.starts_with("m3 is offline"))
    );
    let older = results(&[Online, Online, Evacuated], &[Extension::OCI_PROCESS]);
    let [_, notes] = play(older.expect("a run"), None);
    assert!(
        notes[0].starts_with("Not tried on m3: free space, hooks, start"),
        "{notes:?}"
    );
    assert_eq!(
        notes[1..],
        ["Not tried on m1, m2: isolation, private network"]
    );
}

#[test]
fn an_incus_without_oci_images_has_nothing_to_try() {
    assert!(results(&[MemberStatus::Online], &[]).is_ok_and(|results| !results.has_work()));
    assert!(online(1).has_work());
}

#[test]
fn the_report_has_no_password_of_a_proxy() {
    let mut results = online(1);
    results.record(
        Check::Start,
        0,
        Outcome::failed("http://me:hunter2@proxy:3128 refuses"),
    );
    let reason = results
        .report()
        .problems
        .remove(0)
        .reason
        .expect("a reason");
    assert!(
        reason.contains("proxy:3128") && !reason.contains("hunter2"),
        "{reason}"
    );
}

#[test]
fn a_pool_is_full_below_128_mib() {
    let passes = |used, total| Outcome::of_space("local", Fill { used, total }) == Outcome::Passed;
    assert!(passes(0, 128 << 20) && passes(0, 0) && !passes(1, 128 << 20));
}

#[test]
fn a_server_drops_the_feature_that_has_failed_and_moves_to_the_next_member() {
    let specs = Specs {
        image: DEFAULT_IMAGE.to_owned(),
        first_port: 20_000,
        is_clustered: true,
    };
    let mut results = online(2);
    let subjects = results.begin(Check::Space);
    results.record(Check::Volume, 0, Outcome::Passed);
    results.record(Check::Service, 0, Outcome::failed("broken"));
    let moved = specs.server(Check::Move, [&subjects[0], &subjects[1]], &results);
    let moved = moved.expect("a valid app");
    assert!(moved.service.is_none() && moved.has_data());
    assert_eq!(
        moved.placement.and_then(|one| one.member).as_deref(),
        Some("m2")
    );
}

#[test]
fn a_project_of_the_user_is_never_taken_for_a_leftover() {
    assert_eq!(project::is_left_over(Some(project::DESCRIPTION)), Ok(true));
    assert!(project::is_left_over(Some("")).is_err());
}
