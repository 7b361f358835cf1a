//! Moves `examples/household` in with `init`, `convert` and one apply. The owner's commands, and the checks of each
//! project, are the scripts in `acceptance/fixtures/household`.
//!
//! With `KEEP_LAB=1`, a failed step waits, so that you can fix the cause and repeat the step in the same lab.

mod from_docker;
mod home;
mod one_server;
mod projects;
mod story;

use crate::scenario::{Need, Scenario, Tier};

const GROUP: &str = "household";

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "converted_projects_share_a_broker_and_a_folder",
        proves: "After `init`, `convert` and one apply, a client reaches Mosquitto in another project by its old name. \
                 One project reads a part of the folder that another writes.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 45,
        tier: Tier::Scenarios,
        run: one_server::run,
    },
    Scenario {
        name: "a_household_moves_in_and_keeps_its_data",
        proves: "All projects of examples/household work after one apply, an upgrade, a move and a power cut. A new \
                 cluster gets them back from git, the passphrase and the backups.",
        group: GROUP,
        needs: &[Need::Images, Need::LoopDevices, Need::WireGuard],
        seconds: 2100,
        tier: Tier::Scenarios,
        run: story::of_the_example,
    },
    Scenario {
        name: "a_household_moves_in_from_its_running_docker",
        proves: "On one server with default settings, `init` and `migrate` move examples/household and a PostgreSQL with \
                 2 GiB. No confirmed write is lost, and all projects work, also after a boot. It prints each outage.",
        group: GROUP,
        needs: &[Need::Images, Need::WireGuard],
        seconds: 1200,
        tier: Tier::Soak,
        run: from_docker::run,
    },
    Scenario {
        name: "a_household_with_home_assistant_keeps_its_data",
        proves: "The household's story also holds with Home Assistant, which keeps its address, its login and its edit \
                 of a converted file.",
        group: GROUP,
        needs: &[Need::Images, Need::LoopDevices, Need::WireGuard],
        seconds: 2700,
        tier: Tier::Soak,
        run: story::with_home_assistant,
    },
];
