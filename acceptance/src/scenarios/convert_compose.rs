//! Tests `homelabctl convert` with Compose files: next to Docker Compose, and with real programs.

mod agreement;
mod folder;
mod hosts;
mod joint;
mod media;
mod neighbours;
mod networks;
mod programs;
mod safe;
mod storage;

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
        name: "a_converted_folder_of_projects_is_valid",
        proves: "The provider accepts the HCL for projects with `include`, `extends` and a shared network. A project with an \
                 error doesn't stop the others. A later run adds it, and changes no other project.",
        group: "convert",
        needs: &[],
        seconds: 4,
        tier: Tier::Test,
        run: folder::run,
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
        tier: Tier::Scenarios,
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
    Scenario {
        name: "converted_projects_share_networks_and_the_proxy",
        proves: "Projects of separate conversions reach each other by name, and one proxy serves their routes. A route with a \
                 login stays closed. A sidecar answers at its VPN's port, and macvlan keeps its MAC and its address.",
        group: "convert",
        needs: &[Need::Images],
        seconds: 150,
        tier: Tier::Scenarios,
        run: neighbours::run,
    },
    Scenario {
        name: "converted_services_keep_sharing_their_folders",
        proves: "One app reads what another writes, in a nested folder and in a read-only one. A file of 2 MiB comes from \
                 the member, and PostgreSQL passes the check that the converter has chosen.",
        group: "convert",
        needs: &[Need::Images],
        seconds: 60,
        tier: Tier::Scenarios,
        run: storage::run,
    },
    Scenario {
        name: "converted_projects_share_a_volume_and_keep_their_names",
        proves: "Two projects share a volume in one stack, and each reaches its own `db`. A later run adds a third one, \
                 and replaces no workload. A config file that the app has edited survives an upgrade.",
        group: "convert",
        needs: &[Need::Images],
        seconds: 90,
        tier: Tier::Scenarios,
        run: joint::run,
    },
    Scenario {
        name: "a_converted_app_uses_the_network_of_another_project",
        proves: "A service with `network_mode: container:…` reaches the server of that container on its own loopback.",
        group: "convert",
        needs: &[Need::Images],
        seconds: 40,
        tier: Tier::Scenarios,
        run: joint::shared_network,
    },
    Scenario {
        name: "a_converted_app_resolves_its_extra_hosts",
        proves: "An app reaches a published port of its member as `host.docker.internal`, and an address under a name of \
                 `extra_hosts`. With the setting that gluetun gets, it has no IPv6 route.",
        group: "convert",
        needs: &[Need::Images],
        seconds: 50,
        tier: Tier::Scenarios,
        run: hosts::run,
    },
    Scenario {
        name: "a_converted_app_keeps_its_data_and_secret_through_an_upgrade",
        proves: "Without an edit, a VOLUME has a volume, an upgrade on btrfs takes a snapshot, and a plan needs only the \
                 passphrase. A missing image or cluster doesn't stop a conversion.",
        group: "convert",
        needs: &[Need::Images, Need::OpenTofu],
        seconds: 90,
        tier: Tier::Scenarios,
        run: safe::run,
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
