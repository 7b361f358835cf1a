//! Tests the repositories that `packaging/modules` writes: their content, and their history across two releases.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::{expect_refusal, names, source_version};
use crate::process::{run, tool};
use crate::scenario::Context;
use crate::tofu::repository;
use crate::workspace::Workspace;

const MODULES: [&str; 4] = ["cluster", "fleet", "nats", "proxy"];

const GITHUB: &str = "https://github.com/homelab-ops/";

pub(super) fn standalone(context: &Context) -> Result<()> {
    let workspace = context.workspace("packaging-modules")?;
    let checkout = Checkout::copy(&workspace)?;
    let untracked = "examples/three/break-glass.key";
    workspace.write(&format!("checkout/modules/fleet/{untracked}"), "secret")?;
    let written = checkout.write("written", None)?;
    let tag = format!("v{}", source_version()?);
    ensure!(names(&written)? == MODULES.map(name), "{written:?}");
    for module in MODULES {
        let folder = written.join(name(module));
        let files = git(&folder, &["ls-tree", "-r", "--name-only", &tag])?;
        for file in "LICENSE README.md main.tf outputs.tf variables.tf versions.tf".split(' ') {
            ensure!(files.lines().any(|one| one == file), "{module}: {files}");
        }
        ensure!(!files.contains(untracked), "{module} publishes a key");
        let readme = fs::read_to_string(folder.join("README.md"))?;
        ensure!(
            readme.contains(&format!("\"homelab-ops/{module}/homelab\""))
                && !readme.contains("?ref="),
            "the README of {module} should take it from the registry: {readme}"
        );
        expect_working_links(&readme, &written, &tag)?;
    }
    workspace
        .run(&["fmt", "-check", "-recursive", "-diff", "written"])?
        .succeeded()?;
    expect_valid_examples(context, &workspace, &written)?;

    let outside = "module \"other\" {\n  source = \"../proxy\"\n}\n";
    workspace.write("checkout/modules/fleet/versions.tf", outside)?;
    let refused = checkout.write("refused", None);
    expect_refusal(refused, &["modules/fleet/versions.tf:2:"])?;
    ensure!(!workspace.folder().join("refused").exists(), "a leftover");
    Ok(())
}

/// Checks that each link is absolute, and that those into our repositories name a file of this version.
fn expect_working_links(readme: &str, written: &Path, tag: &str) -> Result<()> {
    for rest in readme.split("](").skip(1) {
        let link = rest.split([')', '#']).next().unwrap_or_default();
        ensure!(link.is_empty() || link.starts_with("https://"), "{link}");
        let Some(ours) = link.strip_prefix(GITHUB) else {
            continue;
        };
        let [name, _, version, path @ ..] = &Vec::from_iter(ours.split('/'))[..] else {
            anyhow::bail!("{link} names no version");
        };
        let root = match *name {
            "terraform-provider-homelab" => repository().to_owned(),
            module => written.join(module),
        };
        let exists = root.join(path.join("/")).exists();
        ensure!(*version == tag && exists, "{link} leads nowhere");
    }
    Ok(())
}

