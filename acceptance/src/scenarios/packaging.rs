//! Tests that OpenTofu and the provider registries accept the output of `make install` and `make release`. The tests
//! pass a prebuilt provider to both commands, so nothing is compiled here.

mod install;
pub(super) mod installed;
mod mirror;
mod modules;
mod platforms;
mod refusals;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::process::{run, tool};
use crate::scenario::{Context, Need, Scenario, Tier, actionlint};
use crate::tofu::repository;
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "init_finds_an_installed_provider_and_locks_it",
        proves: "After make install, OpenTofu and Terraform find the provider and lock it. OpenTofu refuses another \
                 build until `homelabctl init --upgrade` has run.",
        group: "packaging",
        needs: &[Need::OpenTofu, Need::Terraform],
        seconds: 5,
        tier: Tier::Test,
        run: install::run_scenario,
    },
    Scenario {
        name: "a_release_has_the_files_that_registries_need",
        proves: "A release has correctly named archives, manifest, checksums and signatures. It is reproducible, and \
                 `tofu init` installs the provider from its archive. macOS gets the provider, and Windows only \
                 homelabctl.",
        group: "packaging",
        needs: &[],
        seconds: 15,
        tier: Tier::Test,
        run: release,
    },
    Scenario {
        name: "both_programs_install_a_release_from_its_mirror",
        proves: "OpenTofu and Terraform install the provider and a module through the protocols of a registry, and \
                 check the signature. Both refuse an altered archive and altered checksums.",
        group: "packaging",
        needs: &[Need::OpenTofu, Need::Terraform],
        seconds: 40,
        tier: Tier::Soak,
        run: mirror::both_programs,
    },
    Scenario {
        name: "an_invalid_release_is_refused",
        proves: "The release script names a wrong version, an unknown platform or signing key, and each missing cross \
                 tool, all at once. It never leaves out an architecture of Linux by itself.",
        group: "packaging",
        needs: &[],
        seconds: 1,
        tier: Tier::Test,
        run: refusals::release,
    },
    Scenario {
        name: "each_module_is_a_repository_that_stands_alone",
        proves: "Each module's repository has the standard files, working links, and no untracked file. Its examples \
                 are valid with modules from a registry. A reference into the checkout is refused.",
        group: "packaging",
        needs: &[Need::OpenTofu],
        seconds: 3,
        tier: Tier::Test,
        run: modules::standalone,
    },
    Scenario {
        name: "a_module_release_follows_the_published_history",
        proves: "The modules' commits are reproducible, the next version follows the published one, and a published \
                 version never changes.",
        group: "packaging",
        needs: &[],
        seconds: 2,
        tier: Tier::Test,
        run: modules::history,
    },
    Scenario {
        name: "the_workflows_pass_actionlint",
        proves: "actionlint finds no fault in the workflows for GitHub Actions.",
        group: "packaging",
        needs: &[Need::Actionlint],
        seconds: 1,
        tier: Tier::Test,
        run: workflows,
    },
    Scenario {
        name: "another_system_is_told_what_to_install",
        proves: "On a system other than Debian 12 or 13, the prerequisites name all missing tools at once.",
        group: "packaging",
        needs: &[],
        seconds: 1,
        tier: Tier::Test,
        run: refusals::other_system,
    },
];

const NETWORK: &str = "resource \"homelab_network\" \"wg\" {\n  name   = \"wg\"\n  kind   = \"overlay\"\n  cidr   = \"10.9.0.0/24\"\n  \
                       claims = { a = null }\n}\n";

/// Returns the command of a packaging script, set to use the provider under test instead of building one.
fn packaging(program: &str, context: &Context) -> Command {
    let mut command = tool(
        &repository()
            .join("packaging")
            .join(program)
            .to_string_lossy(),
        &[],
    );
    command.env("PREBUILT", context.programs.provider());
    // Debug builds are large, so compress them with the fastest setting.
    command.env("ZIPOPT", "-1").env("COMPRESSION", "1");
    // Ignore the release settings in the developer's own environment.
    for variable in [
        "VERSION",
        "TARGETS",
        "SIGNING_KEY",
        "PUBLISHED",
        "DIST",
        "PLUGINS",
        "BIN",
        "PREBUILT_HOMELABCTL",
        "PREBUILT_DEVICE",
    ] {
        command.env_remove(variable);
    }
    command
}

