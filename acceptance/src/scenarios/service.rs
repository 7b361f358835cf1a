//! Tests with real connections that an app keeps its address through every change. OpenTofu and all clients run on the
//! lab's LAN, which has no route to the workloads' bridge.

pub(crate) mod address;
mod bridges;
pub(crate) mod client;
mod health;
mod interrupted;
mod load;
mod messages;
mod planned;
pub(crate) mod site;
mod slow;
mod takeover;
mod traps;
mod udp;

use crate::lab::{Incus, Lab};
use crate::scenario::{Need, Scenario, Tier};
use crate::scenarios::real::proxy;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_service_loses_no_connection",
        proves: "Under 300 connections per second, a rollout and scaling from 1 to 3 and back keep the address and the \
                 connections, and a download of 20 s survives. An exclusive app is unreachable only while no workload runs.",
        group: "service",
        needs: &[],
        seconds: 55,
        tier: Tier::Smoke,
        run: |context| load::run(context, &*context.cluster()?, "load"),
    },
    Scenario {
        name: "a_service_loses_no_connection_on_incusos",
        proves: "On a server like IncusOS, a rollout and scaling under load keep the address, the connections and a download.",
        group: "service",
        needs: &[Need::Incus7],
        seconds: 60,
        tier: Tier::Scenarios,
        run: |context| load::run(context, &Lab::up_with("load", 1, Incus::Os)?, "newload"),
    },
    Scenario {
        name: "a_service_survives_kills",
        proves: "If the provider is killed during a rollout, the address still leads to a replica. The next apply finishes \
                 the rollout, and a destroy leaves no port behind.",
        group: "service",
        needs: &[],
        seconds: 35,
        tier: Tier::Scenarios,
        run: interrupted::kills,
    },
    Scenario {
        name: "three_applies_share_the_address_of_a_member",
        proves: "After three applies have changed three apps at the same time, every port leads to its app.",
        group: "service",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: interrupted::together,
    },
    Scenario {
        name: "a_service_avoids_the_traps_of_forwards",
        proves: "The plan refuses ports of Incus, SSH, programs and other apps, foreign forwards, and workloads without a \
                 bridge. The apply repairs rules that the kernel has lost, and replaces a proxy device.",
        group: "service",
        needs: &[],
        seconds: 45,
        tier: Tier::Scenarios,
        run: traps::run,
    },
    Scenario {
        name: "a_service_forwards_udp",
        proves: "A datagram reaches the serving workload and its answer comes back, also after a rollout.",
        group: "service",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: udp::run,
    },
    Scenario {
        name: "plans_and_errors_say_what_happens_to_an_app",
        proves: "A crash behind a proxy device shows the program's output, a tainted app says that its workloads stay, a plan \
                 shows no deletions, a stopped app is degraded, and a destroy names the volume that it keeps.",
        group: "service",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: messages::run,
    },
    Scenario {
        name: "an_address_follows_its_app",
        proves: "In examples/failover on three members like IncusOS, the address leads to its app after an evacuation, a \
                 restore and a loss of power.",
        group: "service",
        needs: &[Need::Incus7],
        seconds: 100,
        tier: Tier::Test,
        run: |context| address::run(context, Incus::Os),
    },
    Scenario {
        name: "the_first_two_apps_with_an_address_reach_each_other",
        proves: "On a new cluster of plain Linux, two apps with an address reach each other on a member without br_netfilter. \
                 One lost request doesn't cost an app its bridge.",
        group: "service",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: bridges::first_two,
    },
    Scenario {
        name: "traffic_leaves_an_unhealthy_replica",
        proves: "On a server like IncusOS, the address answers again after its program was killed, frozen or answers 500, \
                 and status says why. The agent restarts a replica, repairs a forward and its own NIC, and names a firewall.",
        group: "service",
        needs: &[Need::Incus7],
        seconds: 100,
        tier: Tier::Scenarios,
        run: |context| health::run(context, 1, Incus::Os),
    },
    Scenario {
        name: "a_rollout_waits_for_a_slow_request",
        proves: "A request that is silent for ten seconds gets its answer from the old workload.",
        group: "service",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: slow::run,
    },
    Scenario {
        name: "one_app_takes_over_from_another",
        proves: "One apply hands a port or a name from one app to another. A resource that is renamed without `moved` gets a \
                 warning, and its app runs afterwards.",
        group: "service",
        needs: &[],
        seconds: 30,
        tier: Tier::Scenarios,
        run: takeover::run,
    },
    Scenario {
        name: "an_address_moves_without_losing_connections",
        proves: "Under 300 connections per second, a move, an evacuation and its restore keep the connections and a download.",
        group: "service",
        needs: &[],
        seconds: 90,
        tier: Tier::Scenarios,
        run: |context| planned::run(context, Incus::V6),
    },
    Scenario {
        name: "an_app_gets_its_bridge_although_a_member_is_briefly_offline",
        proves: "The apply waits for the member, because Incus creates no bridge without it.",
        group: "service",
        needs: &[],
        seconds: 50,
        tier: Tier::Soak,
        run: bridges::briefly_offline,
    },
    Scenario {
        name: "apps_get_their_bridges_through_two_members_at_once",
        proves: "The applies take turns, because Incus deadlocks if two members create a network at the same time.",
        group: "service",
        needs: &[],
        seconds: 50,
        tier: Tier::Scenarios,
        run: bridges::through_two_members,
    },
    Scenario {
        name: "an_app_gets_its_bridge_while_another_apply_probes_the_member",
        proves: "The apply waits for the other check of br_netfilter, and deletes its forward only if that stays.",
        group: "service",
        needs: &[],
        seconds: 50,
        tier: Tier::Scenarios,
        run: bridges::beside_another_probe,
    },
    Scenario {
        name: "an_app_whose_incus_is_dead_is_unknown_and_not_down",
        proves: "With only Incus dead on a member, its app still answers, and `status` doesn't claim the opposite.",
        group: "service",
        needs: &[Need::Incus7],
        seconds: 60,
        tier: Tier::Soak,
        run: address::dead_daemon,
    },
    Scenario {
        name: "an_address_follows_its_app_on_plain_linux",
        proves: "The address also follows its app on Incus 6.0.",
        group: "service",
        needs: &[],
        seconds: 100,
        tier: Tier::Soak,
        run: |context| address::run(context, Incus::V6),
    },
    Scenario {
        name: "a_service_loses_no_connection_on_three_incusos_members",
        proves: "On three members like IncusOS, rollouts and scaling under load keep the connections and a download.",
        group: "incusos",
        needs: &[Need::Incus7],
        seconds: 120,
        tier: Tier::Soak,
        run: |context| load::run(context, &Lab::up_with("loads", 3, Incus::Os)?, "osload"),
    },
    Scenario {
        name: "an_address_leaves_an_unhealthy_member",
        proves: "On three members like IncusOS, with the default interval, the address answers again within 40 s after its \
                 program was killed, frozen or answers 500.",
        group: "incusos",
        needs: &[Need::Incus7],
        seconds: 500,
        tier: Tier::Soak,
        run: |context| health::run(context, 3, Incus::Os),
    },
    Scenario {
        name: "the_proxy_reaches_an_app_on_its_own_member",
        proves: "On three members like IncusOS, the module proxy reaches an app on its own member, with and without an address.",
        group: "incusos",
        needs: &[Need::Images],
        seconds: 120,
        tier: Tier::Soak,
        run: |context| proxy::run(context, 3),
    },
    Scenario {
        name: "agents_are_upgraded_while_a_member_is_offline",
        proves: "One apply upgrades the agents of the last release under load while a member is off, without a lost \
                 connection. When the member returns, it gets a new agent too.",
        group: "service",
        needs: &[Need::History],
        seconds: 200,
        tier: Tier::Soak,
        run: crate::scenarios::releases::agents::upgraded_without_a_member,
    },
    Scenario {
        name: "an_address_moves_without_losing_connections_on_incusos",
        proves: "Rollouts, moves and evacuations also keep the connections on members like IncusOS.",
        group: "incusos",
        needs: &[Need::Incus7],
        seconds: 180,
        tier: Tier::Soak,
        run: |context| planned::run(context, Incus::Os),
    },
    Scenario {
        name: "five_addresses_leave_a_member_that_is_cut_off",
        proves: "A member with five apps is cut off. All five addresses answer from other members, another app loses \
                 no connection, and the member doesn't take the addresses back when it returns.",
        group: "service",
        needs: &[],
        seconds: 240,
        tier: Tier::Soak,
        run: |context| address::cut(context, Incus::V6),
    },
    Scenario {
        name: "five_addresses_leave_a_newer_member_that_is_cut_off",
        proves: "On Incus 7.0, the five addresses of a member that is cut off move to other members and stay there.",
        group: "service",
        needs: &[Need::Incus7],
        seconds: 240,
        tier: Tier::Soak,
        run: |context| address::cut(context, Incus::V7),
    },
];
