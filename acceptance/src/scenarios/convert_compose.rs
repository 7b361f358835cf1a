//! Tests `homelabctl convert` with Compose files: next to Docker Compose, and with real programs.

mod agreement;
mod media;
mod networks;
mod programs;

use std::fs;

use anyhow::Result;

use crate::scenario::{Context, Need, Scenario, Tier};
use crate::workspace::{Run, Workspace};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_converted_compose_file_agrees_with_docker_compose",
        proves: "The HCL of a file with many traps is valid and formatted, and has no secret. It evaluates to the variables, \
                 ports and commands of `docker compose config`. A second conversion overwrites nothing.",
        group: "convert",
        needs: &[Need::DockerCompose],
        seconds: 5,
        tier: Tier::Test,
        run: agreement::run,
    },
    Scenario {
        name: "converted_jobs_shares_and_gpus_are_valid",
        proves: "The provider accepts the HCL for a job with a volume, for shares on NFS and SMB, and for a GPU. It names \
                 no member, and has no password.",
        group: "convert",
        needs: &[],
        seconds: 3,
        tier: Tier::Scenarios,
        run: media::run,
    },
    Scenario {
        name: "miniflux_and_postgresql_run_from_a_compose_file",
        proves: "Miniflux answers on a server like IncusOS, after a job has run its migration. Its database gets its \
                 password in a URL and in a health check, and the state has no secret. A failed migration leaves the \
                 old version serving.",
        group: "convert",
        needs: &[Need::Images],
        seconds: 140,
        tier: Tier::Scenarios,
        run: programs::miniflux,
    },
    Scenario {
        name: "prometheus_runs_from_a_compose_file",
        proves: "Prometheus answers with its config file. It has the limits and restrictions of the Compose file, and its \
                 loopback port stays closed to the LAN. The commands of the guide copy existing data with its owners.",
        group: "convert",
        needs: &[Need::Images],
        seconds: 60,
        tier: Tier::Test,
        run: programs::prometheus,
    },
    Scenario {
        name: "converted_networks_and_routes_work",
        proves: "`network_mode: host` gets an address in the LAN, and `none` no card. The module proxy serves a route of Traefik \
                 without a port in the LAN. A command gets its secret, and an app its device.",
        group: "convert",
        needs: &[Need::Images],
        seconds: 100,
        tier: Tier::Soak,
        run: networks::run,
    },
];

/// Writes a project into the folder `old`, converts it into the workspace, and checks the HCL. Returns the conversion.
fn convert(
    context: &Context,
    workspace: &Workspace,
    files: &[(&str, &str)],
    options: &str,
) -> Result<Run> {
    fs::create_dir_all(workspace.folder().join("old"))?;
    for (name, text) in files {
        workspace.write(&format!("old/{name}"), text)?;
    }
    let program = context.programs.homelabctl()?;
    let command = format!(
        "{} convert old/compose.yaml --out . {options}",
        program.display()
    );
    let converted = workspace.shell(&command)?.succeeded()?;
    workspace.run(&["fmt", "-check", "-diff"])?.succeeded()?;
    workspace.validate()?.succeeded()?;
    Ok(converted)
}
