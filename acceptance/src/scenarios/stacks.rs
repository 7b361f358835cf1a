//! Stacks: one member, private names and shared volumes.

mod resource;

use anyhow::Result;
use serde_json::Value;

use crate::lab::POOL;
use crate::observer::Observer;
use crate::scenario::Scenario;

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "a_stack_keeps_its_member_and_its_volumes",
    proves: "Stacks of one apply are spread over the members. The plan shows a deleted volume or entry, and refuses to move or shrink \
             data. A second configuration must import the stack, and a new stack returns to the volumes of its name.",
    group: "stacks",
    needs: &[],
    seconds: 15,
    run: resource::life,
}];

/// A stack with further attributes.
fn stack(name: &str, more: &str) -> String {
    format!("resource \"homelab_stack\" \"{name}\" {{\n  name = \"{name}\"\n  {more}\n}}\n")
}

/// The shared volumes of a stack.
fn volumes(observer: &Observer, stack: &str) -> Result<Vec<Value>> {
    let mut all = observer.list(&format!(
        "/1.0/storage-pools/{POOL}/volumes/custom?recursion=1"
    ))?;
    all.retain(|volume| volume["config"]["user.homelab-ops.stack"] == stack);
    Ok(all)
}
