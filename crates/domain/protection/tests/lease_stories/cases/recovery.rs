//! Orders of events after which a healthy app must answer again, and faults that must do no harm.

use crate::checks::{Outcome, play_and_recover};
use crate::story::Story;
use crate::world::SECOND;

fn outcome(seed: u64, machines: usize, text: &str) -> Outcome {
    let story = Story::new(seed, machines, text);
    play_and_recover(&story).unwrap_or_else(|failure| panic!("{story}\n{failure}"))
}

fn expect_harmless(text: &str) {
    let Outcome {
        failovers, closed, ..
    } = outcome(0, 3, text);
    assert_eq!((failovers, closed), (0, 0));
}

#[test]
fn a_power_cut_fails_over_among_five_members() {
    assert_eq!(outcome(0, 5, "power home 60").failovers, 1);
}

#[test]
fn voters_grant_a_holder_that_has_not_read_its_latest_record() {
    expect_harmless("hold 3, at arm, late-write it 3, wait 1, incus home 60");
}

#[test]
fn a_dead_incus_and_an_upgrade_of_the_agents_close_nothing() {
    expect_harmless("incus home 60, upgrade +0+1+2 10, wait 15");
}

#[test]
fn the_new_member_claims_the_lease_after_the_acting_agent_has_died() {
    assert_eq!(
        outcome(0, 3, "power home 60, at committed, crash it 20").failovers,
        1
    );
}

#[test]
fn a_fence_whose_poll_is_lost_is_repeated() {
    assert_eq!(
        outcome(0, 3, "power home 90, at fenced, frames +1 3").failovers,
        1
    );
}

#[test]
fn a_reboot_of_the_switch_causes_no_failover() {
    assert_eq!(
        outcome(0, 3, "cable home 43, cable +1 40, cable +2 40, wait 20").failovers,
        0
    );
}

#[test]
fn a_release_opens_the_survivor_of_two_power_cuts() {
    let outcome = outcome(0, 3, "power +1+2 90, wait 20, release home");
    assert_eq!((outcome.releases, outcome.failovers), (1, 0));
    assert!(
        (SECOND..8 * SECOND).contains(&outcome.closed),
        "{outcome:?}"
    );
}

#[test]
fn a_late_removal_of_the_hook_leaves_no_armed_workload_without_one() {
    let story = "manual 4, at unhook, late-write it 20, wait 19.8, stall home 5, wait 0.6, power home 20, at started, wait 15, start home";
    assert_eq!(outcome(0, 3, story).failovers, 0);
}

#[test]
fn a_lost_write_keeps_no_card_guarded_once_the_failover_is_manual() {
    let story = "hold 60, move +1, follow, at hook, manual 300, at disarm, incus home 0.1";
    assert!((0..4).all(|seed| outcome(seed, 3, story).failovers == 0));
}

#[test]
fn a_card_that_only_a_hook_has_guarded_is_freed_once_the_failover_is_manual() {
    let story = "crash home 40, power home 0, hold 60, at started, manual 300, rollout";
    assert_eq!(outcome(1, 3, story).failovers, 0);
}
