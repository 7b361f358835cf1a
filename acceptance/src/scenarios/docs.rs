//! Checks with OpenTofu that the examples and guides are valid, and that the reference pages match the provider's
//! schema.

mod mistakes;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::scenario::{Context, Scenario, Tier};
use crate::tofu::repository;
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "every_example_is_valid",
        proves: "Every example passes `tofu validate`, alone and with each of its import files, and passes `tofu fmt \
                 -check`.",
        group: "docs",
        needs: &[],
        seconds: 5,
        tier: Tier::Test,
        run: examples,
    },
    Scenario {
        name: "every_guide_is_valid",
        proves: "The code blocks of each guide and reference page, concatenated, pass `tofu validate`.",
        group: "docs",
        needs: &[],
        seconds: 2,
        tier: Tier::Test,
        run: guides,
    },
    Scenario {
        name: "reference_pages_match_the_schema",
        proves: "The reference pages list exactly the attributes and parameters that OpenTofu reads from the \
                 provider's schema.",
        group: "docs",
        needs: &[],
        seconds: 2,
        tier: Tier::Test,
        run: pages,
    },
    Scenario {
        name: "documented_pitfalls_are_real",
        proves: "The provider warns about a misspelled name in a nested attribute. OpenTofu refuses a provider block \
                 that depends on one of its own resources.",
        group: "docs",
        needs: &[],
        seconds: 1,
        tier: Tier::Test,
        run: warnings,
    },
    Scenario {
        name: "validate_explains_common_mistakes",
        proves: "Each mistake gets its cure. What an earlier release has applied gets only a warning, and no message repeats a password.",
        group: "docs",
        needs: &[],
        seconds: 8,
        tier: Tier::Test,
        run: mistakes::run,
    },
];

/// The `required_providers` block. Without it, OpenTofu would look for `homelab` in the default registry namespace.
const REQUIREMENT: &str = "terraform {\n  required_providers {\n    homelab = { source = \"homelab-ops/homelab\" }\n  }\n}\n";

fn examples(context: &Context) -> Result<()> {
    let root = repository().join("examples");
    let folders = folders(&root)?;
    ensure!(folders.len() >= 4, "examples are missing: {folders:?}");
    for (number, folder) in folders.iter().enumerate() {
        let workspace = context.workspace(&format!("docs-example-{number}"))?;
        let (imports, files): (Vec<PathBuf>, Vec<PathBuf>) = configurations(folder)?
            .into_iter()
            .partition(|file| name(file).starts_with("import-"));
        let mut text = String::new();
        for file in files {
            text.push_str(&fs::read_to_string(file)?);
        }
        expect_valid(&workspace, &text, &folder.display().to_string())?;
        for import in imports {
            workspace.write("import.tf", &fs::read_to_string(&import)?)?;
            expect_valid(&workspace, &text, &import.display().to_string())?;
        }
    }
    let workspace = context.workspace("docs-format")?;
    let root = root.display().to_string();
    workspace
        .run(&["fmt", "-check", "-recursive", "-no-color", &root])?
        .succeeded()
        .map(drop)
}

fn guides(context: &Context) -> Result<()> {
    let guides = fs::read_dir(repository().join("docs/guides"))?;
    let mut shown = 0;
    for (number, guide) in guides.enumerate() {
        let guide = guide?.path();
        let text = fs::read_to_string(&guide)?;
        let blocks = text.split("```terraform\n").skip(1);
        let configuration: String = blocks
            .filter_map(|block| block.split("```").next())
            .collect();
        if !configuration.is_empty() {
            let workspace = context.workspace(&format!("docs-guide-{number}"))?;
            if configuration.contains("file(\"keys/") {
                let homelabctl = context.programs.homelabctl()?;
                let keys = format!(
                    "{} cert new --name home --output keys && age-keygen | age-keygen -y >keys/recipient.txt",
                    homelabctl.display()
                );
                workspace.shell(&keys)?.succeeded()?;
            }
            if configuration.contains("file(\"nats.crt") {
                workspace
                    .shell(super::devices::guide::block(&text, "openssl req")?)?
                    .succeeded()?;
            }
            expect_valid(&workspace, &configuration, &guide.display().to_string())?;
            shown += 1;
        }
    }
    ensure!(shown > 0, "no guide shows a configuration");
    Ok(())
}

fn pages(context: &Context) -> Result<()> {
    let workspace = context.workspace("docs-pages")?;
    workspace.main("")?;
    let provider = workspace.schemas()?;
    expect_attributes("index", &provider["provider"])?;
    for (kind, folder) in [
        ("resource_schemas", "resources"),
        ("data_source_schemas", "data-sources"),
        ("ephemeral_resource_schemas", "ephemeral-resources"),
    ] {
        for (name, schema) in provider[kind].as_object().into_iter().flatten() {
            let short = name.trim_start_matches("homelab_");
            expect_attributes(&format!("{folder}/{short}"), schema)?;
        }
    }
    for (name, signature) in provider["functions"].as_object().into_iter().flatten() {
        let parameters = signature["parameters"].as_array().into_iter().flatten();
        let parameters = parameters.chain(signature.get("variadic_parameter"));
        let served: Vec<&str> = parameters
            .filter_map(|parameter| parameter["name"].as_str())
            .collect();
        let page = format!("functions/{name}");
        let listed = read_page(&page)?;
        let listed: Vec<&str> = names_after("1. `", &listed).collect();
        ensure!(
            listed == served,
            "{page} lists {listed:?}, and OpenTofu sees {served:?}"
        );
    }
    Ok(())
}

