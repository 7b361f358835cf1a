//! Tests stacks: their placement on one member, their private names, and their shared volumes.

mod first_content;
mod names;
mod resource;
mod shared;
mod subpath;

use anyhow::Result;
use serde_json::Value;

use crate::lab::POOL;
use crate::observer::Observer;
use crate::scenario::{Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_stack_keeps_its_member_and_its_volumes",
        proves: "Stacks of one apply are spread over the members. The plan shows a deleted volume or entry, and refuses to move or shrink \
             data. A second configuration must import the stack, and a new stack returns to the volumes of its name.",
        group: "stacks",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: resource::life,
    },
    Scenario {
        name: "system_containers_of_a_stack_reach_each_other_by_name",
        proves: "On Incus 6.0 two stacks each have their own db, and a later alias reaches a running workload. The plan refuses a \
             second db, an unknown stack and an unknown volume.",
        group: "stacks",
        needs: &[],
        seconds: 20,
        tier: Tier::Test,
        run: names::names,
    },
    Scenario {
        name: "an_exclusive_app_keeps_the_addresses_of_its_running_workload",
        proves: "The address and the MAC address that Incus has chosen stay through a rollback and an upgrade. A copy that has them, \
             too, is refused before anything stops.",
        group: "stacks",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: names::kept_address,
    },
    Scenario {
        name: "two_apps_of_a_stack_that_start_at_once_write_to_a_shared_volume",
        proves: "OCI containers of two users write to one volume with the right owners, and reach each other and a later app by name. \
             A new owner changes only the top folder.",
        group: "stacks",
        needs: &[Need::Incus7, Need::Registry],
        seconds: 25,
        tier: Tier::Scenarios,
        run: shared::writers,
    },
    Scenario {
        name: "a_new_shared_volume_gets_the_files_and_the_owner_of_an_image",
        proves: "Through another member, the first image with files fills a volume once, also if two apps start at once. A declared \
             owner and mode stay. An owner changes although the endpoint has a volume of the same name.",
        group: "stacks",
        needs: &[Need::Images],
        seconds: 40,
        tier: Tier::Scenarios,
        run: first_content::run,
    },
    Scenario {
        name: "apps_share_subfolders_and_keep_their_edits_of_a_file",
        proves: "A reader that starts first doesn't keep a writer out of its `subpath`. A file with `write_once` keeps the app's edit \
             through an upgrade and a move, and returns after its deletion.",
        group: "stacks",
        needs: &[Need::Images],
        seconds: 40,
        tier: Tier::Scenarios,
        run: subpath::run,
    },
];

fn stack(name: &str, more: &str) -> String {
    format!("resource \"homelab_stack\" \"{name}\" {{\n  name = \"{name}\"\n  {more}\n}}\n")
}

/// Lists the shared volumes of a stack.
fn volumes(observer: &Observer, stack: &str) -> Result<Vec<Value>> {
    let mut all = observer.list(&format!(
        "/1.0/storage-pools/{POOL}/volumes/custom?recursion=1"
    ))?;
    all.retain(|volume| volume["config"]["user.homelab-ops.stack"] == stack);
    Ok(all)
}

/// Returns the HCL of an app of the type `generic-<type>` with further attributes.
fn app(name: &str, r#type: &str, more: &str) -> String {
    format!(
        r#"resource "homelab_app" "{name}" {{
  name     = "{name}"
  type     = "generic-{type}"
  replicas = 1
  health   = {{ min_healthy_time = "1s", healthy_deadline = "60s" }}
  {more}
}}
"#
    )
}
