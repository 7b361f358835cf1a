//! Tests the agent, which runs on every member and keeps the apps as declared.

mod applies;
mod container;
mod failures;
mod firewall;
mod life;
mod members;
mod records;
pub(crate) mod site;
mod socket;
mod storage;

use crate::lab::{Incus, Lab};
use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "the_agent_repairs_a_standalone_server",
        proves: "The agent replaces deleted and crashed workloads, names who stopped one, and leaves a stopped database off.",
        group: "agent",
        needs: &[],
        seconds: 60,
        tier: Tier::Smoke,
        run: |context| life::by_hand(context, Lab::up("agent-alone", 1)?),
    },
    Scenario {
        name: "the_advice_for_damaged_records_keeps_the_workload",
        proves: "`status`, `ps` and the plan name a damaged revision, rollout record and hold. The printed commands repair them, \
                 and replace no workload.",
        group: "agent",
        needs: &[],
        seconds: 50,
        tier: Tier::Scenarios,
        run: records::damaged,
    },
    Scenario {
        name: "a_flushed_isolation_is_reported_and_loaded_again",
        proves: "An isolated stack stays closed after a flush. Without owned tables, `status` calls it unchecked without an agent, and open \
                 with one. The agent closes it, and restarts no app.",
        group: "agent",
        needs: &[Need::Incus7],
        seconds: 110,
        tier: Tier::Scenarios,
        run: firewall::isolation,
    },
    Scenario {
        name: "the_flushed_rules_of_incus_return",
        proves: "An agent on hold reports a flush. Afterwards it restores the NAT and the filter of a NIC.",
        group: "agent",
        needs: &[],
        seconds: 80,
        tier: Tier::Scenarios,
        run: firewall::rules_of_incus,
    },
    Scenario {
        name: "status_reports_a_full_volume_and_a_failed_pool",
        proves: "On btrfs, `status` reports a full volume whose data a snapshot shares. It reports a dead disk before and after a reboot.",
        group: "agent",
        needs: &[Need::Incus7],
        seconds: 40,
        tier: Tier::Test,
        run: storage::run,
    },
    Scenario {
        name: "the_agent_repairs_a_cluster_of_the_newer_incus",
        proves: "The agent replaces deleted and crashed workloads, names who stopped one, and leaves a stopped database off.",
        group: "agent",
        needs: &[Need::Incus7],
        seconds: 90,
        tier: Tier::Scenarios,
        run: |context| life::by_hand(context, Lab::up_with("agent-newer", 3, Incus::V7)?),
    },
    Scenario {
        name: "the_agent_is_upgraded_deployed_and_destroyed",
        proves: "In a cluster of one, a broken new agent doesn't replace the working one. `homelabctl` redeploys a \
                 deleted agent, and destroying the agent leaves the apps running.",
        group: "agent",
        needs: &[],
        seconds: 90,
        tier: Tier::Scenarios,
        run: life::of_the_agent,
    },
    Scenario {
        name: "another_agent_acts_when_a_member_loses_power",
        proves: "The member of the acting agent is switched off. Its replica runs elsewhere, and the old one is deleted on its return.",
        group: "agent",
        needs: &[],
        seconds: 200,
        tier: Tier::Scenarios,
        run: |context| failures::power_loss(context, Incus::V6),
    },
    Scenario {
        name: "the_agent_finishes_killed_and_paused_applies",
        proves: "Applies are killed or paused at three points. The agent finishes each, and a paused apply then reports the result.",
        group: "agent",
        needs: &[],
        seconds: 180,
        tier: Tier::Scenarios,
        run: applies::interrupted,
    },
    Scenario {
        name: "the_agent_stays_within_its_limits_and_names_a_missing_socket",
        proves: "The agent needs less than half of its memory and processes, writes to no disk, and says which socket does not answer.",
        group: "agent",
        needs: &[],
        seconds: 45,
        tier: Tier::Soak,
        run: container::limits,
    },
    Scenario {
        name: "the_agent_restarts_when_incus_has_lost_its_devices",
        proves: "Incus can add no device for a health check. The agent restarts and finishes the repair with the same workload.",
        group: "agent",
        needs: &[Need::Incus7],
        seconds: 90,
        tier: Tier::Soak,
        run: container::lost_devices,
    },
    Scenario {
        name: "the_agent_of_a_removed_member_changes_nothing",
        proves: "A member is removed by force while its containers run. The others replace its replica, and its agent never acts.",
        group: "agent",
        needs: &[],
        seconds: 130,
        tier: Tier::Soak,
        run: container::removed_member,
    },
    Scenario {
        name: "a_member_gets_its_agent_and_leaves_with_it",
        proves: "A machine that joins gets one agent, and the agents do not hold up its removal.",
        group: "agent",
        needs: &[Need::Incus7],
        seconds: 90,
        tier: Tier::Soak,
        run: members::join_and_leave,
    },
    Scenario {
        name: "the_agent_outlasts_its_own_restarts_and_a_blocked_socket",
        proves: "The agent acts after each of twenty restarts, names a blocked socket in a few lines, and leaves no connections open.",
        group: "agent",
        needs: &[],
        seconds: 200,
        tier: Tier::Soak,
        run: socket::lasts,
    },
    Scenario {
        name: "the_agent_repairs_a_cluster_of_one",
        proves: "The agent replaces deleted and crashed workloads, names who stopped one, and leaves a stopped database off.",
        group: "agent",
        needs: &[],
        seconds: 60,
        tier: Tier::Soak,
        run: |context| life::by_hand(context, life::cluster_of_one("agent-one")?),
    },
    Scenario {
        name: "the_agent_repairs_a_cluster_of_three",
        proves: "The agent replaces deleted and crashed workloads, names who stopped one, and leaves a stopped database off.",
        group: "agent",
        needs: &[],
        seconds: 90,
        tier: Tier::Soak,
        run: |context| life::by_hand(context, Lab::up_with("agent-three", 3, Incus::V6)?),
    },
    Scenario {
        name: "another_agent_acts_when_a_newer_member_loses_power",
        proves: "On Incus 7.0, the member of the acting agent is switched off. Its replica runs elsewhere, and the \
                 old one is deleted when the member returns.",
        group: "agent",
        needs: &[Need::Incus7],
        seconds: 200,
        tier: Tier::Soak,
        run: |context| failures::power_loss(context, Incus::V7),
    },
    Scenario {
        name: "the_agent_outlasts_a_cut_and_twenty_restarts",
        proves: "The acting agent is cut off for two minutes, and then Incus restarts twenty times during a rollout.",
        group: "agent",
        needs: &[],
        seconds: 400,
        tier: Tier::Soak,
        run: |context| failures::cut_and_restarts(context, Incus::V6),
    },
    Scenario {
        name: "the_agent_outlasts_a_cut_and_twenty_restarts_of_the_newer_incus",
        proves: "On Incus 7.0, the acting agent is cut off for two minutes, and then Incus restarts twenty times \
                 during a rollout.",
        group: "agent",
        needs: &[Need::Incus7],
        seconds: 400,
        tier: Tier::Soak,
        run: |context| failures::cut_and_restarts(context, Incus::V7),
    },
    Scenario {
        name: "the_agent_outlasts_twenty_restarts_of_its_only_server",
        proves: "The agent finishes a rollout while Incus restarts twenty times, on a standalone server and in a \
                 cluster of one.",
        group: "agent",
        needs: &[],
        seconds: 200,
        tier: Tier::Soak,
        run: failures::restarts_of_one,
    },
    Scenario {
        name: "healing_a_lost_bridge_and_a_foreign_instance_are_named",
        proves: "The plan warns about healing by Incus, and status about a member that has lost its bridge. A refused \
                 removal names the project of the instance that blocks it.",
        group: "agent",
        needs: &[],
        seconds: 90,
        tier: Tier::Soak,
        run: members::name_the_obstacles,
    },
];
