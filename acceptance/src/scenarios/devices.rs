//! Tests devices with a real NATS server and real Podman.

mod apps;
mod declared;
mod dns_port;
mod example;
mod exec;
mod feeds;
pub(crate) mod fleet;
pub(super) mod guide;
mod intent;
mod module;
mod orders;
mod recorder;
mod refusals;
pub(super) mod release;
mod repair;
mod replacement;
mod restore;
mod volumes;

use anyhow::Result;

use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "devices_run_their_apps_as_declared",
        proves: "An apply starts a group of containers with files and secrets, and waits for it. A device that is offline \
                 through two changes applies only the newest. It can't read the secrets of another one. A conflict is refused, \
                 drift shows in the plan, and an import has an empty plan.",
        group: "devices",
        needs: &[Need::Registry],
        seconds: 40,
        tier: Tier::Smoke,
        run: declared::run,
    },
    Scenario {
        name: "a_command_on_a_device_is_bounded",
        proves: "`device exec` passes output, errors and the exit code on, truncates output, and kills all processes after \
                 its time limit. It refuses a device that is offline, busy or doesn't allow it, and a user who is no administrator. \
                 Another device can't send a command. A server with the rights of version 0.2 still works.",
        group: "devices",
        needs: &[Need::Registry],
        seconds: 15,
        tier: Tier::Test,
        run: exec::run,
    },
    Scenario {
        name: "the_module_nats_serves_devices",
        proves: "One apply of the guide starts the server on a member like IncusOS, and checks a device's login there. `homelabctl status` \
                 lists the device next to the cluster, and a second device can be added.",
        group: "devices",
        needs: &[Need::Images],
        seconds: 30,
        tier: Tier::Scenarios,
        run: module::run,
    },
    Scenario {
        name: "older_data_of_the_server_never_wins_on_a_device",
        proves: "After a restore of NATS and a reboot, no app goes back, returns or vanishes. One apply repairs the server.",
        group: "devices",
        needs: &[Need::Registry],
        seconds: 40,
        tier: Tier::Scenarios,
        run: restore::run,
    },
    Scenario {
        name: "an_apply_succeeds_only_if_the_device_runs_the_app",
        proves: "A replaced or renamed resource keeps its app. An app that a label brings fails each apply until it serves.",
        group: "devices",
        needs: &[Need::Registry],
        seconds: 60,
        tier: Tier::Scenarios,
        run: orders::run,
    },
    Scenario {
        name: "a_device_leaves_no_data_behind_silently",
        proves: "An undeclared VOLUME keeps its data, also once it is declared. Volumes get their files and owners, and a rename warns.",
        group: "devices",
        needs: &[Need::Registry],
        seconds: 40,
        tier: Tier::Scenarios,
        run: volumes::run,
    },
    Scenario {
        name: "a_device_keeps_the_rows_of_miniflux",
        proves: "An emulated Debian 13 keeps all rows through a new password file, an upgrade, a boot before its network and a wrong clock.",
        group: "device-feeds",
        needs: &[Need::Images],
        seconds: 1200,
        tier: Tier::Soak,
        run: feeds::run,
    },
    edge_case(
        "a_health_check_that_hangs_leaves_no_processes",
        "The agent stops each command after its time limit.",
        repair::a_health_check_that_hangs_leaves_no_processes,
    ),
    edge_case(
        "a_new_app_starts_and_an_unchanged_one_is_left_alone",
        "A new app gets its container. Further passes and another revision with the same spec change nothing.",
        replacement::a_new_app_starts_and_an_unchanged_one_is_left_alone,
    ),
    edge_case(
        "an_upgrade_stops_before_it_replaces",
        "An upgrade pulls, stops, removes, creates, starts and inspects, in this order. A container that ignores its signal gets 30 seconds.",
        replacement::an_upgrade_stops_before_it_replaces,
    ),
    edge_case(
        "a_failed_preflight_leaves_the_old_version_running",
        "A missing image, a missing mount and a port of another program stop nothing.",
        replacement::a_failed_preflight_leaves_the_old_version_running,
    ),
    edge_case(
        "a_kill_at_each_point_of_a_replacement_is_repaired",
        "After `kill -9` before the stop and after each step, the next start completes the replacement.",
        replacement::a_kill_at_each_point_of_a_replacement_is_repaired,
    ),
    edge_case(
        "a_power_loss_at_each_point_of_a_replacement_is_repaired",
        "The same holds if Podman and all containers die too.",
        replacement::a_power_loss_at_each_point_of_a_replacement_is_repaired,
    ),
    edge_case(
        "a_partial_failure_keeps_the_changed_containers",
        "If the second container fails, the first stays changed, and the next pass continues with the second.",
        replacement::a_partial_failure_keeps_the_changed_containers,
    ),
    edge_case(
        "a_failed_version_is_rolled_back_and_old_images_are_deleted",
        "The old version returns, and stays through a reboot. The device deletes the images that it has pulled once a new \
         version is healthy, and no image of a user.",
        replacement::a_failed_version_is_rolled_back_and_old_images_are_deleted,
    ),
    edge_case(
        "a_newer_revision_during_a_pass_wins",
        "The call that is running ends, its revision gets no container and no status, and the newest one starts.",
        replacement::a_newer_revision_during_a_pass_wins,
    ),
    edge_case(
        "an_exited_container_is_reported_with_its_exit_details",
        "The status has the exit code, the restart count and the last output, without secrets.",
        repair::an_exited_container_is_reported_with_its_exit_details,
    ),
    edge_case(
        "a_container_that_is_stopped_or_deleted_by_hand_comes_back",
        "The agent starts a stopped container, and creates a deleted one again.",
        repair::a_container_that_is_stopped_or_deleted_by_hand_comes_back,
    ),
    edge_case(
        "a_container_that_cannot_start_again_is_reported",
        "The status names the folder that has vanished, and the container starts when it is back.",
        repair::a_container_that_cannot_start_again_is_reported,
    ),
    edge_case(
        "a_restart_of_the_agent_or_the_device_keeps_the_apps",
        "A restart of the agent touches nothing. After a reboot without a server, the same container runs again.",
        repair::a_restart_of_the_agent_or_the_device_keeps_the_apps,
    ),
    edge_case(
        "two_apps_with_the_same_name_or_port_fail_alone",
        "Both apps fail, and a third one starts.",
        repair::two_apps_with_the_same_name_or_port_fail_alone,
    ),
    edge_case(
        "a_container_of_another_owner_is_never_touched",
        "The container of a person, and that of an app that is no orphan yet, are conflicts.",
        repair::a_container_of_another_owner_is_never_touched,
    ),
    edge_case(
        "an_unavailable_podman_is_reported_and_retried",
        "The status names Podman, and the app starts when Podman is back.",
        repair::an_unavailable_podman_is_reported_and_retried,
    ),
    edge_case(
        "only_one_agent_manages_a_device",
        "A second agent on the machine exits, and one on another machine waits. It takes over in an outage, and gives way afterwards.",
        repair::only_one_agent_manages_a_device,
    ),
    edge_case(
        "a_deleted_app_is_removed_at_once",
        "An explicit removal needs no snapshot, and keeps the volume.",
        intent::a_deleted_app_is_removed_at_once,
    ),
    edge_case(
        "an_app_deleted_while_offline_is_removed_as_an_orphan",
        "Without a tombstone, one snapshot removes nothing, and the second one does.",
        intent::an_app_deleted_while_offline_is_removed_as_an_orphan,
    ),
    edge_case(
        "a_malformed_entry_is_reported_and_changes_nothing",
        "The old container stays through many snapshots, and is no longer called serving.",
        intent::a_malformed_entry_is_reported_and_changes_nothing,
    ),
    edge_case(
        "an_invalid_key_is_reported_and_blocks_nothing",
        "An entry with an invalid name is a problem of the device, and other apps start.",
        intent::an_invalid_key_is_reported_and_blocks_nothing,
    ),
    edge_case(
        "a_failed_or_incomplete_snapshot_removes_nothing",
        "A damaged, a foreign and a missing document and a missing bucket leave the apps alone.",
        intent::a_failed_or_incomplete_snapshot_removes_nothing,
    ),
    edge_case(
        "a_missed_event_is_repaired_by_the_next_snapshot",
        "Changes arrive also from a server that announces nothing, has restarted, and counts from 1 again.",
        intent::a_missed_event_is_repaired_by_the_next_snapshot,
    ),
    edge_case(
        "puts_and_deletes_around_snapshots_end_at_the_newest",
        "Writes before, during and after many snapshots never bring an older version back.",
        intent::puts_and_deletes_around_snapshots_end_at_the_newest,
    ),
    edge_case(
        "a_failed_status_write_or_deletion_is_retried",
        "The device writes a new app, and the end of an old one, when the bucket is back.",
        intent::a_failed_status_write_or_deletion_is_retried,
    ),
    edge_case(
        "a_wrong_setup_of_a_device_is_refused",
        "`device install` lists all problems at once. An apply refuses a null container, and a server that gives a device too many rights.",
        refusals::run,
    ),
    Scenario {
        name: "the_example_of_a_device_app_runs",
        proves: "The example of the reference runs unchanged but for its placement, and Miniflux finds its PostgreSQL by name.",
        group: "devices",
        needs: &[Need::Images],
        seconds: 90,
        tier: Tier::Soak,
        run: example::run,
    },
    Scenario {
        name: "a_raspberry_pi_follows_the_guide",
        proves: "An emulated Debian 13 with systemd and rootless Podman follows the guide, survives a power cut without a \
                 server, takes a good upgrade, and refuses or takes back three bad ones, also through a power cut. \
                 It then runs the app as root, and keeps its new files through a power cut.",
        group: "device-guide",
        needs: &[Need::Images],
        seconds: 1200,
        tier: Tier::Soak,
        run: guide::run,
    },
    Scenario {
        name: "the_settings_of_a_rootful_device_free_the_dns_port",
        proves: "Podman publishes port 53 only with the settings of `device install`. Containers still resolve each other.",
        group: "devices",
        needs: &[Need::Registry],
        seconds: 10,
        tier: Tier::Scenarios,
        run: dns_port::run,
    },
];

const fn edge_case(
    name: &'static str,
    proves: &'static str,
    run: fn(&Context) -> Result<()>,
) -> Scenario {
    Scenario {
        name,
        proves,
        group: "devices",
        needs: &[Need::Registry],
        seconds: 20,
        tier: Tier::Soak,
        run,
    }
}
