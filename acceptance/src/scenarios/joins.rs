//! Tests `homelab_cluster_member` over HTTPS against real daemons: bootstrap, join, drift and removal.

mod dead;
mod existing;
mod forced;
mod from_scratch;
mod guide;
mod killed;
mod leader;
mod owners;
mod quorum;
mod refusals;
mod settings;
pub(crate) mod site;
mod steps;

use crate::scenario::{Need, Scenario, Tier};

pub(crate) use killed::{MemberOperation, sweep};
pub(crate) use site::{MemberConfig, Site, resource};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "one_machine_becomes_a_cluster_of_one",
        proves: "One apply creates a cluster of one, and the next plan is empty. A destroy warns and only removes the \
                 member from the state, and the next apply adopts it again.",
        group: "joins",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: from_scratch::one,
    },
    Scenario {
        name: "three_machines_become_a_cluster_and_one_leaves_and_returns",
        proves: "One apply creates a cluster of three with Incus 7.0, and the next plan is empty. A removed member \
                 becomes a standalone server, and rejoins when it is declared again.",
        group: "joins",
        needs: &[Need::Incus7],
        seconds: 45,
        tier: Tier::Smoke,
        run: from_scratch::three,
    },
    Scenario {
        name: "five_machines_become_a_cluster_and_leave_it_to_the_last",
        proves: "One apply creates a cluster of five, and the next plan is empty. One destroy removes all members but \
                 the last, which only leaves the state, with a warning.",
        group: "joins",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: from_scratch::five,
    },
    Scenario {
        name: "a_join_survives_a_kill_at_its_decisive_requests",
        proves: "The provider is killed after it creates the token, around the join request, and after its last \
                 request. The next apply completes the join and leaves no stray certificate, token or pool.",
        group: "joins",
        needs: &[],
        seconds: 75,
        tier: Tier::Scenarios,
        run: killed::join,
    },
    Scenario {
        name: "a_bootstrap_survives_a_kill_at_its_decisive_requests",
        proves: "The provider is killed around the request that enables clustering, and after its last request. The \
                 next apply completes the bootstrap and creates nothing twice.",
        group: "joins",
        needs: &[],
        seconds: 30,
        tier: Tier::Scenarios,
        run: killed::bootstrap,
    },
    Scenario {
        name: "a_removal_survives_a_kill_at_its_decisive_requests",
        proves: "The provider is killed during the evacuation, and after the request that removes the member. After \
                 the next apply, the state and the cluster have no trace of the member, and the machine is empty.",
        group: "joins",
        needs: &[],
        seconds: 35,
        tier: Tier::Scenarios,
        run: killed::removal,
    },
    Scenario {
        name: "a_machine_that_does_not_fit_is_refused_untouched",
        proves: "A join or bootstrap is refused without any change if the machine has another major version, a taken \
                 name, a wrong fingerprint, leftover data or another cluster, if it is unreachable, or if a cluster \
                 already exists. The right fingerprint lets it join.",
        group: "joins",
        needs: &[Need::Incus7],
        seconds: 50,
        tier: Tier::Scenarios,
        run: refusals::all,
    },
    Scenario {
        name: "a_joiner_of_another_version_waits_until_it_fits",
        proves: "The apply waits for a joiner with another API version. It joins once the versions match, and fails \
                 after its timeout otherwise.",
        group: "joins",
        needs: &[],
        seconds: 35,
        tier: Tier::Scenarios,
        run: refusals::waits_for_the_version,
    },
    Scenario {
        name: "a_silent_member_is_a_warning_and_a_dead_one_goes_by_force",
        proves: "A disconnected member delays a plan only briefly. A dead member causes a warning and doesn't block \
                 changes to others. Removing it needs `force` to have been applied.",
        group: "joins",
        needs: &[],
        seconds: 75,
        tier: Tier::Scenarios,
        run: dead::goes,
    },
    Scenario {
        name: "a_join_outlives_the_member_that_it_goes_through",
        proves: "The member that the provider talks to dies during a join. One more apply completes the join and \
                 leaves nothing behind.",
        group: "joins",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: dead::contacted,
    },
    Scenario {
        name: "changes_outlive_the_leader_of_the_database",
        proves: "The database leader dies during a removal and during a join that go through another member. One more \
                 apply completes each and leaves nothing behind.",
        group: "joins",
        needs: &[],
        seconds: 90,
        tier: Tier::Scenarios,
        run: leader::dies,
    },
    Scenario {
        name: "a_forced_removal_warns_that_the_member_may_still_run",
        proves: "Forcing the removal of a disconnected member warns that it may still act as a member, which it does \
                 when it reconnects. It can't rejoin until it is reinstalled.",
        group: "joins",
        needs: &[],
        seconds: 50,
        tier: Tier::Scenarios,
        run: forced::not_told,
    },
    Scenario {
        name: "lost_quorum_is_recovered_as_the_guide_says",
        proves: "With two of three voters dead, a plan fails in bounded time. The commands from the guide recover the \
                 survivors, the dead members are removed by force, and a new machine joins. This holds for Incus 6.0 \
                 and 7.0.",
        group: "joins",
        needs: &[Need::Incus7],
        seconds: 90,
        tier: Tier::Scenarios,
        run: quorum::recovered,
    },
    Scenario {
        name: "a_fleet_in_two_steps_survives_being_stopped",
        proves: "The guide's first apply, without the members, succeeds while all machines are off. The second is \
                 interrupted during a join and reports its progress. One more apply completes the cluster.",
        group: "joins",
        needs: &[],
        seconds: 35,
        tier: Tier::Scenarios,
        run: steps::two_and_stopped,
    },
    Scenario {
        name: "missing_member_settings_are_planned_and_repaired",
        proves: "An apply creates a member's pool, daemon volumes, groups, failure domain, config keys and metrics \
                 certificate. The plan shows manual changes to them, and an apply repairs them.",
        group: "joins",
        needs: &[Need::Incus7],
        seconds: 35,
        tier: Tier::Scenarios,
        run: settings::restored,
    },
    Scenario {
        name: "a_member_has_one_owner",
        proves: "A second configuration must import an existing member. After it has removed and rejoined the member, \
                 the first configuration gets a warning, can't change it, and only drops it from its state on \
                 destroy.",
        group: "joins",
        needs: &[],
        seconds: 40,
        tier: Tier::Scenarios,
        run: owners::one,
    },
    Scenario {
        name: "an_existing_cluster_is_adopted_emptied_and_filled_again",
        proves: "The members of a cluster that was built by hand are imported without changes. Evacuating and \
                 restoring one moves its workload without replacing it. A member with workloads leaves only with \
                 `evacuate`.",
        group: "joins",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: existing::adopted_and_evacuated,
    },
];
