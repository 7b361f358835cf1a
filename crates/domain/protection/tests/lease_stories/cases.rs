//! Orders of events that need one rule of safety each. With all rules the story keeps its promises, and without that one
//! it must break them.

use crate::checks::{Broken, play};
use crate::sabotage::Sabotage;
use crate::story::Story;

mod recovery;

/// The delays of a seed may miss the moment that a story aims at.
const SEEDS: u64 = 12;

pub(crate) struct Rule {
    without: Sabotage,
    pub(crate) machines: usize,
    pub(crate) story: &'static str,
}

impl Rule {
    fn check(&self) {
        let expected = match self.without {
            Sabotage::NoCheckOfLoss => Broken::TooMuchLoss,
            _ => Broken::TwoWriters,
        };
        let mut stories = (0..SEEDS).map(|seed| Story::new(seed, self.machines, self.story));
        let breaks = |story: &Story| {
            play(story, Some(self.without)).is_err_and(|failure| failure.broken == expected)
        };
        let Some(story) = stories.find(breaks) else {
            panic!("no seed finds {expected:?} with {:?}", self.without);
        };
        if let Err(failure) = play(&story, None) {
            panic!("{story}\n{failure}");
        }
    }
}

/// Defines a test for each rule, and the list from which random stories begin.
macro_rules! rules {
    ($($name:ident: $without:ident, $machines:literal, $story:literal;)*) => {
        pub(crate) const RULES: &[Rule] = &[$(Rule { without: Sabotage::$without, machines: $machines, story: $story }),*];
        $(
            #[test]
            fn $name() {
                Rule { without: Sabotage::$without, machines: $machines, story: $story }.check();
            }
        )*
    };
}

rules! {
    a_flushed_table_is_loaded_again: TableIsNotReloaded, 3,
        "flush home, wait 8, cable home 60";

    a_start_that_stalls_through_a_reboot_and_a_failover_is_cut_off: HookDoesNotGuard, 3,
        "power home 0, at start, late-start 34, cable home 32";

    a_card_that_holds_an_open_back_extends_no_lease: TicketsLast, 3,
        "at open, card-stall home 13, cable home 60";

    a_card_that_holds_a_ticket_and_its_open_back_extends_no_lease: TicketIsNotConfirmed, 3,
        "card-stall home 13, wait 1.2, cable home 60";

    a_grant_of_a_lost_beat_opens_nothing: OldGrantsCount, 3,
        "late home 4, wait 4, mute home 60, incus home 60";

    only_one_agent_of_a_member_votes_in_an_upgrade: NoLock, 3,
        "upgrade +1 60, incus home 60, deaf +1+2 60";

    a_restarted_voter_remembers_the_fence: FileKeepsOnlyBootId, 3,
        "incus home 90, cable home 90, at committed, crash +1 1, heal";

    a_rebooted_voter_grants_nothing_to_the_old_holder: BootIdSurvivesReboot, 3,
        "incus home 90, cable home 90, at started, power +1 0, heal";

    a_restarted_voter_counts_its_silence_anew: NewAgentClaimsSilence, 3,
        "incus home 70, deaf +2 70, suspect 70, wait 22, deaf +1 50, crash +1 0";

    a_fence_waits_for_the_longest_lease: SilenceIsInflated, 3,
        "incus home 70, suspect 70, wait 20, frames home 50";

    a_disarming_write_that_stalls_through_a_failover_opens_nothing: HolderTrustsItsWrite, 3,
        "hold 2, at disarm, stall it 36, cable home 34";

    a_holder_needs_the_voters_before_it_writes_them: ArmsWithoutNote, 3,
        "hold 4, at arm, at wrote, cable home 60";

    a_holder_wins_a_beat_before_it_arms: ArmsWithoutWin, 3,
        "hold 25, no-heartbeat home 70, suspect 70, at arm, frames home 45";

    a_workload_is_listed_only_once_the_kernel_guards_it: ListsUnopenedCard, 3,
        "rollout, at hook, card-loss home 60, wait 5, cable home 55";

    a_holder_needs_the_voters_until_it_reads_that_it_has_disarmed: DisarmsBeforeRead, 3,
        "hold 3, at disarm, cable home 60";

    a_member_that_returns_during_its_failover_claims_nothing: ClaimsDuringFailover, 3,
        "cable home 60, at proven, stall it 8, heal";

    a_new_generation_opens_no_abandoned_one_with_its_mac: IgnoresAbandonedWorkload, 3,
        "cable home 60, at started, heal, wait 10, move home";

    a_stalled_fence_that_creates_a_deleted_number_proves_nothing: FenceTrustsItsWrite, 3,
        "cable home 60, at fence, stall it 30, heal, manual 90";

    a_late_claim_fails_during_a_second_fence: FenceReusesRecord, 3,
        "cable home 90, at proven, stall it 70, heal, at claim, late-write it 30, wait 0.3, cable home 60, at proven, stall it 25, heal";

    a_holder_that_returns_after_the_first_poll_stops_the_fence: NoSecondPoll, 3,
        "incus home 70, cable home 70, at lock, stall it 3, heal";

    voters_refuse_the_holder_after_the_second_poll: PollTellsNoEpoch, 3,
        "incus home 70, cable home 70, at committed, heal";

    a_stalled_fence_gets_no_last_answer_after_a_release: PollNeverEnds, 5,
        "act +4, incus home 120, frames home 120, at fenced, stall it 3, heal, deaf +3+4 90, wait 4, power +1+2+3 0, wait 5, release home";

    a_new_generation_without_a_guard_does_not_fail_over: NoCheckOfWorkloads, 3,
        "rollout, at started, cable home 60";

    a_copy_that_is_too_old_is_not_used: NoCheckOfLoss, 3,
        "incus home 140, wait 70, cable home 70";

    a_release_after_a_join_counts_the_old_voters: PersonCountsMembers, 5,
        "incus home 90, suspect 90, join, wait 1, power +2+3+4 0, frames home 6, wait 5, release home, deaf +1 80";
}
