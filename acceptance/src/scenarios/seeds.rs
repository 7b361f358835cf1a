//! Tests `homelab_seed` by reading its output with independent programs, real Incus servers and a real WireGuard.

mod fleet;
mod formats;
mod incus;
mod tunnel;

pub(super) use fleet::prepare;

use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_fleet_of_seeds_from_one_apply",
        proves: "One apply writes three encrypted seeds and no plain private key, and the next plan is empty. A \
                 fourth machine adds only itself and its seed, and updates the networks. A deleted seed is rewritten \
                 with the same keys.",
        group: "seeds",
        needs: &[Need::OpenTofu],
        seconds: 20,
        tier: Tier::Smoke,
        run: fleet::grows,
    },
    Scenario {
        name: "a_plan_reports_all_errors_of_a_seed",
        proves: "One plan reports every invalid attribute of a seed, and prints no private key.",
        group: "seeds",
        needs: &[],
        seconds: 4,
        tier: Tier::Test,
        run: fleet::faults,
    },
    Scenario {
        name: "independent_programs_read_every_format",
        proves: "tar, mtools, isoinfo and age read the state's files from each seed format. The volumes have the \
                 label that IncusOS expects.",
        group: "seeds",
        needs: &[],
        seconds: 8,
        tier: Tier::Test,
        run: formats::all,
    },
    Scenario {
        name: "every_module_passes_its_own_tests",
        proves: "`tofu test` passes in each module's folder, and its example is valid.",
        group: "seeds",
        needs: &[Need::OpenTofu],
        seconds: 8,
        tier: Tier::Test,
        run: fleet::modules,
    },
    Scenario {
        name: "rendered_preseeds_make_a_cluster_and_a_joiner",
        proves: "Incus 7.0 accepts both preseeds. The first machine becomes a cluster of one that also listens on the \
                 overlay. The second stays empty, listens only on its own address, and trusts the joiner certificate.",
        group: "seeds",
        needs: &[Need::Incus7],
        seconds: 10,
        tier: Tier::Test,
        run: incus::preseeds,
    },
    Scenario {
        name: "a_rendered_tunnel_carries_tcp_both_ways_through_a_nat",
        proves: "With the hub's configuration from the module and a machine's from its seed, connections cross in both directions.",
        group: "seeds",
        needs: &[Need::WireGuard],
        seconds: 12,
        tier: Tier::Test,
        run: tunnel::carries,
    },
];
