//! Follows the guide about a safe state, with real PostgreSQL and SeaweedFS. The encryption, the backends, the imports
//! and the commands come from the guide. The fleet is in the `.tf` files of the folder `state`.

mod backend;
mod guide;
mod keys;
mod laptop;
mod operators;
pub(crate) mod postgres;
mod search;

use crate::scenario::{Need, Scenario, Tier};

const WITH_BOTH_BACKENDS: &[Need] = &[Need::OpenTofu, Need::Postgres, Need::S3];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "two_operators_share_an_encrypted_state",
        proves: "A plain state moves to PostgreSQL, and on to S3. On each, a second apply is refused while the first \
                 runs, and a new laptop has an empty plan. No backend, saved plan or file has a secret in plain text.",
        group: "safe-state",
        needs: WITH_BOTH_BACKENDS,
        seconds: 35,
        tier: Tier::Test,
        run: operators::share,
    },
    Scenario {
        name: "a_fleet_survives_a_new_and_a_lost_state_key",
        proves: "After a change of the key, only the new one opens the state. After its loss, a backup or an import \
                 leads to an empty plan. Workloads, addresses, secrets and data stay as they are.",
        group: "safe-state",
        needs: &[Need::OpenTofu, Need::Postgres],
        seconds: 40,
        tier: Tier::Scenarios,
        run: keys::change_and_lose,
    },
    Scenario {
        name: "a_killed_apply_keeps_only_its_lock_in_a_bucket",
        proves: "PostgreSQL frees the lock of a killed apply. On S3 the lock stays until `tofu force-unlock`. The next \
                 apply finishes the rollout. An open `tofu console` holds the lock on both.",
        group: "safe-state",
        needs: WITH_BOTH_BACKENDS,
        seconds: 40,
        tier: Tier::Soak,
        run: operators::kill,
    },
];
