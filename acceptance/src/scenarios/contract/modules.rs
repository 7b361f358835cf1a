//! Converts the project into modules: one for the services with `$IN_STACK`, and one for each other service.
//! That tests apps with and without a stack, and is much faster than one large stack.

use std::fs;
use std::path::Path;

use anyhow::Result;

use super::project::Project;
use crate::scenarios::agent::site::quick_agent;
use crate::workspace::Workspace;

/// The variables that a module may have, and their values.
const VARIABLES: [(&str, &str); 2] = [
    ("release", "var.release"),
    ("db_password", "\"correct-horse\""),
];

/// Writes the configuration, and returns the converter's reports.
pub(super) fn write(workspace: &Workspace, homelabctl: &Path, project: &Project) -> Result<String> {
    let names = project.services.keys();
    let (stack, others): (Vec<_>, Vec<_>) = names
        .clone()
        .partition(|name| project.has_variable(name, "IN_STACK"));
    let (mut main, mut reports) = (quick_agent() + "variable \"release\" {}\n", String::new());
    for group in others.chunks(1).chain([&stack[..]]) {
        let module = group[0];
        let skipped = names.clone().filter(|name| !group.contains(name));
        let options = String::from_iter(skipped.map(|name| format!(" --skip {name}")));
        let convert = format!(
            "{} convert {} --out {module}{options}",
            homelabctl.display(),
            project.folder.display()
        );
        reports += &workspace.shell(&convert)?.succeeded()?.output;

        let folder = workspace.folder().join(module);
        let apps = fs::read_to_string(folder.join("main.tf"))?;
        fs::write(folder.join("main.tf"), with_short_trials(&apps))?;
        main += &format!("module \"{module}\" {{\n  source = \"./{module}\"\n");
        for (name, value) in VARIABLES {
            if apps.contains(&format!("var.{name}")) {
                main += &format!("  {name} = {value}\n");
            }
        }
        main += "}\n";
    }
    workspace.main(&main)?;
    workspace.shell("tofu get")?.succeeded()?;
    Ok(reports)
}

/// Makes the only change to the converted HCL. With the default, each rollout would wait for 30 seconds.
fn with_short_trials(hcl: &str) -> String {
    const APP: &str = "resource \"homelab_app\"";
    const TRIAL: &str = "min_healthy_time = \"3s\"";
    let blocks =
        hcl.split(APP)
            .enumerate()
            .map(|(index, block)| match block.split_once("\n  health ") {
                _ if index == 0 => block.to_owned(),
                Some((before, health)) => format!(
                    "{before}\n  health {}",
                    health.replacen('{', &format!("{{ {TRIAL},"), 1)
                ),
                None => block.replacen('{', &format!("{{\n  health = {{ {TRIAL} }}"), 1),
            });
    Vec::from_iter(blocks).join(APP)
}
