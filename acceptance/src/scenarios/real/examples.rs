//! Applies every example that names an image, one after the other on one server. New examples are found automatically.
//! `EXAMPLE=text` in the environment selects those whose path contains the text.

mod adapt;
mod find;

use anyhow::{Context as _, Result, ensure};

use super::site::Site;
use crate::lab::{Lab, POOL};
use crate::pair::ClientCertificate;
use crate::scenario::Context;
use crate::tofu::repository;

pub(super) fn run(context: &Context) -> Result<()> {
    let chosen = std::env::var("EXAMPLE").unwrap_or_default();
    let mut examples = find::all(repository())?;
    examples.retain(|path, _| path.contains(&chosen));
    ensure!(!examples.is_empty(), "no example names an image");
    context.programs.agent()?;
    let site = Site::up(&context.programs, "examples", 1)?;
    for (number, (path, blocks)) in examples.iter().enumerate() {
        let text = adapt::to_lab(blocks);
        apply(context, &site.lab, number, &text).with_context(|| {
            format!(
                "applying {path}. Use an image of acceptance/images/recipes, or write \"# {}: REASON\" above the resource",
                find::UNTESTED
            )
        })?;
    }
    Ok(())
}

fn apply(context: &Context, lab: &Lab, number: usize, text: &str) -> Result<()> {
    let mut workspace = context.workspace(&format!("example-{number}"))?;
    workspace.enter(lab);
    workspace.main(text)?;
    for name in adapt::required_variables(text) {
        // The value must be valid in a URL, because examples put passwords into URLs.
        workspace.set(&format!("TF_VAR_{name}"), "correct-horse");
    }
    for name in adapt::certificate_files(text) {
        workspace.write(name, &ClientCertificate::new(2100)?.certificate)?;
    }
    workspace.run(&["get", "-no-color"])?.succeeded()?;
    let harms = [
        "apply refuses",
        "loses",
        "erase",
        "starts without",
        "plain text",
    ];
    harms
        .into_iter()
        .try_fold(workspace.expect_changes()?, |plan, harm| {
            plan.says_not(harm)
        })?;
    workspace.apply_to_empty_plan()?;
    workspace.destroy()?.succeeded()?;

    // The next example may use the same names, and must start without data.
    let observer = lab.observer();
    for volume in observer.list(&format!("/1.0/storage-pools/{POOL}/volumes/custom"))? {
        observer.remove(volume.as_str().context("a volume")?)?;
    }
    Ok(())
}
