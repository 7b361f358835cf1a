//! Times the commands of one server, and a plan and an apply of its resources, in a fleet of 3 apps and in one of 60.

use std::ops::Range;
use std::time::Duration;

use anyhow::Result;

use super::project::Project;
use super::{BUSYBOX, PORT, ROUNDS, publish};
use crate::bench::{median, ratio};
use crate::scenario::Context;

/// The arguments of `homelabctl`, in an order in which each command has something to do.
const COMMANDS: &[&str] = &[
    "status",
    "ps",
    "history",
    "doctor",
    "logs bench-web",
    "exec bench-web -- true",
    "hold bench-web",
    "unhold bench-web",
    "restart bench-web",
    "stop bench-web",
    "start bench-web",
    "cp upload/. bench-web:/data",
    "cp bench-web:/data/note download",
    "cp --replace --yes upload bench-web:/data",
    "snapshots bench-web",
    "files bench-web $RESCUE /data/note",
    "restore bench-web $RESCUE --yes",
    "delete-rescue $RESCUE --yes",
    "secret generate $(date +s%s)",
    "secret list",
    "shutdown --dry-run",
];

/// Prints the id of the newest rescue volume.
const RESCUE: &str =
    "$CTL snapshots bench-web | awk '/rescue/ && $1 ~ /^[0-9]+$/ { print $1 }' | sort | tail -1";

const RESOURCES: &[(&str, &str)] = &[
    (
        "homelab_stack",
        "volumes = { shared = {} }\non_destroy = { delete_volumes = true }",
    ),
    ("homelab_private_network", ""),
    (
        "homelab_job",
        r#"exec = { app = "bench-web", command = ["true"] }"#,
    ),
    (
        "homelab_app",
        r#"replicas = 1
image = { reference = "busybox:1.37" }
workload = { command = ["sh", "-c", "trap exit TERM; sleep 9999 & wait"] }"#,
    ),
];

type Times = Vec<(String, Duration)>;

pub(in crate::bench) fn run(context: &Context) -> Result<()> {
    let project = Project::up(context)?;
    project.convert("bench", BUSYBOX)?;
    project.run("mkdir upload; echo text >upload/note")?;
    let mut rounds = 1..;
    let mut measure = |new_apps: Range<u16>| -> Result<Times> {
        for number in new_apps {
            project.convert(&format!("app{number}"), &publish(BUSYBOX, PORT + number))?;
        }
        project.run("tofu apply")?;
        let changes = rounds.by_ref().take(ROUNDS);
        let changes = changes.map(|round| project.change_variable(round));
        let variable = median(changes.collect::<Result<_>>()?);
        let mut times = vec![("One changed variable".to_owned(), variable)];
        times.extend(resources(&project)?);
        times.extend(commands(&project)?);
        Ok(times)
    };
    let (few, many) = (measure(1..3)?, measure(3..60)?);
    println!("With 3 apps, and with 60 (aim for the variable: at most 1.5 times):");
    for ((what, few), (_, many)) in few.into_iter().zip(many) {
        println!(
            "  {what}: {few:.2?}, {many:.2?}, {:.2} times",
            ratio(many, few)
        );
    }
    Ok(())
}

fn resources(project: &Project) -> Result<Times> {
    let mut times = vec![(
        "plan without changes".to_owned(),
        project.run("tofu plan")?.took,
    )];
    for (kind, more) in RESOURCES {
        let hcl = format!("resource {kind:?} \"extra\" {{\nname = \"extra\"\n{more}\n}}\n");
        project.site.workspace.write("extra.tf", &hcl)?;
        for (what, script) in [
            ("plan", "tofu plan -out=extra.plan"),
            ("create", "tofu apply extra.plan"),
            ("destroy", "rm extra.tf; tofu apply"),
        ] {
            times.push((format!("{what} of a {kind}"), project.run(script)?.took));
        }
    }
    Ok(times)
}

fn commands(project: &Project) -> Result<Times> {
    let time = |arguments: &&str| {
        let rescue = if arguments.contains("$RESCUE") {
            project.run(RESCUE)?.output
        } else {
            String::new()
        };
        // `status` and `doctor` end with 2 if they have a finding.
        let script = format!("RESCUE={}\n$CTL {arguments} || [ $? = 2 ]", rescue.trim());
        Ok(((*arguments).to_owned(), project.run(&script)?.took))
    };
    COMMANDS.iter().map(time).collect()
}
