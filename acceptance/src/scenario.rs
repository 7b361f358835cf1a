//! The scenario type and its runner. A scenario is a function that returns an error if the tested behaviour is wrong.
//! If the machine lacks a scenario's prerequisite, the runner reports a skip, never a pass.

mod tier;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context as _, Result};
use libtest_mimic::{Arguments, Failed, Trial};

use crate::lab::{self, Incus, Lab, Mirror, Registry, S3, Tunnel};
use crate::proxy::Proxy;
use crate::resume;
use crate::scenarios::{provider, provider_for};
use crate::timings::timed;
use crate::tofu::{self, Build, Programs};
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
    /// Returns the tag that `--allow-skip` takes.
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
    /// The approximate duration. The longest scenarios start first.
    pub seconds: u32,
    pub tier: Tier,
    pub run: fn(&Context) -> Result<()>,
}

/// The input of every scenario: the programs under test and the shared labs.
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
    /// Creates a context. The shared labs start on first use.
    pub fn new(programs: Programs) -> Context {
        Context {
            programs,
            kill_every: 3,
            single: Mutex::default(),
            cluster: Mutex::default(),
        }
    }

    /// Returns the shared standalone server. Each scenario must use its own names on it.
    pub fn single(&self) -> Result<Arc<Lab>> {
        shared(&self.single, "single", 1)
    }

    /// Returns the shared cluster of three. Scenarios must not kill its members.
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
    let up = Arc::new(timed(slug, || Lab::up(slug, members))?);
    *lab = Some(Arc::clone(&up));
    Ok(up)
}

/// The runner's command-line options.
#[derive(Debug, Default)]
pub struct Options {
    /// Whether to print the scenarios' descriptions instead of running them.
    pub describe: bool,
    /// Whether a skip is a failure, unless `allowed_skips` lists it.
    pub strict: bool,
    /// The prerequisites, as [`Need::tag`] names them, whose absence may skip a scenario even in strict mode.
    pub allowed_skips: BTreeSet<String>,
    /// The file that gets the result of each scenario as soon as it ends.
    pub journal: Option<PathBuf>,
    /// The arguments for libtest-mimic, such as filters, `--list` and `--test-threads`.
    pub rest: Vec<String>,
}

impl Options {
    /// Extracts the runner's own options and keeps the others in `rest`.
    pub fn parse(arguments: &[&str]) -> Result<Options> {
        let mut options = Options::default();
        let mut arguments = arguments.iter();
        while let Some(argument) = arguments.next() {
            match *argument {
                "--describe" => options.describe = true,
                "--strict" => options.strict = true,
                "--allow-skip" => {
                    let tag = arguments.next().context("--allow-skip needs a tag")?;
                    options.allowed_skips.insert((*tag).to_owned());
                }
                other => options.rest.push(other.to_owned()),
            }
        }
        Ok(options)
    }

    /// Runs 1.5 scenarios per core. With more, the long ones slow Incus down until the agents discard their reads.
    pub fn in_parallel(mut self) -> Result<Options> {
        let at_a_time = std::thread::available_parallelism()?.get() * 3 / 2;
        self.rest
            .extend(["--test-threads".to_owned(), at_a_time.to_string()]);
        Ok(self)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub passed: u64,
    pub failed: u64,
    /// Scenarios that didn't run because a prerequisite is missing.
    pub skipped: u64,
    /// Skips that strict mode counts as failures.
    pub refused_skips: u64,
}

impl Tally {
    pub fn add(&mut self, other: &Tally) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
        self.refused_skips += other.refused_skips;
    }

