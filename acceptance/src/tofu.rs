//! Which OpenTofu runs, and the providers that it is given. All are built here when they are not at hand.
//!
//! Used once per run; `workspace.rs` then calls what was found. The lab is not needed for any of this.

pub mod earlier;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, OnceLock, PoisonError};

use anyhow::{Context, Result};
use tempfile::TempDir;

use crate::process::{Missing, run, tool};

/// The file name that OpenTofu looks for.
const PROVIDER: &str = "terraform-provider-homelab";

/// The operator's program.
const HOMELABCTL: &str = "homelabctl";

/// The program of the agent.
const AGENT: &str = "homelab-agent";

/// The same for the toy, the provider that shows what `tfplugin` can do.
const TOY: &str = "terraform-provider-toy";

/// What the toy needs.
const TOY_FEATURES: [&str; 2] = ["--features", "tfplugin/testing"];

/// An Incus in memory.
const SIMULATOR: &str = "simulator";

/// How the programs under test are built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Build {
    /// With the checks that only such a build has, and in a tenth of the time: what is asked is whether they are right.
    Debug,
    /// As users get them: what is asked is how fast they are.
    Release,
}

/// The programs under test, together for one run.
#[derive(Debug)]
pub struct Programs {
    /// OpenTofu, or another program that hosts providers.
    pub tofu: PathBuf,
    /// A sentence that says which one it is, and where it is from.
    pub told: String,
    /// A folder with nothing but the providers, and folders of scenarios below it.
    pub folder: TempDir,
    /// How they were built.
    pub build: Build,
    /// Held while one of the others is built and copied; which are there.
    built: Mutex<BTreeSet<&'static str>>,
}

impl Programs {
    /// Finds or builds OpenTofu, and builds the provider.
    pub fn find(build: Build) -> Result<Programs> {
        let (tofu, origin) = find_tofu()?;
        let provider = build_program(build, PROVIDER)?;
        let folder = tempfile::Builder::new()
            .prefix("validate-run-")
            .tempdir()
            .context("making a folder")?;
        // A copy, so that building again meanwhile changes nothing under a running scenario.
        let copy = folder.path().join(PROVIDER);
        fs::copy(&provider, &copy).with_context(|| format!("copying {}", provider.display()))?;
        let version = run(&mut tool(&tofu.to_string_lossy(), &["version"]))?;
        // A warning about the caller's own settings may come first.
        let version = version
            .lines()
            .find(|line| line.contains(" v"))
            .unwrap_or("a program without a version");
        Ok(Programs {
            told: format!("{version} ({origin}: {})", tofu.display()),
            tofu,
            folder,
            build,
            built: Mutex::default(),
        })
    }

    /// The same provider under another host.
    pub fn with_host(&self, program: &Path) -> Result<Programs> {
        let folder = tempfile::Builder::new()
            .prefix("validate-run-")
            .tempdir()
            .context("making a folder")?;
        fs::copy(self.provider(), folder.path().join(PROVIDER)).context("copying the provider")?;
        Ok(Programs {
            tofu: program.to_owned(),
            told: format!("{}", program.display()),
            folder,
            build: self.build,
            built: Mutex::default(),
        })
    }

    /// The provider's binary.
    pub fn provider(&self) -> PathBuf {
        self.folder.path().join(PROVIDER)
    }

    /// The operator's program, beside it. It is built when the first scenario asks for it.
    pub fn homelabctl(&self) -> Result<PathBuf> {
        self.on_demand(HOMELABCTL, || build_program(self.build, HOMELABCTL))
    }

    /// Puts the image of the agent where the provider looks for it. It is built when the first scenario asks for it.
    pub fn agent(&self) -> Result<()> {
        let images = self.folder.path().join("agent");
        let build = || {
            let program = build_program(self.build, AGENT)?;
            let packing = repository().join("packaging/agent-image");
            let mut packing = tool(&packing.to_string_lossy(), &[]);
            packing.arg(&program).arg(std::env::consts::ARCH);
            run(packing.arg(&images)).context("packing the agent")?;
            Ok(program)
        };
        self.on_demand(AGENT, build).map(drop)
    }

    /// The toy's binary, in the same way.
    pub fn toy(&self) -> Result<PathBuf> {
        self.on_demand(TOY, build_toy)
    }

