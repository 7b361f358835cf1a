//! `make smoke`: one short scenario for each main feature, to run between two edits.

use anyhow::Result;

use crate::scenario::{self, Options, Scenario};
use crate::{interrupt, scenarios};

/// The longest come first, so that they overlap with the others.
const NAMES: [&str; 10] = [
    "postgresql_moves_without_losing_an_insert",
    "backups_see_every_change_and_survive_a_mistaken_restore",
    "miniflux_keeps_its_data_in_a_private_database",
    "the_agent_repairs_a_standalone_server",
    "a_service_loses_no_connection",
    "three_machines_become_a_cluster_and_one_leaves_and_returns",
    "devices_run_their_apps_as_declared",
    "a_broken_image_is_rolled_back_and_reported",
    "a_secret_reaches_the_workload_and_no_file",
    "a_fleet_of_seeds_from_one_apply",
];

pub fn run() -> Result<u8> {
    interrupt::listen()?;
    let options = Options::default().in_parallel()?;
    Ok(scenario::run(&chosen(), &options)?.exit_code(options.strict))
}

fn chosen() -> Vec<Scenario> {
    let all = scenarios::all();
    let find = |name| all.iter().find(|one| one.name == name).copied();
    NAMES.into_iter().filter_map(find).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_is_a_scenario() {
        assert_eq!(Vec::from_iter(chosen().iter().map(|one| one.name)), NAMES);
    }
}
