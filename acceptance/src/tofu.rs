//! Finds or builds OpenTofu and the programs under test.

pub mod earlier;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use anyhow::{Context, Result};
use tempfile::TempDir;

use crate::process::{Missing, run, tool};

/// The file name that OpenTofu looks for.
const PROVIDER: &str = "terraform-provider-homelab";

const HOMELABCTL: &str = "homelabctl";

const AGENT: &str = "homelab-agent";

/// The folder beside the provider in which it looks for the agent's images.
const AGENT_IMAGES: &str = "agent";

const DEVICE: &str = "homelab-device";

/// The file name of the toy provider, which exercises the features of `tfplugin`.
const TOY: &str = "terraform-provider-toy";

/// The cargo features that the toy provider needs.
const TOY_FEATURES: [&str; 2] = ["--features", "tfplugin/testing"];

const SIMULATOR: &str = "simulator";

/// The cargo profile of the programs under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Build {
    /// For scenarios: it checks for overflows, and builds ten times as fast.
    Debug,
    /// For benchmarks: the build of `make install`.
    Installed,
}

/// The programs under test for one run.
#[derive(Debug)]
pub struct Programs {
    /// The path of OpenTofu or Terraform.
    pub tofu: PathBuf,
    /// The version and origin of `tofu`, for the log.
    pub tofu_description: String,
    /// The temporary folder with copies of the programs and with the scenarios' workspaces.
    pub folder: TempDir,
    pub build: Build,
    /// The folder that gets each program when it is built. The scenarios of a run share it. `folder` has hard links.
    store: PathBuf,
}

impl Programs {
    /// Finds or builds OpenTofu, and builds the provider.
    pub fn find(build: Build) -> Result<Programs> {
        let (tofu, origin) = find_tofu()?;
        let version = run(&mut tool(&tofu.to_string_lossy(), &["version"]))?;
        // Search for the version line, because `tofu version` may print a warning about the CLI configuration first.
        let version = version
            .lines()
            .find(|line| line.contains(" v"))
            .unwrap_or("a program without a version");
        let description = format!("{version} ({origin}: {})", tofu.display());
        Ok(Programs {
            tofu_description: description,
            ..Programs::new(tofu, build, None)?
        })
    }

    /// Returns the programs of a scenario's process. `store` is the folder of the runner's programs.
    pub fn shared(store: &Path) -> Result<Programs> {
        Programs::new(find_tofu()?.0, Build::Debug, Some(store))
    }

    /// Returns the same programs, but with `program` (such as Terraform) in place of OpenTofu.
    pub fn with_host(&self, program: &Path) -> Result<Programs> {
        Programs::new(program.to_owned(), self.build, Some(&self.store))
    }

    fn new(tofu: PathBuf, build: Build, store: Option<&Path>) -> Result<Programs> {
        let folder =
            TempDir::with_prefix("validate-run-").context("creating a temporary folder")?;
        let programs = Programs {
            tofu_description: tofu.display().to_string(),
            store: store.unwrap_or(folder.path()).to_owned(),
            tofu,
            folder,
            build,
        };
        programs.on_demand(PROVIDER, || build_program(build, PROVIDER))?;
        Ok(programs)
    }

    pub fn provider(&self) -> PathBuf {
        self.folder.path().join(PROVIDER)
    }

    /// Returns the path of `homelabctl`, and builds it on first use.
    pub fn homelabctl(&self) -> Result<PathBuf> {
        self.on_demand(HOMELABCTL, || build_program(self.build, HOMELABCTL))
    }

    /// Returns the path of `homelab-device`, and builds it on first use.
    pub fn device(&self) -> Result<PathBuf> {
        self.on_demand(DEVICE, || build_program(self.build, DEVICE))
    }

    /// Builds the agent's image on first use, and puts the image in the folder that the provider searches.
    pub fn agent(&self) -> Result<()> {
        self.agent_program().map(drop)
    }

    /// Like [`Programs::agent`], and returns the path of the agent's program.
    pub fn agent_program(&self) -> Result<PathBuf> {
        let program = self.on_demand(AGENT, || build_program(self.build, AGENT))?;
        self.provide(AGENT_IMAGES, |images| {
            pack_agent(repository(), &program, images)
        })?;
        Ok(program)
    }