    /// The simulator's binary, in the same way.
    pub fn simulator(&self) -> Result<PathBuf> {
        self.on_demand(SIMULATOR, build_simulator)
    }

    fn on_demand(
        &self,
        name: &'static str,
        build: impl FnOnce() -> Result<PathBuf>,
    ) -> Result<PathBuf> {
        let copy = self.folder.path().join(name);
        let mut built = self.built.lock().unwrap_or_else(PoisonError::into_inner);
        if !built.contains(name) {
            let program = build()?;
            // By another process: one that a scenario starts meanwhile would inherit a file that we still write, and the program
            // could not be run.
            run(tool("cp", &[]).arg(&program).arg(&copy))?;
            built.insert(name);
        }
        Ok(copy)
    }
}

/// The root of the repository.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .unwrap_or(Path::new("."))
}

/// A program on the PATH.
pub fn on_path(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path)
        .map(|folder| folder.join(name))
        .find(|file| file.is_file())
}

/// Whether the host of providers is OpenTofu; it is not when `TOFU` names another one.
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

/// A host that can import by identity: OpenTofu or Terraform 1.12, or newer.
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

/// Builds the release that `acceptance/tofu/go.mod` names. Several minutes, once.
fn build_tofu(built: &Path) -> Result<()> {
    if on_path("go").is_none() {
        let missing = "tofu or micromamba on the PATH, or Go 1.26.6 or newer".to_owned();
        return Err(Missing(missing).into());
    }
    let _alone = crate::lab::lock("tofu")?;
    if built.exists() {
        return Ok(());
    }
    eprintln!("Building OpenTofu from source; this takes some minutes, once.");
    // Under another name first: an interrupted build must not pass for a finished one.
    let unfinished = built.with_extension("unfinished");
    let mut build = tool("go", &["build", "-trimpath"]);
    // Without this variable OpenTofu takes itself for a development version and behaves like one.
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

/// Whether [`build_all`] has run.
static IS_BUILT: OnceLock<()> = OnceLock::new();

/// Builds all programs for debugging. After that no scenario calls cargo, so none has to wait while cargo checks the code.
pub fn build_all() -> Result<()> {
    let all = ["--workspace", "--test", "tidy", "--bins"];
    cargo_build(&[&all[..], &TOY_FEATURES].concat()).context("building the programs")?;
    IS_BUILT.get_or_init(|| ());
    Ok(())
}

/// The provider or the operator's program; `PROVIDER` names a provider that is built already, with the other one beside.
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
    // Both at once, as `packaging/install` does.
    let packages = [PROVIDER, HOMELABCTL, AGENT]
        .map(|name| ["--package", name])
        .concat();
    cargo_build(&[&["--release"][..], &packages].concat()).context("building the programs")?;
    Ok(target().join("release").join(name))
}

/// Unlike the provider it is not what users get, so that a debug build will do.
fn build_toy() -> Result<PathBuf> {
    build_debug("tfplugin-toy", &TOY_FEATURES)
}

/// A debug build lists ten thousand instances in a twentieth of a second.
fn build_simulator() -> Result<PathBuf> {
    build_debug(SIMULATOR, &[])
}

/// Which features dependencies get depends on everything that cargo is told to build. Told about the whole workspace and a
/// test, it takes the dependencies that `cargo test` has compiled, instead of compiling them again. The Makefile does the
/// same. `tidy` is a small test. The runner and the provider are always named, because cargo compiles a dependency of a build
/// script differently if no selected program uses it, too.
fn build_debug(program: &str, more: &[&str]) -> Result<PathBuf> {
    let selection = ["--workspace", "--test", "tidy", "--bin", program];
    let always = ["--bin", "acceptance", "--bin", PROVIDER];
    if IS_BUILT.get().is_none() {
        cargo_build(&[&selection[..], &always, more].concat())
            .with_context(|| format!("building {program}"))?;
    }
    Ok(target().join("debug").join(program))
}

fn cargo_build(arguments: &[&str]) -> Result<()> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut build = Command::new(cargo);
    build.args(["build", "--quiet"]).args(arguments);
    run(build.current_dir(repository())).map(drop)
}

/// Where this repository builds.
pub fn target() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| repository().join("target"), PathBuf::from)
}
