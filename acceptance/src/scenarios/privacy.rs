//! Tests who reaches what: isolated stacks, the sites of the module `proxy` and their certificates, files that reload,
//! and the certificates that the cluster trusts.

mod broken_proxy;
mod dns;
mod first_start;
mod isolation;
mod ports;
mod release;
mod reload;
mod reload_cluster;
mod site;
mod sites;
mod trust;
mod visitors;

use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "only_its_own_apps_reach_an_isolated_stack",
        proves: "On a server like IncusOS, a stack is closed to a LAN host with a route and to another stack. `isolated` also \
                 closes the Incus API to it. Its service, its checks, its jobs and its names work. A public client \
                 opens only the public site.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 110,
        tier: Tier::Scenarios,
        run: isolation::on_one_server,
    },
    Scenario {
        name: "an_unpublished_port_is_private_by_default",
        proves: "On Incus 6.0 it answers only its stack, and no app answers a LAN host with a route. Other instances stay \
                 open. A workload without the hook stays in its stack, and the agent closes it, also after a flush.",
        group: "privacy",
        needs: &[],
        seconds: 110,
        tier: Tier::Scenarios,
        run: ports::on_incus_6,
    },
    Scenario {
        name: "an_unpublished_port_stays_private_through_a_flush",
        proves: "The same holds on Incus 7.0, where a flush of nftables opens no port even for a moment.",
        group: "privacy",
        needs: &[Need::Incus7],
        seconds: 110,
        tier: Tier::Scenarios,
        run: ports::on_incus_7,
    },
    Scenario {
        name: "the_apps_of_a_new_isolated_stack_start_with_their_network",
        proves: "Apps start side by side, next to an agent. Each program has its address at its start, although each new name \
                 restarts the DHCP server of the stack.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 70,
        tier: Tier::Test,
        run: first_start::run,
    },
    Scenario {
        name: "isolation_holds_after_a_reboot_a_move_and_a_failover",
        proves: "On three members like IncusOS, the table of who reaches what is the same after a backup, a reboot, a move \
                 and an automatic failover.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 500,
        tier: Tier::Soak,
        run: isolation::through_failures,
    },
    Scenario {
        name: "a_new_site_loses_no_request_and_has_its_own_access",
        proves: "The proxy gains sites under load, without a lost request or a cut download. They ask for a network, a password \
                 or another server's consent, and lead to a machine outside the cluster over HTTPS.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 60,
        tier: Tier::Test,
        run: sites::run,
    },
    Scenario {
        name: "a_tunnel_names_its_visitor_and_a_reload_keeps_websockets",
        proves: "A WebSocket stays open while the proxy gains `trusted_proxies`. A visitor who comes through a tunnel then opens \
                 only the public site, and the app learns that visitor's address.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 40,
        tier: Tier::Scenarios,
        run: visitors::run,
    },
    Scenario {
        name: "a_wildcard_certificate_comes_by_dns_and_is_renewed",
        proves: "A running proxy gets a wildcard certificate from Pebble through Knot with RFC 2136, and keeps its root. Its \
                 jobs renew it without an apply. A failed renewal is a problem in `status`. The key is in no state.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 150,
        tier: Tier::Scenarios,
        run: dns::run,
    },
    Scenario {
        name: "a_proxy_with_the_dns_challenge_fails_over_and_renews",
        proves: "On three members like IncusOS, a proxy with a standby gains `dns` and keeps its volume. After a power cut it \
                 shows the same certificate, and renews it.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 400,
        tier: Tier::Soak,
        run: dns::through_a_failover,
    },
    Scenario {
        name: "a_broken_file_leaves_the_old_one_serving",
        proves: "A file reloads by a command or a signal, also under an init. After a failed command or check the old file \
                 serves, also after a restart.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 70,
        tier: Tier::Scenarios,
        run: reload::outcomes,
    },
    Scenario {
        name: "a_killed_reload_leaves_the_old_file_for_a_restart",
        proves: "The proxy gets a broken Caddyfile, and the provider is killed after each write. The old sites serve, also after \
                 a restart. The next apply adds a site without a new generation.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 200,
        tier: Tier::Soak,
        run: broken_proxy::run,
    },
    Scenario {
        name: "the_last_good_file_follows_its_app_to_other_members",
        proves: "On three members like IncusOS, apps reload a file and refuse a broken one: per node, with two replicas, isolated, \
                 and with an address and a standby. The last good file also serves after a repair, a move and a failover.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 400,
        tier: Tier::Soak,
        run: reload_cluster::run,
    },
    Scenario {
        name: "a_rotation_revokes_the_old_certificates_on_every_member",
        proves: "On three members like IncusOS, the old break-glass, joiner and metrics certificates are refused after a \
                 rotation. Foreign certificates and the one in use stay, and so does the break-glass one in a destroy. \
                 `status` warns before one expires.",
        group: "privacy",
        needs: &[Need::Incus7],
        seconds: 40,
        tier: Tier::Test,
        run: trust::rotation,
    },
    Scenario {
        name: "a_revocation_reaches_a_member_that_was_offline",
        proves: "A client certificate is replaced while a member has no cable. The apply names that member. After its return, the \
                 next apply makes it refuse the old certificate and accept the new one.",
        group: "privacy",
        needs: &[Need::Incus7],
        seconds: 60,
        tier: Tier::Scenarios,
        run: trust::offline_member,
    },
    Scenario {
        name: "a_killed_rotation_locks_nobody_out",
        proves: "The provider is killed before and after each request of a rotation. The old or the new key then works on every \
                 member, and the next apply finishes.",
        group: "privacy",
        needs: &[Need::Incus7],
        seconds: 200,
        tier: Tier::Soak,
        run: trust::killed,
    },
    Scenario {
        name: "a_proxy_of_the_third_release_keeps_its_certificates",
        proves: "The proxy that the third release has declared gets today's module. It shows the same certificate under the same root.",
        group: "privacy",
        needs: &[Need::Images],
        seconds: 60,
        tier: Tier::Scenarios,
        run: release::run,
    },
];
