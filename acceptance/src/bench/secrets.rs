//! Times what the secrets file adds to a plan, with one secret and with fifty.

use anyhow::Result;

use super::{median, ratio};
use crate::scenario::Context;
use crate::workspace::Workspace;

const ROUNDS: usize = 7;
const APPS: usize = 50;

pub(super) fn run(context: &Context) -> Result<()> {
    let projects = [
        project(context, 0)?,
        project(context, 1)?,
        project(context, APPS)?,
    ];
    let mut times = [Vec::new(), Vec::new(), Vec::new()];
    for _ in 0..ROUNDS {
        for (times, project) in times.iter_mut().zip(&projects) {
            times.push(project.run(&["plan", "-input=false"])?.succeeded()?.took);
        }
    }
    let [none, one, all] = times.map(median);
    let [one, all] = [one, all].map(|time| time.saturating_sub(none));
    println!(
        "secrets file         one secret adds {one:.2?} to a first plan of {APPS} apps, and {APPS} add {:.2} times that (aim: at most 1.5)",
        ratio(all, one)
    );
    Ok(())
}

/// Returns a project in which each of the first `count` apps has its own secret.
fn project(context: &Context, count: usize) -> Result<Workspace> {
    let mut workspace = context.workspace(&format!("bench-secrets-{count}"))?;
    workspace.set("TF_VAR_state_key", "a passphrase for the bench");
    let mut hcl = format!(
        "provider \"homelab\" {{\n  endpoints = [\"unix://{}/missing\"]\n}}\n",
        workspace.folder().display()
    );
    let mut names = String::new();
    for number in 0..APPS {
        hcl += &format!(
            "resource \"homelab_app\" \"a{number}\" {{\n  name = \"a{number}\"\n  replicas = 1\n  image = {{ alias = \"app\" }}\n"
        );
        if number < count {
            hcl += &format!(
                "  secrets_wo = {{ A = local.secrets.s{number} }}\n  secrets_wo_version = local.secret_versions.s{number}\n"
            );
            names += &format!(" s{number}");
        }
        hcl += "}\n";
    }
    workspace.main(&hcl)?;
    if count > 0 {
        let homelabctl = context.programs.homelabctl()?;
        workspace
            .shell(&format!("{} secret generate{names}", homelabctl.display()))?
            .succeeded()?;
    }
    Ok(workspace)
}
