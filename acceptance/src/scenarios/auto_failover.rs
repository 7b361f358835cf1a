//! Tests `standby.failover = "auto"` with pulled cables and power cuts, while clients on the LAN and on each member write.
//!
//! Each run saves its steps and the logs of its agents in `target/auto-failover`. With `KEEP_LAB=1`, a failed run keeps its
//! lab until Ctrl-C.

mod apparmor;
mod cables;
mod checkpoint;
mod clients;
mod fleet;
pub(crate) mod journal;
mod losses;
pub(crate) mod power;
mod release;
pub(crate) mod site;
mod steady;
mod upgrades;
mod writes;

use crate::scenario::{Need, Scenario, Tier};

const GROUP: &str = "auto-failover";
const NEEDS: &[Need] = &[Need::Images, Need::LoopDevices];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_database_fails_over_without_a_person",
        proves: "After its member's cable is pulled, PostgreSQL returns at its address with its data. The old one confirms \
                 no write after the new one has started, also when the cable is back. A new standby follows.",
        group: GROUP,
        needs: NEEDS,
        seconds: 180,
        tier: Tier::Test,
        run: cables::pulled,
    },
    Scenario {
        name: "a_flush_of_nftables_never_gives_two_writers",
        proves: "The lease cuts the old database off, although somebody flushes nftables before and after its cable is pulled.",
        group: GROUP,
        needs: NEEDS,
        seconds: 180,
        tier: Tier::Scenarios,
        run: cables::flushed,
    },
    Scenario {
        name: "https_survives_a_power_cut_and_a_reboot_of_each_member",
        proves: "After a power cut of each member, also of the database leader with the acting agent, HTTPS answers with the \
                 same certificate and without a command. `reboot --all` loses no confirmed write.",
        group: GROUP,
        needs: NEEDS,
        seconds: 1000,
        tier: Tier::Soak,
        run: power::run,
    },
    Scenario {
        name: "a_returning_cable_never_gives_two_writers",
        proves: "A cable returns after 5, 18, 25, 40 and 120 s. No old database confirms a write after its successor has started.",
        group: GROUP,
        needs: NEEDS,
        seconds: 800,
        tier: Tier::Soak,
        run: cables::returning,
    },
    Scenario {
        name: "faults_that_pass_cause_no_failover",
        proves: "Nothing fails over or is lost in an upgrade of the agents, a reboot of the switch, the death of incusd, or a \
                 power cut of the site. Afterwards everything answers without a person.",
        group: GROUP,
        needs: NEEDS,
        seconds: 650,
        tier: Tier::Soak,
        run: steady::passing_faults,
    },
    Scenario {
        name: "an_overload_causes_no_failover",
        proves: "Nothing fails over or is lost while all cores are overloaded for ten minutes. Afterwards everything answers.",
        group: GROUP,
        needs: NEEDS,
        seconds: 850,
        tier: Tier::Soak,
        run: steady::overload,
    },
    Scenario {
        name: "an_armed_failover_outlasts_the_upgrade_of_the_agents",
        proves: "One apply upgrades the agents of the last release while clients write. PostgreSQL keeps its process, its hooks \
                 and all writes. It then fails over after a pulled cable, without a second writer.",
        group: GROUP,
        needs: &[Need::Images, Need::LoopDevices, Need::History],
        seconds: 300,
        tier: Tier::Scenarios,
        run: upgrades::while_armed,
    },
    Scenario {
        name: "an_app_outlives_its_auto_failover_and_its_agents",
        proves: "PostgreSQL still answers 30 s after the automatic failover is turned off, and after the agents are destroyed.",
        group: GROUP,
        needs: NEEDS,
        seconds: 220,
        tier: Tier::Soak,
        run: steady::turned_off,
    },
    Scenario {
        name: "a_person_releases_the_leases_of_the_last_member",
        proves: "Two members lose power, and the third one's database goes dark. `release-leases` makes it answer, but only \
                 with a trusted certificate. No second writer starts when the two return.",
        group: GROUP,
        needs: NEEDS,
        seconds: 260,
        tier: Tier::Soak,
        run: release::run,
    },
    Scenario {
        name: "the_lease_closes_and_opens_with_apparmor",
        proves: "On an emulated Debian 13 with AppArmor, an app is cut off while its agent is paused, and answers when the agent \
                 resumes. That also holds after a reboot.",
        group: GROUP,
        needs: &[Need::Incus7],
        seconds: 1200,
        tier: Tier::Soak,
        run: apparmor::run,
    },
];
