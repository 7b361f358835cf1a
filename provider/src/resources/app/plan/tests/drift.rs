//! Tests of what a refresh and a plan keep in the private state.

use super::*;

#[test]
fn only_a_real_change_makes_a_private_state_differ() {
    let (_, applied) = applied();
    let mut later = applied.clone();
    later.at = Moment(2_000_000);
    later.followed = Some("d1".to_owned());
    later.observation.workloads[0].healthy_since = Some(Moment(1_500_000));
    assert!(applied.plans_like(&later));
    later.followed = Some("d2".to_owned());
    assert!(!applied.plans_like(&later));
    later.followed = None;
    later.observation.workloads[0].status = Status::Stopped;
    assert!(!applied.plans_like(&later));
}

#[test]
fn the_plan_of_an_upgrade_names_the_digest_that_it_has_looked_up() {
    let (state, mut seen) = applied();
    seen.new_image = Some("d2".to_owned());
    let plan = planned(config("app/v2", "1"), &state, seen.write());
    assert_eq!(plan.attr("image_digest").as_str(), Some("d2"));
    let workload = plan.attr("workloads").attr("0");
    assert_eq!(workload.attr("image").as_str(), Some("app/v2"));
    assert_eq!(workload.attr("status").as_str(), Some("running"));
}

#[test]
fn an_apply_that_does_not_wait_promises_no_phase() {
    let (state, seen) = applied();
    let mut config = config("app/v2", "1");
    config.set_attr("wait", false);
    let plan = planned(config, &state, seen.write());
    assert!(plan.attr("phase").is_unknown());
    assert!(plan.attr("workloads").attr("0").attr("status").is_unknown());
}
