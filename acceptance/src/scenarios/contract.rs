//! Runs one Compose project under Docker, and through `homelabctl convert` and `tofu apply`. A probe in each service
//! reports what it sees, and the reports must be equal. The probe and the project are in `acceptance/contract`.

mod differences;
mod engines;
mod modules;
mod project;

use std::process::Command;
use std::{fs, thread};

use anyhow::{Result, anyhow};

use crate::lab::{Incus, Lab};
use crate::process::{run, tool};
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::tofu::repository;
use project::Project;

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "compose_services_behave_as_under_docker",
    proves: "Over 30 services see the same under Docker as after a conversion: at the start, in an upgrade, after a crash and \
             at a stop. The guide lists exactly the differences that stay, and its warnings appear.",
    group: "contract",
    needs: &[Need::Images, Need::Registry, Need::DockerCompose],
    seconds: 120,
    tier: Tier::Scenarios,
    run: compare,
}];

fn compare(context: &Context) -> Result<()> {
    let lab = Lab::up_with("contract", 1, Incus::V7)?;
    lab.connect_default_profile()?;
    let (docker, registry) = (lab.docker()?, lab.registry()?);

    let source = docker.folder().join("contract");
    run(tool("cp", &["-r"])
        .arg(repository().join("acceptance/contract"))
        .arg(&source))?;
    run(Command::new(source.join("build"))
        .arg(registry.host())
        .envs(docker.environment()))?;

    let theirs = Project::create(&docker.folder().join("project"), &registry.host())?;
    let ours = Project::create(&lab.directory().join("homelab"), &registry.server())?;
    let (ran, printed) = thread::scope(|scope| {
        let thread = scope.spawn(|| engines::docker(&docker, &theirs));
        let printed = engines::homelab(context, &lab, &ours);
        (thread.join(), printed)
    });
    ran.map_err(|_| anyhow!("the thread of Docker has panicked"))??;
    let printed = printed?;

    let guide = fs::read_to_string(repository().join(differences::GUIDE))?;
    differences::check(&guide, &theirs.facts()?, &ours.facts()?, &printed)
}
