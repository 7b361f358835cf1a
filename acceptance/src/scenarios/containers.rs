//! Tests the container settings that an image's documentation typically asks for: process, files, mounts and owners.

mod aged;
mod changeover;
mod failed_start;
mod needs;
mod oci;
mod process;
mod shutdown;
mod system;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::observer::Observer;
use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_oci_container_runs_as_its_install_page_says",
        proves: "Command, user, folder, stop signal, tmpfs, files and mounts reach the process. New volumes belong to its user \
                 and get the image's content, and existing ones change their owner only on request. A kill is reported, an \
                 uncovered VOLUME is a warning, and another spelling of the image starts no rollout.",
        group: "containers",
        needs: &[Need::Images],
        seconds: 50,
        tier: Tier::Test,
        run: oci::settings,
    },
    Scenario {
        name: "an_entrypoint_gets_the_signals_input_and_groups_of_docker",
        proves: "An endless pipe into `head` ends, the input is empty, and the process and its check run as a user with \
                 further groups. A misspelled program fails at once, and is named.",
        group: "containers",
        needs: &[Need::Registry],
        seconds: 20,
        tier: Tier::Test,
        run: process::launcher,
    },
    Scenario {
        name: "a_site_shuts_down_cleanly_and_returns",
        proves: "`homelabctl shutdown` lets each app save its data, can be cancelled, and powers members like IncusOS off. \
                 After the boot the apps return by themselves, with and without a standby.",
        group: "containers",
        needs: &[Need::Registry],
        seconds: 150,
        tier: Tier::Scenarios,
        run: shutdown::run,
    },
    Scenario {
        name: "a_client_stops_before_its_database_and_starts_after_it",
        proves: "Adding `needs` restarts nothing. `stop`, `start`, `restart`, a shutdown and a boot then keep its order, and wait for the database's check.",
        group: "containers",
        needs: &[Need::Registry, Need::Incus7],
        seconds: 90,
        tier: Tier::Scenarios,
        run: needs::run,
    },
    Scenario {
        name: "a_volume_gets_a_new_owner_seconds_after_its_first_use",
        proves: "The owner is right although the volume's SFTP server in Incus still has the ids from before the first start.",
        group: "containers",
        needs: &[Need::Images],
        seconds: 40,
        tier: Tier::Scenarios,
        run: oci::new_owner,
    },
    Scenario {
        name: "system_containers_get_files_and_mounts_on_their_member",
        proves: "On Incus 6.0 a system container gets files, a folder of its member and the owner of its volume. The plan \
                 refuses all bad settings at once, and the apply refuses a missing folder before anything stops. \
                 A larger volume restarts nothing.",
        group: "containers",
        needs: &[],
        seconds: 30,
        tier: Tier::Scenarios,
        run: system::settings,
    },
    Scenario {
        name: "a_program_that_exits_starts_again_and_its_exit_code_is_named",
        proves: "A first generation that exits is restarted. The history and a failed upgrade name the exit code. Health \
                 commands leave no zombies and no log lines, and one that hangs is killed.",
        group: "containers",
        needs: &[Need::Registry],
        seconds: 35,
        tier: Tier::Scenarios,
        run: process::exits,
    },
    Scenario {
        name: "a_job_that_never_started_has_not_succeeded",
        proves: "A failed start hook fails a job and an app with the error of LXC, and the app behind the job isn't created. \
                 `logs` has the long output of a failed first apply.",
        group: "containers",
        needs: &[Need::Registry],
        seconds: 35,
        tier: Tier::Scenarios,
        run: failed_start::run,
    },
    Scenario {
        name: "exit_codes_repairs_and_failovers_work_after_ninety_days",
        proves: "Incus has expired its old logs and images, and the registry is off. Apps and a job still get their exit codes. \
                 An app is repaired and fails over, with its data and the HOME of its image.",
        group: "containers",
        needs: &[Need::Registry],
        seconds: 200,
        tier: Tier::Scenarios,
        run: aged::run,
    },
    Scenario {
        name: "a_project_without_raw_lxc_gives_the_whole_grace_period",
        proves: "The plan warns that the program can't be process 1, and an upgrade still lets it save its data.",
        group: "containers",
        needs: &[Need::Registry],
        seconds: 25,
        tier: Tier::Scenarios,
        run: process::restricted,
    },
    Scenario {
        name: "an_adopted_container_loses_its_init_only_in_a_rollout",
        proves: "The plan says so, and the old workload gets its whole grace period. A repair keeps the init.",
        group: "containers",
        needs: &[Need::Registry],
        seconds: 45,
        tier: Tier::Scenarios,
        run: changeover::in_a_rollout,
    },
    Scenario {
        name: "an_adopted_container_saves_its_data_in_a_move_and_a_reboot",
        proves: "Both give the workload its whole grace period, and neither makes the program process 1.",
        group: "containers",
        needs: &[Need::Registry],
        seconds: 200,
        tier: Tier::Soak,
        run: changeover::in_a_move_and_a_reboot,
    },
];

/// Checks that an app has exactly one workload and that it runs. Returns its name.
fn only_workload(observer: &Observer, app: &str) -> Result<String> {
    Ok(observer.only_workload(app)?.name)
}

/// Runs a command as root in a workload, and compares what it prints.
fn expect_output(observer: &Observer, workload: &str, command: &str, expected: &str) -> Result<()> {
    let body =
        json!({ "command": ["sh", "-c", format!("exec 2>&1; {command}")], "record-output": true });
    let ended = observer.request_and_wait(
        "POST",
        &format!("/1.0/instances/{workload}/exec"),
        Some(&body),
    )?;
    let log = ended["metadata"]["output"]["1"]
        .as_str()
        .context("no output")?;
    let (_, output) = observer.exchange("GET", log, &[], &[])?;
    let output = String::from_utf8_lossy(&output);
    ensure!(
        output.trim_end() == expected,
        "`{command}` in {workload} printed {output:?}, not {expected:?}"
    );
    Ok(())
}