    /// Returns the path of the toy provider, and builds it on first use.
    pub fn toy(&self) -> Result<PathBuf> {
        self.on_demand(TOY, build_toy)
    }

    /// Returns the path of the simulator, and builds it on first use.
    pub fn simulator(&self) -> Result<PathBuf> {
        self.on_demand(SIMULATOR, build_simulator)
    }

    /// Builds all programs. Scenarios then never call cargo, so they don't wait for its lock.
    pub fn build_all(&self) -> Result<()> {
        self.homelabctl()?;
        self.device()?;
        self.toy()?;
        self.simulator()?;
        self.agent()
    }

    /// Returns a copy of a program, so that a rebuild doesn't affect running scenarios.
    fn on_demand(&self, name: &str, build: impl FnOnce() -> Result<PathBuf>) -> Result<PathBuf> {
        // Copy in a child process. If this process held the file open for writing, a concurrently forked child would
        // inherit it, and running the program would fail with ETXTBSY.
        self.provide(name, |copy| {
            run(tool("cp", &[]).arg(build()?).arg(copy)).map(drop)
        })
    }

    /// Returns the path of a file or folder in `folder`. If the store lacks it, `make` creates it at the given path.
    fn provide(&self, name: &str, make: impl FnOnce(&Path) -> Result<()>) -> Result<PathBuf> {
        let (stored, own) = (self.store.join(name), self.folder.path().join(name));
        let lock = File::create(stored.with_extension("lock"))?;
        lock.lock()?;
        if !stored.exists() {
            let unfinished = stored.with_extension("unfinished");
            make(&unfinished)?;
            fs::rename(unfinished, &stored)?;
        }
        if !own.exists() {
            run(tool("cp", &["--archive", "--link"]).arg(stored).arg(&own))?;
        }
        Ok(own)
    }
}

/// Packs the agent's image into `images`, with the script of the source tree `source`.
fn pack_agent(source: &Path, program: &Path, images: &Path) -> Result<()> {
    let mut packing = Command::new(source.join("packaging/agent-image"));
    packing.arg(program).arg(std::env::consts::ARCH).arg(images);
    run(&mut packing).context("packing the agent").map(drop)
}

pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .unwrap_or(Path::new("."))
}

pub fn on_path(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path)
        .map(|folder| folder.join(name))
        .find(|file| file.is_file())
}

/// Whether the scenarios run with OpenTofu. `TOFU` can name another program.
pub fn is_opentofu() -> bool {
    static ANSWER: OnceLock<bool> = OnceLock::new();
    *ANSWER.get_or_init(|| {
        let Some(given) = std::env::var_os("TOFU").filter(|given| !given.is_empty()) else {
            return true;
        };
        let told = run(&mut tool(&given.to_string_lossy(), &["version"]));
        told.is_ok_and(|told| told.contains("OpenTofu v"))
    })
}

/// Finds Terraform on the PATH, or where `acceptance/prerequisites` installs it.
pub fn terraform() -> Option<PathBuf> {
    let installed = repository().join("target/tofu/terraform");
    on_path("terraform").or(installed.is_file().then_some(installed))
}

/// Finds an OpenTofu or Terraform of version 1.12 or newer, which can import by identity.
pub fn with_identities() -> Option<PathBuf> {
    let kept = |name| Some(repository().join("target/tofu").join(name));
    let given = std::env::var_os("TOFU").map(PathBuf::from);
    let hosts = [
        given,
        on_path("tofu"),
        kept("tofu"),
        kept("terraform"),
        on_path("terraform"),
    ];
    let version = |host: &PathBuf| {
        let told = run(Command::new(host)
            .arg("version")
            .env("CHECKPOINT_DISABLE", "1"))
        .ok()?;
        let mut numbers = told.split_once(" v")?.1.split('.').map(str::parse::<u32>);
        numbers.next()?.ok().zip(numbers.next()?.ok())
    };
    hosts
        .into_iter()
        .flatten()
        .find(|host| version(host) >= Some((1, 12)))
}

