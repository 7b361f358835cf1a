//! The list of all scenarios, and their shared HCL and checks. A scenario writes a configuration, runs `tofu` as a user
//! would, and checks the result through the observer.

mod adoption;
pub(crate) mod agent;
mod app;
pub(crate) mod appliances;
pub(crate) mod auto_failover;
pub(crate) mod chores;
mod collector;
mod console;
pub(crate) mod containers;
mod contract;
pub(crate) mod convert_compose;
mod convert_fleet;
mod ctl;
mod default_pool;
mod defaults;
pub(crate) mod devices;
mod docs;
mod doctor;
mod drift;
mod exclusive;
mod functions;
mod health;
mod household;
mod https;
mod images;
mod init;
mod jobs;
pub(crate) mod joins;
mod key;
mod kills;
mod lab;
pub(crate) mod large_household;
pub(crate) mod later;
mod machines;
pub(crate) mod media;
mod members;
mod migrate;
pub(crate) mod moves;
mod network;
pub(crate) mod networks;
mod newcomer;
pub(crate) mod operation;
mod overtaken;
mod ownership;
mod packaging;
mod per_node;
mod preflight;
mod preseed;
mod privacy;
mod program;
pub(crate) mod protection;
mod pulls;
pub(crate) mod real;
pub(crate) mod reboots;
mod refusals;
pub(crate) mod releases;
mod replicas;
mod restricted;
mod rollout;
pub(crate) mod root_disks;

mod secrets;
mod seeds;
pub(crate) mod service;
pub(crate) mod shared_storage;
mod shares;
mod simulated;
mod simulator;
mod stacks;
pub(crate) mod state;
pub(crate) mod status_page;
pub(crate) mod sync;
mod toy;
pub(crate) mod tunnel;
pub(crate) mod virtual_machines;

use std::cmp::Reverse;
use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::lab::Lab;
use crate::observer::{Observer, Workload};
use crate::process::wait_until;
use crate::scenario::{Scenario, Tier};

pub use kills::{AppOperation, KillOutcome, sweep};

/// Returns the scenarios of `tier` and of the quicker tiers. The longest come first, so that none runs alone at the end.
pub fn up_to(tier: Tier) -> Vec<Scenario> {
    let mut scenarios = all();
    scenarios.retain(|scenario| scenario.tier <= tier);
    scenarios.sort_by_key(|scenario| Reverse(scenario.seconds));
    scenarios
}

/// Returns all scenarios, ordered by group.
pub fn all() -> Vec<Scenario> {
    let groups: &[&[Scenario]] = &[
        real::SCENARIOS,
        contract::SCENARIOS,
        network::SCENARIOS,
        machines::SCENARIOS,
        seeds::SCENARIOS,
        media::SCENARIOS,
        functions::SCENARIOS,
        refusals::SCENARIOS,
        app::SCENARIOS,
        adoption::SCENARIOS,
        convert_compose::SCENARIOS,
        convert_fleet::SCENARIOS,
        rollout::SCENARIOS,
        root_disks::SCENARIOS,
        secrets::SCENARIOS,
        state::SCENARIOS,
        replicas::SCENARIOS,
        per_node::SCENARIOS,
        collector::SCENARIOS,
        agent::SCENARIOS,
        status_page::SCENARIOS,
        later::SCENARIOS,
        moves::SCENARIOS,
        protection::SCENARIOS,
        auto_failover::SCENARIOS,
        shared_storage::SCENARIOS,
        reboots::SCENARIOS,
        operation::SCENARIOS,
        sync::SCENARIOS,
        restricted::SCENARIOS,
        exclusive::SCENARIOS,
        containers::SCENARIOS,
        shares::SCENARIOS,
        service::SCENARIOS,
        stacks::SCENARIOS,
        privacy::SCENARIOS,
        networks::SCENARIOS,
        household::SCENARIOS,
        migrate::SCENARIOS,
        large_household::SCENARIOS,
        newcomer::SCENARIOS,
        chores::SCENARIOS,
        jobs::SCENARIOS,
        init::SCENARIOS,
        key::SCENARIOS,
        doctor::SCENARIOS,
        defaults::SCENARIOS,
        program::SCENARIOS,
        health::SCENARIOS,
        drift::SCENARIOS,
        ownership::SCENARIOS,
        overtaken::SCENARIOS,
        preflight::SCENARIOS,
        kills::SCENARIOS,
        members::SCENARIOS,
        https::SCENARIOS,
        joins::SCENARIOS,
        lab::SCENARIOS,
        images::SCENARIOS,
        pulls::SCENARIOS,
        default_pool::SCENARIOS,
        ctl::SCENARIOS,
        preseed::SCENARIOS,
        tunnel::SCENARIOS,
        virtual_machines::SCENARIOS,
        console::SCENARIOS,
        devices::SCENARIOS,
        appliances::SCENARIOS,
        simulator::SCENARIOS,
        simulated::SCENARIOS,
        toy::SCENARIOS,
        docs::SCENARIOS,
        releases::SCENARIOS,
        packaging::SCENARIOS,
    ];
    groups.concat()
}

/// Many scenarios replace root disks and remove members on purpose. Those of strict mode remove this line.
pub const NOT_STRICT: &str = "  strict        = false\n";

/// Returns a provider block with these endpoints and this fleet project.
pub fn provider(endpoints: &[String], fleet: &str) -> String {
    format!(
        "provider \"homelab\" {{\n  endpoints     = {endpoints:?}\n  fleet_project = \"{fleet}\"\n{NOT_STRICT}}}\n"
    )
}

/// Returns a provider block that uses the socket of the lab's gateway.
pub fn provider_for(lab: &Lab, fleet: &str) -> String {
    provider(&[endpoint(&lab.gateway().socket())], fleet)
}

