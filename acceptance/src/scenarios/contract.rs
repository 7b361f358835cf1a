//! Runs one Compose project under Podman, and through `homelabctl convert` and `tofu apply`. A probe in each service
//! reports what it sees, and the reports must be equal. The probe and the project are in `acceptance/contract`.

mod differences;
mod engines;
mod modules;
mod project;

use std::{fs, thread};

use anyhow::{Result, anyhow};

use crate::lab::{Incus, Lab};
use crate::process::{run, tool};
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::tofu::repository;
use project::Project;

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "compose_services_behave_as_under_podman",
    proves: "Over 30 services see the same under Podman as after a conversion: at the start, in an upgrade, after a crash and \
             at a stop. The guide lists exactly the differences that stay, and its warnings appear.",
    group: "contract",
    needs: &[Need::Registry, Need::DockerCompose],
    seconds: 120,
    tier: Tier::Scenarios,
    run: compare,
}];

fn compare(context: &Context) -> Result<()> {
    let lab = Lab::up_with_spare_machine("contract", 1, Incus::V7)?;
    lab.connect_default_profile()?;
    // Podman gets the spare machine.
    lab.members()[1].power_off()?;
    let (device, registry) = (lab.device(1)?, lab.registry()?);

    let source = device.folder().join("contract");
    run(tool("cp", &["-r"])
        .arg(repository().join("acceptance/contract"))
        .arg(&source))?;
    run(tool("cp", &["/bin/busybox", "/usr/bin/catatonit"]).arg(&source))?;
    // Podman needs this program for `init: true`.
    device.shell(&format!("cp {}/catatonit /usr/bin", source.display()))?;
    device.shell(&format!("{}/build {}", source.display(), registry.host()))?;

    let theirs = Project::create(&lab.directory().join("podman"), &registry.host())?;
    let ours = Project::create(&lab.directory().join("homelab"), &registry.server())?;
    let (podman, printed) = thread::scope(|scope| {
        let podman = scope.spawn(|| engines::podman(&device, &theirs));
        let printed = engines::homelab(context, &lab, &ours);
        (podman.join(), printed)
    });
    podman.map_err(|_| anyhow!("the thread of Podman has panicked"))??;
    let printed = printed?;

    let guide = fs::read_to_string(repository().join(differences::GUIDE))?;
    differences::check(&guide, &theirs.facts()?, &ours.facts()?, &printed)
}