fn find_tofu() -> Result<(PathBuf, &'static str)> {
    if let Some(given) = std::env::var_os("TOFU").filter(|given| !given.is_empty()) {
        return Ok((PathBuf::from(given), "given by TOFU"));
    }
    if let Some(found) = on_path("tofu") {
        return Ok((found, "found on the PATH"));
    }
    let kept = repository().join("target/tofu/tofu");
    if !kept.exists() {
        build_tofu(&kept)?;
    }
    Ok((kept, "kept by this repository"))
}

/// Builds the OpenTofu release that the Go module pins. This takes several minutes, once.
fn build_tofu(built: &Path) -> Result<()> {
    if on_path("go").is_none() {
        let missing = "tofu or micromamba on the PATH, or Go 1.27 or newer".to_owned();
        return Err(Missing(missing).into());
    }
    let _alone = crate::lab::lock("tofu")?;
    if built.exists() {
        return Ok(());
    }
    eprintln!("Building OpenTofu from source; this takes some minutes, once.");
    // Build under a temporary name, so that an interrupted build doesn't look finished.
    let unfinished = built.with_extension("unfinished");
    let mut build = tool("go", &["build", "-trimpath"]);
    // Without this flag, OpenTofu behaves like a development version.
    build.args([
        "-ldflags",
        "-s -w -X github.com/opentofu/opentofu/version.dev=no",
        "-o",
    ]);
    build
        .arg(&unfinished)
        .arg("github.com/opentofu/opentofu/cmd/tofu");
    run(build.current_dir(repository().join("acceptance/tofu"))).context("building OpenTofu")?;
    fs::rename(&unfinished, built).context("keeping OpenTofu")
}

/// Builds one of the product's programs. If `PROVIDER` names a prebuilt provider, takes the program from its folder
/// instead.
fn build_program(build: Build, name: &str) -> Result<PathBuf> {
    if let Some(given) = std::env::var_os("PROVIDER").filter(|given| !given.is_empty()) {
        let provider = PathBuf::from(given);
        return Ok(match name {
            PROVIDER => provider,
            _ => provider.with_file_name(name),
        });
    }
    if build == Build::Debug {
        return build_debug(name, &[]);
    }
    // Build all programs in one cargo call, as the install script does.
    let packages = [PROVIDER, HOMELABCTL, AGENT, DEVICE]
        .map(|name| ["--package", name])
        .concat();
    let mut build = cargo_command(&[&["--profile", "local"][..], &packages].concat());
    let wrapper = repository().join("packaging/static-agent");
    run(build.env("RUSTC_WORKSPACE_WRAPPER", wrapper)).context("building the programs")?;
    Ok(target().join("local").join(name))
}

/// Users never run the toy provider, so a debug build is enough.
fn build_toy() -> Result<PathBuf> {
    build_debug("tfplugin-toy", &TOY_FEATURES)
}

/// Builds the simulator with the debug profile, which is fast enough: listing 10,000 instances takes 50 ms.
fn build_simulator() -> Result<PathBuf> {
    build_debug(SIMULATOR, &[])
}

/// Builds a program with the debug profile, reusing the dependencies that `cargo test` has compiled.
///
/// Cargo reuses a dependency only if its features are the same, and the features depend on the selected targets. So
/// this selects the whole workspace and the test `tidy`, like the Makefile. It also selects the runner and the
/// provider. Without them, cargo would recompile the dependencies that they share with build scripts.
fn build_debug(program: &str, more: &[&str]) -> Result<PathBuf> {
    let selection = ["--workspace", "--test", "tidy", "--bin", program];
    let always = ["--bin", "acceptance", "--bin", PROVIDER];
    run(&mut cargo_command(
        &[&selection[..], &always, more].concat(),
    ))
    .with_context(|| format!("building {program}"))?;
    Ok(target().join("debug").join(program))
}

fn cargo_command(arguments: &[&str]) -> Command {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut build = Command::new(cargo);
    build.args(["build", "--quiet"]).args(arguments);
    build.current_dir(repository());
    build
}

/// Returns the path at which `acceptance/prerequisites` installs Docker Compose.
pub fn docker_compose() -> PathBuf {
    repository().join("target/tools/bin/docker-compose")
}

pub fn target() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| repository().join("target"), PathBuf::from)
}
