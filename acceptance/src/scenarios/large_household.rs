//! Tests a household of many units that fail over by themselves, while a client writes to each. The benchmark
//! `household` measures the same site.
//!
//! Each run saves its steps and the logs of its agents in `target/auto-failover`.

pub(crate) mod fleet;
pub(crate) mod site;
pub(crate) mod writes;

use std::time::Duration;

use anyhow::{Result, ensure};

use super::status_page::server::agent_with_page;
use crate::scenario::{Context, Need, Scenario, Tier};
use site::Site;

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "ten_units_come_back_after_a_power_cut_of_the_site",
    proves: "All members lose their power, and boot together. Each of ten units with an automatic failover answers without \
             a person, on its old member, with all its confirmed writes.",
    group: "household",
    needs: &[Need::Registry, Need::LoopDevices],
    seconds: 200,
    tier: Tier::Scenarios,
    run: boots,
}];

/// The number of containers in each unit of the scenario.
const SIZES: [usize; 10] = [2, 2, 1, 1, 1, 1, 1, 1, 1, 1];

/// The limit of each wait. It allows for other scenarios on the same cores; the benchmark measures the speed.
const TIMEOUT: Duration = Duration::from_secs(600);

fn boots(context: &Context) -> Result<()> {
    let site = Site::up(context, "household-boot", fleet::units(SIZES, 1), TIMEOUT)?;
    site.run(&agent_with_page(""), || {
        let observer = site.lab.observer();
        let before = site.members(&observer)?;
        site.boot()?;
        let after = site.members(&observer)?;
        ensure!(
            after == before,
            "the apps ran on {before:?}, and run on {after:?}"
        );
        for unit in &site.units {
            let lost = site.take_lost_writes(&observer, unit)?;
            ensure!(lost.is_empty(), "{} has lost {lost:?}", unit.name);
        }
        Ok(())
    })
}
