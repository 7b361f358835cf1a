//! Tests moves of apps with their data, while a client writes.

mod aborts;
pub(crate) mod database;
mod edited_file;
mod hardware;
mod space;
mod spreading;
mod stack;
mod stories;

use crate::lab::Incus;
use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "postgresql_moves_without_losing_an_insert",
        proves: "PostgreSQL moves by `homelabctl move`, by an apply and by an evacuation. It keeps every confirmed insert, \
                 its address and the owners of its files. The next apply doesn't move it back.",
        group: "moves",
        needs: &[Need::Images],
        seconds: 180,
        tier: Tier::Scenarios,
        run: |context| stories::planned(context, Incus::Os, "dir"),
    },
    Scenario {
        name: "an_app_moves_only_to_members_with_its_device",
        proves: "An app with `devices_everywhere` moves to a member that has its device file, and to no other. The apply \
                 refuses a GPU that the member doesn't list.",
        group: "moves",
        needs: &[Need::Incus7],
        seconds: 60,
        tier: Tier::Scenarios,
        run: hardware::run,
    },
    Scenario {
        name: "an_edited_file_moves_with_its_app",
        proves: "An app has saved its settings into one of its `files`. It has them after each move, and no old instance stays.",
        group: "moves",
        needs: &[Need::Incus7],
        seconds: 40,
        tier: Tier::Smoke,
        run: edited_file::run,
    },
    Scenario {
        name: "an_app_moves_back_and_forth_on_pools_with_room_for_two_copies",
        proves: "Each move works, or names the retired volumes to delete. `snapshots` lists them with their expiry, and \
                 `restore` brings one back. The destroy of the fleet leaves none.",
        group: "moves",
        needs: &[Need::Images],
        seconds: 180,
        tier: Tier::Soak,
        run: space::run,
    },
    Scenario {
        name: "the_agent_spreads_two_replicas",
        proves: "With `rebalance`, the agent moves one of two replicas off their common member. Both replicas keep running, \
                 and the next plan is empty.",
        group: "moves",
        needs: &[Need::Incus7],
        seconds: 150,
        tier: Tier::Scenarios,
        run: spreading::run,
    },
    Scenario {
        name: "postgresql_moves_on_btrfs",
        proves: "PostgreSQL keeps every confirmed insert through moves on btrfs.",
        group: "moves",
        needs: &[Need::Images],
        seconds: 90,
        tier: Tier::Soak,
        run: |context| stories::planned(context, Incus::V7, "btrfs"),
    },
    Scenario {
        name: "data_moves_on_dir_with_the_older_incus",
        proves: "On Incus 6.0, a file keeps every confirmed line through moves on dir.",
        group: "moves",
        needs: &[],
        seconds: 90,
        tier: Tier::Soak,
        run: |context| stories::planned(context, Incus::V6, "dir"),
    },
    Scenario {
        name: "data_moves_on_btrfs_with_the_older_incus",
        proves: "On Incus 6.0, a file keeps every confirmed line through moves on btrfs.",
        group: "moves",
        needs: &[],
        seconds: 90,
        tier: Tier::Soak,
        run: |context| stories::planned(context, Incus::V6, "btrfs"),
    },
    Scenario {
        name: "a_cable_pulled_during_a_move_loses_nothing",
        proves: "The new member is cut off during the copy. PostgreSQL runs in one place with all its data.",
        group: "moves",
        needs: &[Need::Images],
        seconds: 300,
        tier: Tier::Soak,
        run: stories::pulled_cable,
    },
    Scenario {
        name: "a_move_that_loses_its_member_in_the_commit_can_be_aborted",
        proves: "After the forced removal of the new member, `status` names the way out, and that brings the old data back.",
        group: "moves",
        needs: &[Need::Incus7],
        seconds: 60,
        tier: Tier::Soak,
        run: |context| aborts::lost_member(context, aborts::while_committed()),
    },
    Scenario {
        name: "a_move_that_loses_its_member_at_the_start_keeps_the_old_data",
        proves: "After the forced removal of the new member, the app doesn't start empty. An abort brings the old data back.",
        group: "moves",
        needs: &[Need::Incus7],
        seconds: 60,
        tier: Tier::Soak,
        run: |context| aborts::lost_member(context, aborts::while_starting()),
    },
    Scenario {
        name: "a_move_whose_new_member_is_fenced_can_be_aborted",
        proves: "The app returns to its old data. The fenced member doesn't start it at its return, and keeps a rescue volume.",
        group: "moves",
        needs: &[Need::Incus7],
        seconds: 90,
        tier: Tier::Soak,
        run: aborts::fenced_member,
    },
    Scenario {
        name: "an_aborted_move_keeps_the_new_volume",
        proves: "The app returns to its old data, and its new volume stays as a rescue volume.",
        group: "moves",
        needs: &[Need::Incus7],
        seconds: 30,
        tier: Tier::Scenarios,
        run: aborts::live_member,
    },
    Scenario {
        name: "a_stack_moves_and_waits_for_a_fenced_member",
        proves: "A stack keeps its volumes through a move by an apply, by `homelabctl` and by the removal of its member. \
                 After a power cut, `homelab_recovery` and `fence-confirm` say that it waits.",
        group: "moves",
        needs: &[],
        seconds: 180,
        tier: Tier::Soak,
        run: stack::run,
    },
];
