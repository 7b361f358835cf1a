//! Tests private networks, cards on the LAN, and apps that use the network of another app.
//!
//! Each scenario prints its stages. With `KEEP_LAB=1`, a failed one keeps its lab until Ctrl-C.

mod blocked;
mod changes;
mod dhcp;
mod docker;
mod failover;
mod household;
mod lan;
mod listeners;
mod mistakes;
mod one_server;
pub(crate) mod site;
mod table;
pub(crate) mod vpn;

use crate::scenario::{Need, Scenario, Tier};

const GROUP: &str = "networks";

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "one_server_has_private_networks_and_lan_cards",
        proves: "Without an agent, an app on the LAN and a job reach an isolated app by its alias, and an app uses the \
                 network of another. A destroy leaves no bridge and no tunnel.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 40,
        tier: Tier::Test,
        run: one_server::on_plain_linux,
    },
    Scenario {
        name: "apps_work_beside_docker",
        proves: "Beside the real Docker, a published port answers the LAN, and apps reach each other, also after a restart \
                 of Docker and in both boot orders. Docker's unpublished ports stay closed. `uninstall` removes our rules.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 120,
        tier: Tier::Scenarios,
        run: docker::run,
    },
    Scenario {
        name: "a_firewall_beside_docker_is_reported",
        proves: "`doctor --try` and `status` report a second firewall that drops forwarded packets, and don't blame Docker.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 120,
        tier: Tier::Scenarios,
        run: docker::behind_another_firewall,
    },
    Scenario {
        name: "a_private_network_outlasts_changes_of_the_cluster",
        proves: "The table of who reaches what holds after an upgrade, a move onto one member, a join, a removal and a \
                 flush of nftables.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 500,
        tier: Tier::Scenarios,
        run: changes::run,
    },
    Scenario {
        name: "mistakes_with_networks_are_explained",
        proves: "One plan refuses a doubled alias, an unknown network or app, and too many replicas. The proxy explains a \
                 wrong name. A renamed app keeps its alias, and an app is not down after a rollback.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 160,
        tier: Tier::Scenarios,
        run: mistakes::run,
    },
    Scenario {
        name: "a_blocked_tunnel_is_reported",
        proves: "`status` and `doctor` name the two members and the port while a firewall drops UDP 8473.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 250,
        tier: Tier::Scenarios,
        run: blocked::run,
    },
    Scenario {
        name: "private_and_lan_cards_fail_over",
        proves: "After a pulled cable, the table holds, and a DNS app has its addresses and its multicast. No client hears \
                 an old workload when the cable returns. The apps can move back.",
        group: GROUP,
        needs: &[Need::Images, Need::LoopDevices],
        seconds: 500,
        tier: Tier::Scenarios,
        run: failover::run,
    },
    Scenario {
        name: "a_lan_app_gets_its_address_from_a_late_router",
        proves: "An app keeps its DHCP address through an upgrade, and gets it again if the router boots 40 s after it. \
                 It gets a new lease after a missed renewal.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 260,
        tier: Tier::Scenarios,
        run: dhcp::run,
    },
    Scenario {
        name: "the_client_of_a_vpn_app_stays_in_the_tunnel",
        proves: "Transmission sends no packet outside the tunnel while its VPN app is stopped, upgraded or moved, or after \
                 a boot. The same capture finds packets once the tunnel and the kill switch are removed.",
        group: GROUP,
        needs: &[Need::Images, Need::WireGuard],
        seconds: 300,
        tier: Tier::Scenarios,
        run: vpn::run,
    },
    Scenario {
        name: "the_network_hooks_run_under_apparmor",
        proves: "Private networks, `lan` and `network_of` work in an emulated Debian 13 with AppArmor.",
        group: GROUP,
        needs: &[Need::Images, Need::X86],
        seconds: 550,
        tier: Tier::Soak,
        run: one_server::under_apparmor,
    },
];
