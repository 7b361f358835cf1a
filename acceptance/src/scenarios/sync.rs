//! Tests `homelabctl sync` with a real git server and the real OpenTofu.

mod guards;
mod messages;
mod pushes;
mod repository;
mod secrets;

use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "sync_applies_pushes_and_reports_what_it_cannot_apply",
        proves: "A push and a force push are rolled out. A broken commit, a commit that removes a database and a stopped git \
                 server leave all apps running, and each shows in `status`. An unsigned commit never reaches OpenTofu. The \
                 password of the URL appears nowhere.",
        group: "sync",
        needs: &[],
        seconds: 45,
        tier: Tier::Test,
        run: pushes::run,
    },
    Scenario {
        name: "sync_rolls_out_a_changed_secret_of_the_file",
        proves: "A commit that changes only the secrets file waits for a person, or for `--auto-approve`. A wrong \
                 passphrase changes nothing, and the sync's folder has no value.",
        group: "sync",
        needs: &[],
        seconds: 35,
        tier: Tier::Scenarios,
        run: secrets::run,
    },
    Scenario {
        name: "sync_respects_holds_locks_and_failures",
        proves: "A hold and a locked state delay a commit. A failed apply is not repeated. A person's apply ends the wait. \
                 SIGTERM lets a running apply finish. `--auto-approve` creates an app.",
        group: "sync",
        needs: &[],
        seconds: 120,
        tier: Tier::Soak,
        run: guards::run,
    },
    Scenario {
        name: "sync_shows_on_the_page_and_in_ntfy",
        proves: "On a server like IncusOS, a new tag is rolled out. The page and ntfy show the applied commit, a broken \
                 commit without OpenTofu's output, and a killed sync. `--forget` ends the problem.",
        group: "sync",
        needs: &[Need::Incus7, Need::Registry, Need::Ntfy],
        seconds: 400,
        tier: Tier::Soak,
        run: messages::run,
    },
];