fn release(context: &Context) -> Result<()> {
    platforms::check(context)?;
    let mut workspace = context.workspace("packaging-release")?;
    let version = source_version()?;
    let platform = platform()?;
    let keys = Keys::generate(&workspace.folder().join("keys"))?;
    context.programs.agent()?;
    context.programs.homelabctl()?;
    let (first, second) = (
        workspace.folder().join("first"),
        workspace.folder().join("second"),
    );
    for dist in [&first, &second] {
        let mut releasing = packaging("release", context);
        releasing
            .env("VERSION", &version)
            .env("TARGETS", &platform)
            .env("PREBUILT_DEVICE", context.programs.device()?)
            .env("DIST", dist);
        releasing
            .env("SIGNING_KEY", Keys::OWNER)
            .env("GNUPGHOME", &keys.folder);
        run(&mut releasing)?;
    }
    let named = |ending: &str| format!("terraform-provider-homelab_{version}_{ending}");
    let (archive, manifest) = (named(&format!("{platform}.zip")), named("manifest.json"));
    let (sums, signature) = (named("SHA256SUMS"), named("SHA256SUMS.sig"));
    let operators = |ending: &str| format!("homelabctl_{version}_{ending}");
    let for_devices = ["deb", "oci.tar"].map(|ending| {
        format!(
            "homelab-device_{version}_{}.{ending}",
            platform.trim_start_matches("linux_")
        )
    });
    ensure!(
        names(&first)? == ["homelabctl", "modules", "provider"],
        "{:?} are there",
        names(&first)?
    );
    let (first_tools, second_tools) = (first.join("homelabctl"), second.join("homelabctl"));
    let (first, second) = (first.join("provider"), second.join("provider"));
    let operators_sums = operators("SHA256SUMS");
    let [package, image] = for_devices;
    let expected = [
        package,
        image,
        operators_sums.clone(),
        operators("SHA256SUMS.sig"),
        operators(&format!("{platform}.zip")),
    ];
    let found = names(&first_tools)?;
    ensure!(found == expected, "{found:?} are beside homelabctl");
    let found = names(&first)?;
    ensure!(
        found == [&*sums, &signature, &archive, &manifest],
        "a registry would get {found:?}"
    );

    let read: Value = serde_json::from_slice(&fs::read(first.join(&manifest))?)?;
    ensure!(
        read == json!({ "version": 1, "metadata": { "protocol_versions": ["6.0"] } }),
        "{read}"
    );
    let checked = run(tool("sha256sum", &["--check", "--strict", &sums]).current_dir(&first))?;
    ensure!(
        checked.lines().count() == 2,
        "not everything has a checksum: {checked}"
    );
    let armored = fs::read(first.join(&signature))?.starts_with(b"-----");
    ensure!(
        !armored,
        "the registries want the binary form of a signature"
    );
    let verifying = &["--batch", "--verify", &signature, &sums];
    run(tool("gpg", verifying)
        .env("GNUPGHOME", &keys.folder)
        .current_dir(&first))?;
    // The signature must not verify an altered file.
    let altered = [fs::read(second.join(&sums))?, b"\n".to_vec()].concat();
    fs::write(first.join("altered"), altered)?;
    let refuting = &[
        "--batch",
        "--status-fd=1",
        "--verify",
        &signature,
        "altered",
    ];
    let refuted = run(tool("gpg", refuting)
        .env("GNUPGHOME", &keys.folder)
        .current_dir(&first));
    let is_bad = |error: &anyhow::Error| error.to_string().contains("BADSIG");
    ensure!(
        refuted.as_ref().is_err_and(is_bad),
        "gpg should report a bad signature for the altered file: {refuted:?}"
    );
    let checked = run(tool("sha256sum", &["--check", &operators_sums]).current_dir(&first_tools))?;
    ensure!(
        checked.lines().count() == 3,
        "not everything has a checksum: {checked}"
    );
    let verifying = &["--batch", "--verify", &operators("SHA256SUMS.sig")];
    run(tool("gpg", verifying)
        .arg(&operators_sums)
        .env("GNUPGHOME", &keys.folder)
        .current_dir(&first_tools))?;
    for (one, other, same) in [
        (&first, &second, &archive),
        (&first, &second, &sums),
        (&first_tools, &second_tools, &operators_sums),
    ] {
        ensure!(
            fs::read(one.join(same))? == fs::read(other.join(same))?,
            "{same} differs the second time"
        );
    }

    let operators = first_tools.join(operators(&format!("{platform}.zip")));
    let unpacked = workspace.folder().join("operators");
    let (operators, to) = (operators.to_string_lossy(), unpacked.to_string_lossy());
    run(&mut tool("unzip", &["-q", &operators, "-d", &to]))?;
    expect_agent(&unpacked)?;
    let homelabctl = unpacked.join("homelabctl");
    let told = run(&mut tool(&homelabctl.to_string_lossy(), &["--version"]))?;
    ensure!(told.contains(&version), "homelabctl says {told}");

    // The same lock file must accept both the archive and its unpacked content.
    let (packed, unpacked) = (
        workspace.folder().join("packed"),
        workspace.folder().join("unpacked"),
    );
    let provider = "registry.opentofu.org/homelab-ops/homelab";
    fs::create_dir_all(packed.join(provider))?;
    fs::copy(first.join(&archive), packed.join(provider).join(&archive))?;
    let content = unpacked.join(format!("{provider}/{version}/{platform}"));
    fs::create_dir_all(&content)?;
    let (archive, content) = (first.join(&archive), content.to_string_lossy());
    run(&mut tool(
        "unzip",
        &["-q", &archive.to_string_lossy(), "-d", &content],
    ))?;
    expect_agent(Path::new(&*content))?;
    let built = Path::new(&*content).join(format!("terraform-provider-homelab_v{version}"));
    ensure!(
        fs::read(&built)? == fs::read(context.programs.provider())?,
        "{} is not the provider",
        built.display()
    );
    workspace.main(NETWORK)?;
    only_from(&mut workspace, &packed)?;
    expect_locked(&workspace)?;
    expect_addresses(&workspace)?;
    fs::remove_dir_all(workspace.folder().join(".terraform"))?;
    only_from(&mut workspace, &unpacked)?;
    workspace
        .run(&["init", "-no-color", "-lockfile=readonly"])?
        .succeeded()?;
    expect_addresses(&workspace)
}

