//! Tests real programs in images that imitate their official ones. Each scenario declares a program as its manual says,
//! and checks it through the program's own API.

mod examples;
pub(crate) mod feeds;
mod getting_started;
pub(crate) mod miniflux;
mod page;
mod prometheus;
pub(crate) mod proxy;
mod readme;
pub(crate) mod site;
mod stops;
mod sync;
mod trials;
mod tutorial;

use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "every_example_with_an_image_is_applied",
        proves: "Each example in the README, docs, examples and modules that names an image starts with a real program and \
                 leaves an empty plan, or says that it is not tested.",
        group: "real",
        needs: &[Need::Images],
        seconds: 240,
        tier: Tier::Scenarios,
        run: examples::run,
    },
    Scenario {
        name: "the_cluster_follows_git_also_after_the_syncs_member_has_died",
        proves: "The guide's app runs the release's image, and deploys a pushed commit. Its member dies during the next apply, \
                 and a new workload finishes that. A commit that changes the sync's own app waits.",
        group: "sync",
        needs: &[Need::Registry, Need::OpenTofu, Need::Postgres],
        seconds: 600,
        tier: Tier::Soak,
        run: sync::run,
    },
    Scenario {
        name: "only_a_new_image_waits_thirty_seconds",
        proves: "With default settings, a changed variable and a restart don't wait 30 s. A variable with which the app \
                 doesn't start is rolled back, and so is an image that crashes after 20 s.",
        group: "real",
        needs: &[Need::Images],
        seconds: 45,
        tier: Tier::Test,
        run: trials::run,
    },
    Scenario {
        name: "miniflux_keeps_its_data_in_a_private_database",
        proves: "On three members like IncusOS, Miniflux keeps a category through an upgrade of itself and of \
                 PostgreSQL. The LAN doesn't reach the database, and a second stack has its own `db`.",
        group: "real",
        needs: &[Need::Images],
        seconds: 90,
        tier: Tier::Smoke,
        run: feeds::run,
    },
    Scenario {
        name: "the_readme_example_and_prometheus_run_on_another_member",
        proves: "The README's example passes `tofu init` and `tofu apply` as printed, on m3 of three members like IncusOS, \
                 through m1. There Prometheus runs as nobody, with its file, its arguments and a volume that it can write. \
                 The plan shows the changed lines of the file. A broken file fails the rollout, and the old one returns.",
        group: "real",
        needs: &[Need::Images],
        seconds: 140,
        tier: Tier::Test,
        run: readme::run,
    },
    Scenario {
        name: "the_readme_leads_from_new_machines_to_a_cluster",
        proves: "The README's five resources write three seeds, join the machines that start from them, and run the agents.",
        group: "real",
        needs: &[Need::Incus7, Need::OpenTofu],
        seconds: 90,
        tier: Tier::Scenarios,
        run: readme::machines,
    },
    Scenario {
        name: "the_proxy_gets_a_certificate_and_keeps_it",
        proves: "The module proxy gets a certificate by ACME and serves a verified request. An upgrade of the app leaves it \
                 unchanged. It keeps the certificate through its own upgrade, and reaches an app on its own server \
                 like IncusOS, with and without an address. It signs the certificate of a private name itself.",
        group: "real",
        needs: &[Need::Images],
        seconds: 70,
        tier: Tier::Test,
        run: |context| proxy::run(context, 1),
    },
    Scenario {
        name: "the_tutorial_leads_from_new_machines_to_https",
        proves: "The files and commands of \"Three mini PCs\" give a cluster with agents, and Miniflux behind HTTPS, in two applies. \
                 They run in an empty folder, with the archives and the module repositories of a release.",
        group: "real",
        needs: &[Need::Images, Need::OpenTofu],
        seconds: 120,
        tier: Tier::Scenarios,
        run: tutorial::run,
    },
    Scenario {
        name: "redis_saves_a_million_keys_in_an_upgrade",
        proves: "Redis gets the seconds that it needs to save at its stop, and so does a service under s6. nginx runs.",
        group: "real",
        needs: &[Need::Images],
        seconds: 40,
        tier: Tier::Scenarios,
        run: stops::upgrade,
    },
    Scenario {
        name: "real_programs_stop_cleanly_in_upgrades_moves_and_reboots",
        proves: "In an upgrade, a move and a reboot, Redis saves a million keys, MariaDB needs no crash recovery, s6 ends \
                 its service, and nginx returns.",
        group: "real",
        needs: &[Need::Images],
        seconds: 180,
        tier: Tier::Soak,
        run: stops::upgrade_move_and_reboot,
    },
    Scenario {
        name: "getting_started_leads_to_https_and_the_uninstall_leaves_nothing",
        proves: "`init`, `convert` and one apply serve a Compose file over verified HTTPS. The uninstall keeps the data until \
                 its last step, after which Incus has the same objects as before.",
        group: "real",
        needs: &[Need::Images, Need::OpenTofu],
        seconds: 150,
        tier: Tier::Scenarios,
        run: getting_started::run,
    },
    Scenario {
        name: "a_new_cluster_replaces_one_that_has_lost_two_machines",
        proves: "The app on the last machine keeps answering. The guide's commands bring its data to a new cluster.",
        group: "real",
        needs: &[Need::Images, Need::OpenTofu],
        seconds: 500,
        tier: Tier::Soak,
        run: tutorial::rebuild,
    },
];