pub fn endpoint(socket: &Path) -> String {
    format!("unix://{}", socket.display())
}

/// The `min_healthy_time` that [`App::new`] declares.
pub const MIN_HEALTHY_TIME: Duration = Duration::from_secs(2);

/// A builder for the HCL of a `homelab_app`.
#[derive(Clone, Debug)]
pub struct App {
    /// The app's name, which is also the resource label.
    pub name: String,
    /// The HCL value of `replicas`.
    pub replicas: String,
    /// The alias of the image.
    pub image: &'static str,
    /// The HCL inside `health.check`.
    pub check: &'static str,
    pub min_healthy_time: &'static str,
    /// Further attributes, as HCL.
    pub more: String,
}

impl App {
    /// Returns a stateless app with the default test settings.
    pub fn new(name: &str, replicas: u32, image: &'static str) -> App {
        App {
            name: name.to_owned(),
            replicas: replicas.to_string(),
            image,
            check: "running = {}",
            min_healthy_time: "2s",
            more: String::new(),
        }
    }

    /// Returns an app with one workload on every machine.
    pub fn per_node(name: &str, image: &'static str) -> App {
        App {
            replicas: "\"per-node\"".to_owned(),
            ..App::new(name, 1, image)
        }
    }

    pub fn address(&self) -> String {
        format!("homelab_app.{}", self.name)
    }

    /// Renders the resource block with the type `generic-exclusive`.
    pub fn exclusive_hcl(&self) -> String {
        self.hcl().replace("generic-stateless", "generic-exclusive")
    }

    /// Renders the resource block.
    pub fn hcl(&self) -> String {
        let App {
            name,
            replicas,
            image,
            check,
            min_healthy_time,
            more,
        } = self;
        let mut text = format!("resource \"homelab_app\" \"{name}\" {{\n  name     = \"{name}\"\n");
        let _ = write!(
            text,
            "  type     = \"generic-stateless\"\n  replicas = {replicas}\n  image    = {{ alias = \"{image}\" }}\n  health = {{\n    \
             check            = {{ {check} }}\n    min_healthy_time = \"{min_healthy_time}\"\n    \
             healthy_deadline = \"30s\"\n  }}\n{more}}}\n"
        );
        text
    }
}

/// Runs a shell command inside a workload. Fails unless it exits with 0.
pub(crate) fn exec_in(observer: &Observer, workload: &str, command: &str) -> Result<()> {
    let body = json!({
        "command": ["sh", "-c", command],
        "wait-for-websocket": false,
        "interactive": false,
    });
    let path = format!("/1.0/instances/{workload}/exec");
    let ended = observer.request_and_wait("POST", &path, Some(&body))?;
    let code = &ended["metadata"]["return"];
    ensure!(*code == 0, "{command} in {workload} ended with {code}");
    Ok(())
}

/// The timeout for a new instance to print its first line, or to answer over HTTP.
const LONGEST_START: Duration = Duration::from_secs(10);

/// Waits until an instance prints `line`, to its kept log or else to its console.
fn wait_for_line(observer: &Observer, name: &str, line: &str) -> Result<()> {
    let instance = observer.instance(name)?;
    let path = match instance["config"]["user.homelab-ops.log"].as_str() {
        Some(file) => format!("/1.0/instances/{name}/logs/{file}"),
        None => format!("/1.0/instances/{name}/console"),
    };
    let mut printed = String::new();
    let waited = wait_until(&format!("{name} prints {line:?}"), LONGEST_START, || {
        let (_, log) = observer.exchange("GET", &path, &[], &[])?;
        // A read empties the console.
        printed.push_str(&String::from_utf8_lossy(&log));
        Ok(printed.lines().any(|printed| printed.trim() == line))
    });
    waited.with_context(|| format!("{name} printed {printed:?}"))
}

/// Waits until the web server of an instance answers with `version`.
fn wait_for_version(observer: &Observer, name: &str, version: &str) -> Result<()> {
    wait_until(&format!("{name} serves {version}"), LONGEST_START, || {
        let answer = observer.http_get(name, "/version");
        Ok(answer.is_ok_and(|answer| answer == version))
    })
}

/// Returns the HCL of a stateless app with a health window of one second.
fn quick_app(name: &str, replicas: u32, image: &'static str) -> String {
    let mut app = App::new(name, replicas, image);
    app.min_healthy_time = "1s";
    app.hcl()
}

/// Checks that the app has one running workload per replica, and that each serves `image`. Returns the workloads.
fn expect_serving(
    observer: &Observer,
    app: &str,
    replicas: usize,
    image: &str,
) -> Result<Vec<Workload>> {
    let workloads = observer.workloads(app)?;
    ensure!(
        workloads.len() == replicas,
        "{app} should have {replicas} workloads: {workloads:#?}"
    );
    for workload in &workloads {
        ensure!(
            workload.is_running(),
            "{} should run: {workload:#?}",
            workload.name
        );
        ensure!(
            workload.image.contains(image),
            "{} should have {image}: {workload:#?}",
            workload.name
        );
        let version = image.rsplit('/').next().unwrap_or(image);
        let answer = observer.http_get(&workload.name, "/version")?;
        ensure!(
            answer == version,
            "{} answers {answer}, not {version}",
            workload.name
        );
    }
    let mut ordinals: Vec<&str> = workloads
        .iter()
        .map(|workload| workload.ordinal.as_str())
        .collect();
    ordinals.sort_unstable();
    ordinals.dedup();
    ensure!(
        ordinals.len() == replicas,
        "{app} should have one workload per ordinal: {workloads:#?}"
    );
    Ok(workloads)
}