/// Validates a copy of each example. Its modules come from a registry of static files, which points to the tags.
fn expect_valid_examples(context: &Context, workspace: &Workspace, written: &Path) -> Result<()> {
    let version = source_version()?;
    for module in MODULES {
        let api = format!("registry/homelab-ops/{module}/homelab");
        fs::create_dir_all(workspace.folder().join(&api).join(&version))?;
        let versions = json!({ "modules": [{ "versions": [{ "version": version }] }] });
        workspace.write(&format!("{api}/versions"), &versions.to_string())?;
        let download = json!({ "location": git_url(written, module)? });
        workspace.write(&format!("{api}/{version}/download"), &download.to_string())?;
    }
    let settings = fs::read_to_string(workspace.folder().join("home/tofu.rc"))?;
    let host = "host \"registry.opentofu.org\" {\n  services = { \"modules.v1\" = \"http://127.0.0.1/\" }\n}\n";
    workspace.write("home/tofu.rc", &format!("{settings}{host}"))?;
    let script = r#"
        ip link set lo up
        busybox httpd -p 127.0.0.1:80 -h registry
        for example in written/*/examples/*; do
            copy=$(mktemp -d -p .)
            cp -R "$example"/. "$copy"
            "$2" cert new --name home --output "$copy"
            "$1" -chdir="$copy" get -no-color
            "$1" -chdir="$copy" validate -no-color
        done"#;
    workspace.write("examples.sh", script)?;
    // The server ends with the process namespace.
    let validating = format!(
        "unshare --net --pid --fork --kill-child sh -e examples.sh {} {}",
        context.programs.tofu.display(),
        context.programs.homelabctl()?.display()
    );
    let told = workspace.shell(&validating)?.succeeded()?;
    told.says_all(&[
        &format!("homelab-ops/fleet/homelab {version}"),
        &format!("homelab-ops/cluster/homelab {version}"),
    ])
    .map(drop)
}

pub(super) fn history(context: &Context) -> Result<()> {
    let workspace = context.workspace("packaging-history")?;
    let checkout = Checkout::copy(&workspace)?;
    let server = workspace.folder().join("server");
    let url = format!("file://{}", server.display());
    expect_refusal(checkout.write("none", Some(&url)), &["create it empty"])?;
    for module in MODULES {
        let bare = format!("server/{}.git", name(module));
        git(workspace.folder(), &["init", "--bare", &bare])?;
    }
    let push = |written: &Path| {
        let script = checkout.folder.join("packaging/push-modules");
        run(tool(&script.to_string_lossy(), &[]).arg(written).arg(&url))
    };
    let fleet = server.join("terraform-homelab-fleet.git");
    let commit = |name: &str| git(&fleet, &["rev-parse", name]);
    let version = source_version()?;

    push(&checkout.write("first", Some(&url))?)?;
    let first = commit(&format!("v{version}"))?;
    // The same source gives the same commit, and a repeated release changes nothing.
    push(&checkout.write("same", None)?)?;
    push(&checkout.write("again", Some(&url))?)?;
    ensure!(
        commit("main")? == first,
        "a repeated release added a commit"
    );

    git(&checkout.folder, &["rm", "-rf", "modules/fleet/tests"])?;
    let changed = checkout.write("changed", Some(&url));
    expect_refusal(changed, &["with other content"])?;
    let manifest = fs::read_to_string(checkout.folder.join("Cargo.toml"))?;
    let manifest = manifest.replace(&format!("\"{version}\""), "\"99.0.0\"");
    workspace.write("checkout/Cargo.toml", &manifest)?;
    let unrelated = push(&checkout.write("unrelated", None)?);
    expect_refusal(unrelated, &["write it again with PUBLISHED"])?;

    push(&checkout.write("second", Some(&url))?)?;
    for module in MODULES {
        let published = server.join(format!("{}.git", name(module)));
        let log = git(
            &published,
            &["log", "--format=%s %D", "--decorate-refs=refs/tags", "main"],
        )?;
        let expected = format!("Release 99.0.0 tag: v99.0.0\nRelease {version} tag: v{version}\n");
        ensure!(log == expected, "{module} has this history: {log}");
    }
    let files = git(&fleet, &["ls-tree", "--name-only", "v99.0.0"])?;
    ensure!(!files.contains("tests"), "a deleted folder stays: {files}");
    Ok(())
}

/// A git checkout with the files that `packaging/modules` reads, which a scenario may change.
struct Checkout {
    folder: PathBuf,
}

impl Checkout {
    fn copy(workspace: &Workspace) -> Result<Checkout> {
        let folder = workspace.folder().join("checkout");
        fs::create_dir(&folder)?;
        let files = [
            "-R",
            ".gitignore",
            "Cargo.toml",
            "LICENSE",
            "modules",
            "packaging",
        ];
        run(tool("cp", &files).arg(&folder).current_dir(repository()))?;
        git(&folder, &["init"])?;
        git(&folder, &["add", "."])?;
        Ok(Checkout { folder })
    }

    /// Writes the repositories into a folder beside the checkout, and returns that folder.
    fn write(&self, name: &str, published: Option<&str>) -> Result<PathBuf> {
        let written = self.folder.with_file_name(name);
        let script = self.folder.join("packaging/modules");
        let mut writing = tool(&script.to_string_lossy(), &[]);
        run(writing
            .arg(&written)
            .env("PUBLISHED", published.unwrap_or_default()))?;
        Ok(written)
    }
}

fn name(module: &str) -> String {
    format!("terraform-homelab-{module}")
}

/// Returns the `source` of this version of a module, from the repositories in `written`.
fn git_url(written: &Path, module: &str) -> Result<String> {
    let folder = written.join(name(module));
    let folder = folder.to_str().context("the path is not UTF-8")?;
    Ok(format!("git::file://{folder}?ref=v{}", source_version()?))
}

fn git(folder: &Path, arguments: &[&str]) -> Result<String> {
    run(tool("git", arguments).current_dir(folder))
}
