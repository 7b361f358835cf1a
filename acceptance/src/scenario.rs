//! A scenario is a function that returns an error if the tested behaviour is wrong. It declares its prerequisites, and
//! gets the programs under test in a [`Context`].

mod tier;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context as _, Result};

use crate::lab::{Incus, Lab, Mirror, Registry, S3, Tunnel};
use crate::proxy::Proxy;
use crate::scenarios::{provider, provider_for};
use crate::tofu::{self, Programs};
use crate::workspace::Workspace;

pub use tier::Tier;

/// An optional prerequisite of a scenario. Root, Incus 6.0 and a `tofu` binary are always required, so they are not
/// listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// OpenTofu itself, for features that Terraform lacks. This is unmet if `TOFU` names another program.
    OpenTofu,
    /// Terraform. `acceptance/prerequisites` installs it with micromamba.
    Terraform,
    /// Version 1.12 or newer of OpenTofu or Terraform. Older versions can't import by resource identity.
    Identities,
    /// The root file system with Incus 7.0. `acceptance/rootfs-7.0` builds it.
    Incus7,
    /// The OCI registry, which is part of the root file system with Incus 7.0.
    Registry,
    /// Images of real programs, which run on Incus 7.0. `acceptance/images/build` builds them.
    Images,
    /// SeaweedFS, an S3 server. `acceptance/prerequisites` installs it with micromamba.
    S3,
    /// The server programs of PostgreSQL, where Debian installs them.
    Postgres,
    /// ntfy, a server for notifications. `acceptance/prerequisites` installs it with micromamba.
    Ntfy,
    /// Docker Compose, without an engine. `acceptance/prerequisites` installs it with micromamba.
    DockerCompose,
    /// actionlint, which checks workflows. `acceptance/prerequisites` installs it with micromamba.
    Actionlint,
    /// Chromium and ChromeDriver on the PATH.
    Chromium,
    /// wireguard-go, and a kernel with TUN devices.
    WireGuard,
    /// A kernel with loop devices.
    LoopDevices,
    /// An x86-64 processor. The saved clusters of earlier releases use x86-64 images.
    X86,
    /// The commit of the last release in the git history. A shallow clone or an archive lacks it.
    History,
}

impl Need {
    /// Returns the name that messages use.
    pub fn tag(self) -> &'static str {
        match self {
            Need::OpenTofu => "opentofu",
            Need::Terraform => "terraform",
            Need::Identities => "tofu-1.12",
            Need::Incus7 => "incus-7.0",
            Need::Registry => "registry",
            Need::Images => "images",
            Need::S3 => "seaweedfs",
            Need::Postgres => "postgresql",
            Need::Ntfy => "ntfy",
            Need::DockerCompose => "docker-compose",
            Need::Actionlint => "actionlint",
            Need::Chromium => "chromium",
            Need::WireGuard => "wireguard",
            Need::LoopDevices => "loop-devices",
            Need::X86 => "x86-64",
            Need::History => "git-history",
        }
    }

    fn is_met(self) -> bool {
        match self {
            Need::OpenTofu => tofu::is_opentofu(),
            Need::Terraform => tofu::terraform().is_some(),
            Need::Identities => tofu::with_identities().is_some(),
            Need::Incus7 => Incus::V7.check().is_ok(),
            Need::Registry => Registry::check().is_ok(),
            Need::Images => Mirror::check().is_ok(),
            Need::S3 => S3::check().is_ok(),
            Need::Postgres => crate::scenarios::state::postgres::programs().is_some(),
            Need::Ntfy => crate::lab::Ntfy::program().exists(),
            Need::DockerCompose => tofu::docker_compose().exists(),
            Need::Actionlint => actionlint().exists(),
            Need::Chromium => tofu::on_path("chromium")
                .and(tofu::on_path("chromedriver"))
                .is_some(),
            Need::WireGuard => Tunnel::check().is_ok(),
            Need::LoopDevices => Path::new("/dev/loop-control").exists(),
            Need::X86 => cfg!(target_arch = "x86_64"),
            Need::History => tofu::earlier::is_in_history(),
        }
    }
}

/// Returns the path at which `acceptance/prerequisites` installs actionlint.
pub fn actionlint() -> PathBuf {
    tofu::repository().join("target/tools/bin/actionlint")
}

#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    pub name: &'static str,
    /// A description of the behaviour that the scenario checks.
    pub proves: &'static str,
    /// The group name, which also works as a filter on the command line.
    pub group: &'static str,
    pub needs: &'static [Need],
    /// The approximate duration on two cores. The longest scenarios start first, and CI plans its spare time with it.
    pub seconds: u32,
    pub tier: Tier,
    pub run: fn(&Context) -> Result<()>,
}

