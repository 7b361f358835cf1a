//! Tests each protocol feature of `tfplugin` with its toy provider under real OpenTofu. These scenarios need no lab.
//!
//! The toy provider manages "boxes", which are files in a folder. A scenario can read and change these files
//! directly.

mod functions;
mod kinds;
mod processes;
mod secrets;
mod slow;
mod states;
mod terraform;
mod unknowns;

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::scenario::{Context, Need, Scenario, Tier};
use crate::tofu::Programs;
use crate::workspace::{Run, Workspace};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_function_is_called_in_expressions",
        proves: "A provider's function takes null, variadic and unknown arguments, and its error points at the argument.",
        group: "toy",
        needs: &[],
        seconds: 3,
        tier: Tier::Test,
        run: |context| functions::called(&ToyFixture::new(context, "functions")?),
    },
    Scenario {
        name: "every_kind_of_attribute_and_nesting_converges",
        proves: "Every attribute type and nesting mode is created and plans no change afterwards. An edit changes \
                 exactly the edited value.",
        group: "toy",
        needs: &[],
        seconds: 4,
        tier: Tier::Test,
        run: |context| kinds::converge(&ToyFixture::new(context, "kinds")?),
    },
    Scenario {
        name: "drift_of_an_object_is_planned_and_repaired",
        proves: "An apply corrects an edited object, recreates a deleted one and replaces a renamed one. A data \
                 source counts the objects.",
        group: "toy",
        needs: &[],
        seconds: 5,
        tier: Tier::Test,
        run: |context| kinds::drift(&ToyFixture::new(context, "drift")?),
    },
    Scenario {
        name: "values_that_are_unknown_in_the_plan_are_applied",
        proves: "Every attribute type and nesting mode accepts values that are unknown until the apply, and stores \
                 them unchanged.",
        group: "toy",
        needs: &[],
        seconds: 3,
        tier: Tier::Test,
        run: |context| unknowns::applied(&ToyFixture::new(context, "unknowns")?),
    },
    Scenario {
        name: "an_ephemeral_value_in_a_write_only_attribute_is_stored_nowhere",
        proves: "An ephemeral key reaches the provider and is in no state, plan file or log. It is renewed during the \
                 apply and closed at the end.",
        group: "toy",
        needs: &[],
        seconds: 8,
        tier: Tier::Test,
        run: |context| secrets::stored_nowhere(ToyFixture::new(context, "ephemeral")?),
    },
    Scenario {
        name: "an_encrypted_state_and_plan_tell_nothing",
        proves: "With encryption enforced, no attribute is readable in the state or the plan, and a wrong passphrase \
                 fails.",
        group: "toy",
        needs: &[Need::OpenTofu],
        seconds: 6,
        tier: Tier::Test,
        run: |context| secrets::encrypted(ToyFixture::new(context, "encryption")?),
    },
    Scenario {
        name: "an_object_is_imported_by_its_name",
        proves: "An import by name adopts an object unchanged, and fails for an object that doesn't exist.",
        group: "toy",
        needs: &[],
        seconds: 4,
        tier: Tier::Test,
        run: |context| states::imported_by_name(&ToyFixture::new(context, "import")?),
    },
    Scenario {
        name: "an_object_is_imported_by_its_identity",
        proves: "An import block with an identity finds the object, the state has the identity, and the next plan is empty.",
        group: "toy",
        needs: &[Need::Identities],
        seconds: 4,
        tier: Tier::Test,
        run: states::imported_by_identity,
    },
    Scenario {
        name: "a_moved_block_takes_an_object_along",
        proves: "A `moved` block keeps the object and its state, even if the resource type changes.",
        group: "toy",
        needs: &[],
        seconds: 5,
        tier: Tier::Test,
        run: |context| states::moved(&ToyFixture::new(context, "moved")?),
    },
    Scenario {
        name: "a_state_of_an_older_schema_is_upgraded",
        proves: "A state with an older schema version is upgraded with its values, and gives an empty plan.",
        group: "toy",
        needs: &[],
        seconds: 3,
        tier: Tier::Test,
        run: |context| states::upgraded(&ToyFixture::new(context, "upgrade")?),
    },
    Scenario {
        name: "a_provider_configured_by_unknown_values_is_planned_and_applied",
        proves: "A plan succeeds while the provider's configuration is unknown, and the apply uses the final values.",
        group: "toy",
        needs: &[],
        seconds: 3,
        tier: Tier::Test,
        run: |context| processes::configured_late(&ToyFixture::new(context, "unknown")?),
    },
    Scenario {
        name: "a_provider_started_by_hand_is_used",
        proves: "A provider started with --debug prints its reattach variable, serves several commands, and exits on \
                 Ctrl-C.",
        group: "toy",
        needs: &[],
        seconds: 4,
        tier: Tier::Test,
        run: |context| processes::reattached(ToyFixture::new(context, "reattach")?, context),
    },
    Scenario {
        name: "a_panic_or_a_crash_stops_nobody_else",
        proves: "A panic for one object becomes its error, and the other objects are applied and stored. The next \
                 apply continues, also after the provider is killed.",
        group: "toy",
        needs: &[],
        seconds: 6,
        tier: Tier::Test,
        run: |context| processes::broken(&ToyFixture::new(context, "broken")?),
    },
    Scenario {
        name: "ctrl_c_in_a_slow_create_keeps_the_object",
        proves: "An interrupted create ends soon with an error, leaves its object in the state, and the next apply goes on.",
        group: "toy",
        needs: &[],
        seconds: 5,
        tier: Tier::Test,
        run: |context| slow::interrupted(&ToyFixture::new(context, "slow")?),
    },
    Scenario {
        name: "terraform_hosts_what_it_knows_of_the_protocol",
        proves: "Functions, ephemeral and write-only values, imports, moves, upgrades and Ctrl-C also work under \
                 Terraform.",
        group: "toy",
        needs: &[Need::Terraform],
        seconds: 25,
        tier: Tier::Scenarios,
        run: terraform::hosts,
    },
];

