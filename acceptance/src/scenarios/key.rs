//! Tests the random key of a project with the real OpenTofu. `fixtures/key/steps.sh` has the commands.

use anyhow::Result;

use crate::scenario::{Context, Scenario, Tier};
use crate::tofu::repository;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_project_gets_a_key_and_replaces_it",
        proves: "`init` makes a key, and its passphrase can't encrypt a state. `key new` converts each workspace of a \
                 project of the fifth release. A lost key file comes back, and a replaced key opens nothing.",
        group: "secrets",
        needs: &[],
        seconds: 50,
        tier: Tier::Test,
        run: |context| {
            follow(
                context,
                "key",
                &["new_project", "old_project", "convert_and_replace"],
            )
        },
    },
    Scenario {
        name: "a_killed_change_of_the_key_loses_nothing",
        proves: "`key new` is killed before, during and after its write of the state. A second run finishes it, and the \
                 state and the secrets are whole.",
        group: "secrets",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: |context| {
            let steps = [
                "old_project",
                "kill_and_finish before",
                "kill_and_finish during",
                "kill_and_finish after",
            ];
            follow(context, "key-killed", &steps)
        },
    },
];

fn follow(context: &Context, name: &str, steps: &[&str]) -> Result<()> {
    let mut workspace = context.workspace(name)?;
    workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
    workspace.set("TOFU", &context.programs.tofu.to_string_lossy());
    workspace.set(
        "FIXTURES",
        &repository().join("acceptance/fixtures").to_string_lossy(),
    );
    steps.iter().try_for_each(|step| {
        let script = format!(". \"$FIXTURES/key/steps.sh\"\n{step}");
        workspace.shell(&script)?.succeeded().map(drop)
    })
}
