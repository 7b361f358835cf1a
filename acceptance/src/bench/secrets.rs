//! Times what the secrets file adds to a plan, with one secret and with fifty.

use anyhow::Result;

use super::median;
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
    println!(
        "secrets file         a first plan of {APPS} apps takes {none:.2?} without secrets, {one:.2?} with one, and {all:.2?} with {APPS}"
    );
    Ok(())
}

/// Returns a project in which each of the first `count` apps has its own secret.
fn project(context: &Context, count: usize) -> Result<Workspace> {
    let mut workspace = context.workspace(&format!("bench-secrets-{count}"))?;
    workspace.set(
        "TF_VAR_state_key",
        &format!("HOMELAB-KEY-{}", "a".repeat(43)),
    );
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
