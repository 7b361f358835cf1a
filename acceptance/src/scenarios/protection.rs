//! Tests that data survives a dead member, a bad upgrade and a lost cluster, while a client writes.

mod backups;
mod copies;
mod declared_once;
mod failover;
mod rename;
mod restic;
mod restore_test;
pub(crate) mod site;
mod upgrade;
mod zfs;

use crate::scenario::{Need, Scenario, Tier};

const WITH_COPIES: &[Need] = &[Need::Images, Need::LoopDevices];
const WITH_BACKUPS: &[Need] = &[Need::Images, Need::LoopDevices, Need::S3];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "postgresql_survives_a_bad_upgrade_and_a_power_cut",
        proves: "`restore` undoes an upgrade that damaged the data, and can itself be undone. A backup reaches an S3 \
             server. After a power cut and `fence-confirm`, PostgreSQL answers from its copy within 30 s, and \
             nothing starts on the member that returns.",
        group: "data",
        needs: WITH_BACKUPS,
        seconds: 240,
        tier: Tier::Test,
        run: upgrade::and_power_cut,
    },
    Scenario {
        name: "backups_see_every_change_and_survive_a_mistaken_restore",
        proves: "A backup has a file that changed with the same size and mtime, and a stale lock doesn't stop it. \
             Neither a later backup of the day nor a restore deletes it.",
        group: "data",
        needs: WITH_BACKUPS,
        seconds: 90,
        tier: Tier::Smoke,
        run: restic::changes_and_retention,
    },
    Scenario {
        name: "one_declaration_backs_up_all_and_a_new_cluster_restores_all",
        proves: "A stack and an app take their backup from one local value with the secrets file. A new server gets \
                 their data back with one apply and `restore --all`, and its empty volumes displace no backup. After \
                 `stop --new`, no app runs before it has its data.",
        group: "data",
        needs: WITH_BACKUPS,
        seconds: 210,
        tier: Tier::Scenarios,
        run: declared_once::run,
    },
    Scenario {
        name: "a_renamed_app_gets_its_data_from_its_volume_and_over_sftp",
        proves: "The plan of a rename names `restore --from`, which brings the old volume or a backup along. `files` \
                 lists and fetches from a backup on an SFTP server, and from a rescue volume. The old name keeps \
                 leading to its data, and `df` counts it.",
        group: "data",
        needs: WITH_COPIES,
        seconds: 70,
        tier: Tier::Test,
        run: rename::run,
    },
    Scenario {
        name: "a_restore_test_finds_a_damaged_database_and_disturbs_nothing",
        proves: "`restore --test` passes for Miniflux with PostgreSQL on a REST server, and fails for a damaged \
                 database. The copy sends no packet to the LAN, and the live stack answers every request.",
        group: "data",
        needs: WITH_COPIES,
        seconds: 100,
        tier: Tier::Scenarios,
        run: restore_test::run,
    },
    Scenario {
        name: "copies_backups_and_moves_work_on_encrypted_zfs",
        proves: "On ZFS, only the first copy sends all data, also with a backup, an upgrade and a larger size between \
                 the rounds. The app moves, moves back and is restored from a copy. A destroy leaves no dataset.",
        group: "zfs",
        needs: &[Need::Images],
        seconds: 1800,
        tier: Tier::Soak,
        run: zfs::run,
    },
    Scenario {
        name: "a_stack_fails_over_with_its_data_on_encrypted_zfs",
        proves: "After a power cut and its confirmation, both apps of a stack run on the standby. Each has the files \
                 of a full and an incremental copy, and can write.",
        group: "zfs",
        needs: &[Need::Images],
        seconds: 1200,
        tier: Tier::Soak,
        run: zfs::failover::run,
    },
    Scenario {
        name: "a_failover_keeps_the_later_inserts_and_never_fails_back",
        proves: "After a failover, neither an apply, nor the old member's return, nor its evacuation and restore \
                 starts PostgreSQL there. The rescue volume has the inserts that the copy lacked.",
        group: "data",
        needs: WITH_COPIES,
        seconds: 300,
        tier: Tier::Soak,
        run: failover::no_failback,
    },
    Scenario {
        name: "an_app_created_again_after_a_failover_has_its_newest_data",
        proves: "After a failover, a destroy and a create keep the newest data, while the old member is off and after \
                 it has returned.",
        group: "data",
        needs: WITH_COPIES,
        seconds: 300,
        tier: Tier::Soak,
        run: failover::created_again,
    },
    Scenario {
        name: "a_dead_daemon_and_a_dark_site_cause_no_failover",
        proves: "`fence-confirm` refuses while only incusd is dead. After a power cut of all members, PostgreSQL starts \
                 on its own member without a person.",
        group: "data",
        needs: WITH_COPIES,
        seconds: 300,
        tier: Tier::Soak,
        run: failover::not_needed,
    },
    Scenario {
        name: "power_cuts_during_copies_on_btrfs",
        proves: "On btrfs, a failover uses a complete copy after the target, or the source, lost power during a copy.",
        group: "data",
        needs: WITH_COPIES,
        seconds: 900,
        tier: Tier::Soak,
        run: |context| copies::power_cuts(context, "btrfs"),
    },
    Scenario {
        name: "power_cuts_during_copies_on_dir",
        proves: "On dir, a failover uses a complete copy after the target, or the source, lost power during a copy.",
        group: "data",
        needs: &[Need::Images],
        seconds: 900,
        tier: Tier::Soak,
        run: |context| copies::power_cuts(context, "dir"),
    },
    Scenario {
        name: "a_stack_returns_from_its_backup_on_a_new_cluster",
        proves: "On a new cluster the empty stack displaces no backup. `restore` brings it back from an S3 server with \
                 equal checksums, owners and modes, and restic alone does too.",
        group: "data",
        needs: WITH_BACKUPS,
        seconds: 480,
        tier: Tier::Soak,
        run: backups::lost_cluster,
    },
    Scenario {
        name: "failed_backups_show_in_status_and_stop_nothing",
        proves: "`status` reports a wrong password and a stopped S3 server. PostgreSQL keeps running, and the older \
                 backups stay.",
        group: "data",
        needs: WITH_BACKUPS,
        seconds: 480,
        tier: Tier::Soak,
        run: backups::failures,
    },
];