impl Scenario {
    /// Returns a prerequisite that this machine lacks.
    pub fn unmet_need(&self) -> Option<Need> {
        self.needs.iter().copied().find(|need| !need.is_met())
    }
}

/// The input of every scenario: the programs under test, and two labs that start on first use.
#[derive(Debug)]
pub struct Context {
    pub programs: Programs,
    /// Scenarios that kill the provider do so at every nth write: 3 means at every third write. `make soak` sets 1,
    /// which also selects the long variants of scenarios.
    pub kill_every: usize,
    single: Mutex<Option<Arc<Lab>>>,
    cluster: Mutex<Option<Arc<Lab>>>,
}

impl Context {
    /// The default of [`Context::kill_every`].
    pub const KILL_EVERY: usize = 3;

    pub fn new(programs: Programs) -> Context {
        Context {
            programs,
            kill_every: Context::KILL_EVERY,
            single: Mutex::default(),
            cluster: Mutex::default(),
        }
    }

    /// Returns a standalone server. Each call returns the same one, and the sweeps of the soak share it.
    pub fn single(&self) -> Result<Arc<Lab>> {
        shared(&self.single, "single", 1)
    }

    /// Returns a cluster of three. Each call returns the same one.
    pub fn cluster(&self) -> Result<Arc<Lab>> {
        shared(&self.cluster, "cluster", 3)
    }

    /// Creates an OpenTofu working directory for a scenario.
    pub fn workspace(&self, name: &str) -> Result<Workspace> {
        Workspace::new(&self.programs, name)
    }

    /// Creates a workspace whose provider uses the socket of the lab's gateway, and the fleet project `fleet`.
    pub fn workspace_on(&self, lab: &Lab, name: &str, fleet: &str) -> Result<Workspace> {
        let block = provider_for(lab, fleet);
        Ok(self.workspace(name)?.with_provider_block(block))
    }

    /// Like [`Context::workspace_on`], but the provider connects through `proxy`.
    pub fn workspace_via(&self, proxy: &Proxy, name: &str, fleet: &str) -> Result<Workspace> {
        let block = provider(&[proxy.endpoint()], fleet);
        Ok(self.workspace(name)?.with_provider_block(block))
    }

    /// Returns the programs under test, with Terraform in place of OpenTofu.
    pub fn with_terraform(&self) -> Result<Programs> {
        let terraform = tofu::terraform().context("terraform is not installed")?;
        self.programs.with_host(&terraform)
    }

    /// Starts a proxy in front of the gateway of a lab.
    pub fn proxy(&self, name: &str, lab: &Lab) -> Result<Proxy> {
        Proxy::start(
            &self.file(&format!("{name}.socket")),
            &lab.gateway().socket(),
        )
    }

    /// Returns a path in the temporary folder of this run.
    pub fn file(&self, name: &str) -> PathBuf {
        self.programs.folder.path().join(name)
    }
}

fn shared(place: &Mutex<Option<Arc<Lab>>>, slug: &str, members: usize) -> Result<Arc<Lab>> {
    let mut lab = place.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(lab) = lab.as_ref() {
        return Ok(Arc::clone(lab));
    }
    let up = Arc::new(Lab::up(slug, members)?);
    *lab = Some(Arc::clone(&up));
    Ok(up)
}

/// Prints the description, group, prerequisites, duration and tier of each scenario.
#[allow(clippy::print_stdout, reason = "`--describe` prints to stdout")]
pub fn describe(scenarios: &[Scenario]) {
    for scenario in scenarios {
        let needs: Vec<&str> = scenario.needs.iter().map(|need| need.tag()).collect();
        println!("{}", scenario.name);
        println!("  PROVES    {}", scenario.proves);
        println!("  GROUP     {}", scenario.group);
        println!(
            "  NEEDS     {}",
            if needs.is_empty() {
                "-".to_owned()
            } else {
                needs.join(", ")
            }
        );
        println!("  DURATION  about {} s", scenario.seconds);
        println!("  TIER      {}", scenario.tier.command());
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    #[test]
    fn every_scenario_declares_itself() {
        let scenarios = crate::scenarios::all();
        let names: BTreeSet<&str> = scenarios.iter().map(|scenario| scenario.name).collect();
        assert_eq!(names.len(), scenarios.len(), "two scenarios have one name");
        for scenario in scenarios {
            assert!(
                scenario.proves.ends_with('.') && scenario.proves.len() > 20,
                "{}",
                scenario.name
            );
            assert!(
                scenario.seconds > 0 && !scenario.group.is_empty(),
                "{}",
                scenario.name
            );
            let is_plain = |letter: char| letter.is_ascii_lowercase() || letter == '_';
            assert!(
                scenario.name.chars().all(is_plain),
                "the name {} may contain only lower-case letters and underscores",
                scenario.name
            );
        }
    }
}