fn expect_agent(folder: &Path) -> Result<()> {
    let image = folder.join(format!(
        "agent/homelab-agent_{}.tar.gz",
        std::env::consts::ARCH
    ));
    let files = run(tool("tar", &["-tzf"]).arg(image))?;
    ensure!(files.contains("rootfs/sbin/init"), "{files}");
    Ok(())
}

/// Makes OpenTofu install providers only from `mirror`.
fn only_from(workspace: &mut Workspace, mirror: &Path) -> Result<()> {
    let settings = format!(
        "provider_installation {{\n  filesystem_mirror {{ path = \"{}\" }}\n}}\n",
        mirror.display()
    );
    workspace.write("home/mirror.rc", &settings)?;
    let settings = workspace.folder().join("home/mirror.rc");
    workspace.set("TF_CLI_CONFIG_FILE", &settings.to_string_lossy());
    Ok(())
}

fn workflows(_: &Context) -> Result<()> {
    let folder = repository().join(".github/workflows");
    let files = names(&folder)?;
    ensure!(!files.is_empty(), "there are no workflows");
    run(Command::new(actionlint()).args(files).current_dir(folder)).map(drop)
}

/// Checks that a script has failed, and has given each of the reasons.
fn expect_refusal<T>(result: Result<T>, reasons: &[&str]) -> Result<()> {
    let error = result.err();
    let told = error.with_context(|| format!("expected a refusal with {reasons:?}"))?;
    for reason in reasons {
        ensure!(told.to_string().contains(reason), "no {reason:?} in {told}");
    }
    Ok(())
}

/// A temporary GPG signing key.
struct Keys {
    folder: PathBuf,
}

impl Keys {
    const OWNER: &str = "releases@example.org";

    fn generate(folder: &Path) -> Result<Keys> {
        fs::create_dir_all(folder)?;
        run(&mut tool("chmod", &["700", &folder.to_string_lossy()]))?;
        let keys = Keys {
            folder: folder.to_owned(),
        };
        let generating = &[
            "--batch",
            "--passphrase",
            "",
            "--quick-generate-key",
            Keys::OWNER,
            "rsa2048",
            "sign",
            "never",
        ];
        run(tool("gpg", generating).env("GNUPGHOME", folder))?;
        Ok(keys)
    }
}

impl Drop for Keys {
    /// Stops gpg-agent, which would otherwise outlive the run.
    fn drop(&mut self) {
        let ending = run(tool("gpgconf", &["--kill", "all"]).env("GNUPGHOME", &self.folder));
        if let Err(error) = ending {
            eprintln!("Ending gpg's agent failed: {error:#}");
        }
    }
}

fn expect_locked(workspace: &Workspace) -> Result<()> {
    workspace
        .run(&["init", "-no-color", "-input=false"])?
        .succeeded()?;
    let lock = fs::read_to_string(workspace.folder().join(".terraform.lock.hcl"))?;
    ensure!(
        lock.contains("registry.opentofu.org/homelab-ops/homelab") && lock.contains("\"h1:"),
        "the provider is not locked: {lock}"
    );
    Ok(())
}

fn expect_addresses(workspace: &Workspace) -> Result<()> {
    workspace.expect_changes()?;
    let planned = workspace.planned_change("homelab_network.wg")?["after"].take();
    ensure!(
        planned["assignments"] == json!({ "a": "10.9.0.2" }),
        "planned: {planned}"
    );
    Ok(())
}

/// Returns the workspace's package version.
fn source_version() -> Result<String> {
    let manifest = fs::read_to_string(repository().join("Cargo.toml"))?;
    let version = manifest
        .lines()
        .find_map(|line| line.strip_prefix("version = \""));
    Ok(version
        .context("Cargo.toml has no version")?
        .trim_end_matches('"')
        .to_owned())
}

/// Returns this machine's platform as provider registries name it, such as `linux_amd64`.
fn platform() -> Result<String> {
    match std::env::consts::ARCH {
        "x86_64" => Ok("linux_amd64".to_owned()),
        "aarch64" => Ok("linux_arm64".to_owned()),
        other => anyhow::bail!("no provider is built for {other}"),
    }
}

fn names(folder: &Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.sort();
    Ok(names)
}