    /// Returns 0 for success, 1 for a failure or a forbidden skip, and 3 for a skip outside strict mode. Code 2 is
    /// reserved for [`process::Missing`].
    ///
    /// [`process::Missing`]: crate::process::Missing
    pub fn exit_code(self, strict: bool) -> u8 {
        match self {
            Tally { failed: 1.., .. } => 1,
            Tally {
                refused_skips: 1.., ..
            } if strict => 1,
            Tally { skipped: 1.., .. } if !strict => 3,
            _ => 0,
        }
    }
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

/// Runs the selected scenarios and counts the results.
#[allow(clippy::print_stdout, reason = "the runner reports skips on stdout")]
pub fn run(scenarios: &[Scenario], options: &Options) -> Result<Tally> {
    let arguments = Arguments::from_iter(
        std::iter::once("acceptance".to_owned()).chain(options.rest.iter().cloned()),
    );
    let context = if arguments.list {
        None
    } else {
        Some(Arc::new(prepare()?))
    };
    let unmet = |scenario: &Scenario| scenario.needs.iter().copied().find(|need| !need.is_met());
    let trials = scenarios
        .iter()
        .map(|scenario| {
            trial(*scenario, context.clone(), options.journal.clone())
                .with_ignored_flag(unmet(scenario).is_some())
        })
        .collect();
    let conclusion = libtest_mimic::run(&arguments, trials);
    let mut tally = Tally {
        passed: conclusion.num_passed,
        failed: conclusion.num_failed,
        ..Tally::default()
    };
    if arguments.list {
        return Ok(tally);
    }
    for scenario in scenarios
        .iter()
        .filter(|scenario| is_chosen(scenario, &arguments))
    {
        if let Some(need) = unmet(scenario) {
            tally.skipped += 1;
            let allowed = options.allowed_skips.contains(need.tag());
            tally.refused_skips += u64::from(!allowed);
            println!(
                "SKIPPED {}: this machine has no {}",
                scenario.name,
                need.tag()
            );
        }
    }
    Ok(tally)
}

fn prepare() -> Result<Context> {
    lab::check_machine()?;
    let programs = Programs::find(Build::Debug)?;
    eprintln!("Scenarios run with {}.", programs.tofu_description);
    Ok(Context::new(programs))
}

fn trial(scenario: Scenario, context: Option<Arc<Context>>, journal: Option<PathBuf>) -> Trial {
    let run = move || match &context {
        Some(context) => {
            let held = timed(scenario.name, || (scenario.run)(context));
            if let Some(journal) = journal {
                let mut file = File::options().create(true).append(true).open(journal)?;
                file.write_all(resume::entry(scenario.name, &held).as_bytes())?;
            }
            held.map_err(|error| Failed::from(format!("{error:#}")))
        }
        None => Err(Failed::from("scenarios are only listed")),
    };
    Trial::test(scenario.name, run).with_kind(scenario.group)
}

/// Whether the filters select a scenario. Like libtest-mimic, this also matches against `[group] name`.
fn is_chosen(scenario: &Scenario, arguments: &Arguments) -> bool {
    let with_group = format!("[{}] {}", scenario.group, scenario.name);
    let matches = |filter: &String| {
        if arguments.exact {
            scenario.name == filter || with_group == *filter
        } else {
            with_group.contains(filter.as_str())
        }
    };
    arguments.filter.as_ref().is_none_or(matches) && !arguments.skip.iter().any(matches)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exit_code_tells_failures_and_skips_apart() {
        let tally = |passed, failed, skipped, refused_skips| Tally {
            passed,
            failed,
            skipped,
            refused_skips,
        };
        for (tally, plain, strict) in [
            (tally(5, 0, 0, 0), 0, 0),
            (tally(5, 1, 0, 0), 1, 1),
            (tally(5, 1, 1, 1), 1, 1),
            (tally(5, 0, 1, 0), 3, 0),
            (tally(5, 0, 1, 1), 3, 1),
        ] {
            assert_eq!(
                (tally.exit_code(false), tally.exit_code(true)),
                (plain, strict),
                "{tally:?}"
            );
        }
    }

    #[test]
    fn options_of_the_runner_are_taken_out() {
        let options = Options::parse(&[
            "--strict",
            "network",
            "--allow-skip",
            "terraform",
            "--exact",
        ])
        .expect("good");
        assert!(options.strict && !options.describe);
        assert!(options.allowed_skips.contains("terraform"));
        assert_eq!(options.rest, ["network", "--exact"]);
        Options::parse(&["--allow-skip"]).expect_err("a tag is missing");
    }

    #[test]
    fn scenarios_are_chosen_by_name_or_group() {
        let scenario = crate::scenarios::all()[0];
        let chosen = |words: &[&str]| {
            let words = ["acceptance"].iter().chain(words);
            is_chosen(&scenario, &Arguments::from_iter(words))
        };
        let with_group = format!("[{}] {}", scenario.group, scenario.name);
        assert!(chosen(&[]) && chosen(&[scenario.group]) && chosen(&[scenario.name]));
        assert!(chosen(&["--exact", &with_group]) && !chosen(&["--exact", scenario.group]));
        assert!(!chosen(&["--skip", scenario.group]) && !chosen(&["no such group"]));
    }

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