fn read_page(page: &str) -> Result<String> {
    let path = repository().join(format!("docs/{page}.md"));
    fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))
}

/// For each line that begins with `start`, returns the text between `start` and the next backtick.
fn names_after<'a>(start: &'a str, text: &'a str) -> impl Iterator<Item = &'a str> {
    text.lines()
        .filter_map(move |line| line.strip_prefix(start)?.split('`').next())
}

/// Checks two behaviours of OpenTofu that the docs describe. If a later version changes them, update the docs.
fn warnings(context: &Context) -> Result<()> {
    let workspace = context.workspace("docs-warnings")?;
    let app = |timeouts: &str| {
        format!(
            "resource \"homelab_app\" \"web\" {{\n  name     = \"web\"\n  type     = \"generic-stateless\"\n  replicas = 1\n  \
             image    = {{ alias = \"web/v1\" }}\n  timeouts = {timeouts}\n}}\n"
        )
    };
    workspace.main(&app("{ creat = \"1h\" }"))?;
    workspace
        .validate()?
        .succeeded()?
        .says("Did you mean `create`?")?;
    workspace.main(&app("{ create = \"soon\" }"))?;
    workspace.validate()?.failed()?.says("create")?;

    // Test only the guide's first HCL block, which OpenTofu must refuse. Another scenario validates the working block.
    let guide = fs::read_to_string(repository().join("docs/guides/reference-connections.md"))?;
    let refused = guide
        .split("```hcl\n")
        .nth(1)
        .and_then(|rest| rest.split("```").next());
    let refused = refused.context("the guide shows no block that is refused")?;
    let network = "resource \"homelab_network\" \"lan\" {\n  name   = \"lan\"\n  kind   = \"overlay\"\n  \
                   cidr   = \"10.9.0.0/24\"\n  claims = { a = null }\n}\n";
    workspace.main(&format!("{refused}{network}"))?;
    // OpenTofu lists the members of the cycle in random order.
    let said = workspace.validate()?.failed()?.says("Error: Cycle: ")?;
    said.says("homelab_network.lan")?.says("provider[")?;
    Ok(())
}

/// Checks that a page lists exactly the attributes of a schema, including nested ones.
fn expect_attributes(page: &str, schema: &Value) -> Result<()> {
    let text = read_page(page)?;
    let section = text.split("\n## Schema\n").nth(1).unwrap_or_default();
    let section = section.split("\n## ").next().unwrap_or_default();
    let mut listed: Vec<&str> = names_after("- `", section).collect();
    let mut served = Vec::new();
    attributes(&schema["block"]["attributes"], &mut served);
    listed.sort_unstable();
    served.sort_unstable();
    ensure!(!served.is_empty(), "{page} has no attributes");
    ensure!(
        listed == served,
        "{page} lists {listed:?}, and OpenTofu sees {served:?}"
    );
    Ok(())
}

fn attributes<'a>(of: &'a Value, names: &mut Vec<&'a str>) {
    for (name, attribute) in of.as_object().into_iter().flatten() {
        names.push(name);
        attributes(&attribute["nested_type"]["attributes"], names);
    }
}

fn expect_valid(workspace: &Workspace, text: &str, what: &str) -> Result<()> {
    let requirement = if text.contains("required_providers") {
        ""
    } else {
        REQUIREMENT
    };
    let text = with_local_modules(text);
    workspace.write("main.tf", &format!("{requirement}{text}"))?;
    if text.contains("module \"") {
        workspace.run(&["get", "-no-color"])?.succeeded()?;
    }
    workspace
        .validate()?
        .succeeded()
        .with_context(|| format!("{what} is not valid"))?;
    Ok(())
}

/// Rewrites module sources from the copies of `homelabctl init` to this checkout.
pub(super) fn with_local_modules(text: &str) -> String {
    text.replace(
        "\"./modules/",
        &format!("\"{}/modules/", repository().display()),
    )
}

/// Returns all folders at or below `root` that hold `.tf` files.
fn folders(root: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    if !configurations(root)?.is_empty() {
        found.push(root.to_owned());
    }
    for entry in fs::read_dir(root)? {
        let entry = entry?;
        // Skip hidden folders such as `.terraform`, which exist if a developer has run the example.
        if entry.file_type()?.is_dir() && !name(&entry.path()).starts_with('.') {
            found.extend(folders(&entry.path())?);
        }
    }
    Ok(found)
}

fn configurations(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "tf") {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

fn name(path: &Path) -> String {
    path.file_name()
        .map(|name| name.to_string_lossy().into_owned())
        .unwrap_or_default()
}