/// The fixture: a workspace for the toy provider, and the folder that holds its boxes.
struct ToyFixture {
    workspace: Workspace,
    boxes: PathBuf,
}

impl ToyFixture {
    fn new(context: &Context, name: &str) -> Result<ToyFixture> {
        ToyFixture::under(&context.programs, name)
    }

    /// Creates a fixture that runs the OpenTofu or Terraform binary from `programs`.
    fn under(programs: &Programs, name: &str) -> Result<ToyFixture> {
        let workspace = Workspace::with_toy(programs, &format!("toy-{name}"))?;
        let boxes = workspace.folder().join("boxes");
        fs::create_dir(&boxes).context("creating the folder of boxes")?;
        Ok(ToyFixture { workspace, boxes })
    }

    /// Writes a configuration with the provider block followed by `text`.
    fn main(&self, text: &str) -> Result<()> {
        let folder = self.boxes.display();
        let provider = format!("provider \"toy\" {{\n  folder = \"{folder}\"\n}}\n");
        self.workspace.main(&format!("{provider}{text}"))
    }

    fn apply(&self, text: &str) -> Result<()> {
        self.main(text)?;
        self.workspace.apply()?.succeeded().map(drop)
    }

    /// Runs a plan, which may have changes but must not fail.
    fn plan(&self) -> Result<Run> {
        self.workspace.plan()?.did_not_fail()
    }

    /// Plans with `-refresh=false`, so that a refresh can't hide errors in the state.
    fn plan_from_state(&self) -> Result<Run> {
        let options = ["-no-color", "-detailed-exitcode", "-refresh=false"];
        let arguments = [&["plan", "-out=plan"], &options[..]].concat();
        self.workspace.run(&arguments)?.did_not_fail()
    }

    fn names(&self) -> Result<BTreeSet<String>> {
        let mut names = BTreeSet::new();
        for entry in fs::read_dir(&self.boxes).context("listing the boxes")? {
            names.insert(entry?.file_name().to_string_lossy().into_owned());
        }
        Ok(names)
    }

    /// Checks that the folder has exactly these boxes, given in alphabetical order.
    fn expect_boxes(&self, expected: &[&str]) -> Result<()> {
        let names = self.names()?;
        ensure!(names.iter().eq(expected), "unexpected boxes: {names:?}");
        Ok(())
    }

    fn read_box(&self, name: &str) -> Result<Value> {
        let text = fs::read(self.boxes.join(name)).with_context(|| format!("reading {name}"))?;
        serde_json::from_slice(&text).with_context(|| format!("parsing {name}"))
    }

    /// Changes a box's file without the provider.
    fn edit_box(&self, name: &str, change: impl FnOnce(&mut Value)) -> Result<()> {
        let mut found = self.read_box(name)?;
        change(&mut found);
        fs::write(self.boxes.join(name), found.to_string())
            .with_context(|| format!("changing {name}"))
    }

    /// Reads the raw state file, which has fields that `tofu show` omits.
    fn stored(&self) -> Result<Value> {
        let text = fs::read(self.workspace.folder().join("terraform.tfstate"));
        serde_json::from_slice(&text.context("reading the state")?).context("parsing the state")
    }

    /// Returns the only instance of a resource from the raw state file, with its metadata.
    fn stored_object(&self, kind: &str, name: &str) -> Result<Value> {
        let mut state = self.stored()?;
        let resources = state["resources"].as_array_mut();
        let found = resources.and_then(|resources| {
            resources
                .iter_mut()
                .find(|resource| resource["type"] == kind && resource["name"] == name)
        });
        Ok(
            found.with_context(|| format!("the state has no {kind}.{name}"))?["instances"][0]
                .take(),
        )
    }
}
