//! Checks the versions of OpenTofu, Incus and the agents.

use domain_fleet::facts::Facts;
use domain_fleet::report::{Finding, Report};
use domain_fleet::store::Fleet;
use domain_spec::app::Extension;
use domain_spec::app::agent::VERSION;
use domain_workloads::preflight::image_volumes::mounts_tmpfs;

use super::Observation;

/// The first OpenTofu with write-only attributes.
const OLDEST_TOFU: [u32; 2] = [1, 11];

pub(super) fn check(observation: &Observation, fleet: &Fleet, facts: &Facts, report: &mut Report) {
    let is_old = |version: &&String| {
        version
            .split('.')
            .map_while(|number| number.parse::<u32>().ok())
            .lt(OLDEST_TOFU)
    };
    if let Some(version) = observation.tofu_version.as_ref().filter(is_old) {
        report.problems.push(Finding::new(
            format!("OpenTofu {version} is too old"),
            "Install OpenTofu 1.11 or newer from https://opentofu.org.",
        ));
    }
    if observation
        .machines
        .iter()
        .any(|one| one.incus_version != facts.server.version)
    {
        let versions = Vec::from_iter(
            observation
                .machines
                .iter()
                .map(|one| format!("{} on {}", one.incus_version, one.name)),
        );
        report.problems.push(Finding::new(
            format!("The members run different versions of Incus: {}", versions.join(", ")),
            "Upgrade the older ones, or no machine can join. On IncusOS, run `incus query -X POST '/os/1.0/system/update/:check?target=MEMBER'`.",
        ));
    }
    report.notes.extend(check_incus(facts));
    let agents = fleet
        .agent()
        .and_then(|(_, record)| record.spec()?.image.agent_version());
    if let Some(version) = agents.filter(|version| *version != VERSION) {
        report.problems.push(Finding::new(
            format!("The agents have version {version}, and homelabctl has {VERSION}"),
            "Install the newer version on this computer, and run `tofu init -upgrade` and `tofu apply`.",
        ));
    }
}

fn check_incus(facts: &Facts) -> Option<Finding> {
    let server = &facts.server;
    let (fault, help) = if !server.extensions.contains(Extension::OCI_PROCESS.name) {
        (
            "lacks what OCI images, such as those of Docker Hub, and backups need",
            "Install Incus 7.0 from https://github.com/zabbly/incus, or run only system containers.",
        )
    } else if mounts_tmpfs(server) {
        (
            "hides a volume above or inside a VOLUME of its image",
            "Upgrade to Incus 7.0.2 or 7.4. Until then, the plan refuses such a volume.",
        )
    } else if server.version_numbers()[1] > 0 {
        (
            "is a monthly release, with which homelab is untested",
            "Incus has no way back. Choose Incus 7.0 for your next cluster.",
        )
    } else {
        return None;
    };
    Some(Finding::new(
        format!("Incus {} {fault}", server.version),
        help,
    ))
}
