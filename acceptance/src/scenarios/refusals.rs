//! Tests that a plan refuses invalid input at the right attribute. Each case is a small configuration in which a
//! comment marks the line that the diagnostic must point at.

mod first_volume;
mod strict;
mod successors;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;

use super::provider;
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "bad_networks_are_refused_at_their_attribute",
        proves: "Each invalid network fails the plan with an error at the faulty attribute.",
        group: "refusals",
        needs: &[],
        seconds: 10,
        tier: Tier::Test,
        run: networks,
    },
    Scenario {
        name: "bad_apps_are_refused_at_their_attribute",
        proves: "Each invalid app fails the plan with an error at the faulty attribute, without any request to Incus.",
        group: "refusals",
        needs: &[],
        seconds: 12,
        tier: Tier::Test,
        run: apps,
    },
    Scenario {
        name: "one_plan_reports_all_mistakes",
        proves: "A configuration with several mistakes gets all of their diagnostics in one plan.",
        group: "refusals",
        needs: &[],
        seconds: 1,
        tier: Tier::Test,
        run: all_at_once,
    },
    Scenario {
        name: "strict_refuses_lost_data_and_typos_but_no_destroy",
        proves: "An apply refuses an undeclared VOLUME, a renamed or lost volume and a typo, and leaves the app as it is. \
                 The printed consent works and restarts nothing. A destroy still works.",
        group: "refusals",
        needs: &[],
        seconds: 35,
        tier: Tier::Test,
        run: strict::data,
    },
    Scenario {
        name: "a_first_volume_gets_the_data_and_a_renamed_resource_is_refused",
        proves: "A new volume gets the files of the running workload, with owners, modes and links. A volume from a failed \
                 apply is refused. A resource that is renamed without `moved` keeps running.",
        group: "refusals",
        needs: &[Need::Incus7],
        seconds: 30,
        tier: Tier::Test,
        run: first_volume::run,
    },
    Scenario {
        name: "strict_refuses_an_upgrade_without_a_snapshot_and_a_changed_receiver",
        proves: "An apply refuses another image for two replicas with volumes, and another `notify_wo` under the same version.",
        group: "refusals",
        needs: &[Need::Incus7],
        seconds: 40,
        tier: Tier::Scenarios,
        run: strict::replicas_and_agent,
    },
    Scenario {
        name: "strict_refuses_to_remove_an_incusos_member",
        proves: "A removal and `-replace` fail until `allow_lockout` is applied.",
        group: "refusals",
        needs: &[],
        seconds: 40,
        tier: Tier::Scenarios,
        run: strict::lockout,
    },
    Scenario {
        name: "a_destroyed_app_returns_only_with_its_data",
        proves: "An apply refuses a destroyed app that returns with another name, stack or shared volume, or with a nested \
                 volume. It creates another program with the same `volumes`.",
        group: "refusals",
        needs: &[],
        seconds: 45,
        tier: Tier::Scenarios,
        run: successors::returning,
    },
    Scenario {
        name: "a_forced_replacement_renames_no_app_with_data",
        proves: "A rename with `create_before_destroy` and `-replace` fails, and the old app keeps running.",
        group: "refusals",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: successors::forced_rename,
    },
    Scenario {
        name: "a_taint_or_a_trigger_renames_no_app_with_data",
        proves: "An apply refuses a rename with its own or an inherited `create_before_destroy`, after a taint or with \
                 `replace_triggered_by`. A second app of the same program and a destroy still work.",
        group: "refusals",
        needs: &[],
        seconds: 45,
        tier: Tier::Scenarios,
        run: successors::unseen_rename,
    },
    Scenario {
        name: "a_plan_reports_a_replacement_that_creates_first",
        proves: "The plan of a replacement names the resource from which the app inherits `create_before_destroy`.",
        group: "refusals",
        needs: &[],
        seconds: 25,
        tier: Tier::Scenarios,
        run: successors::created_first,
    },
    Scenario {
        name: "a_destroyed_machine_returns_only_with_its_root_disk",
        proves: "An apply refuses an app with a kept root disk that returns under another name, until `start_without` \
                 names the disk.",
        group: "refusals",
        needs: &[],
        seconds: 25,
        tier: Tier::Scenarios,
        run: successors::returning_machine,
    },
    Scenario {
        name: "a_replaced_app_keeps_the_file_that_it_has_edited",
        proves: "After `-replace`, the app has its edit and the new content of another file. No rescue instance stays.",
        group: "refusals",
        needs: &[],
        seconds: 25,
        tier: Tier::Scenarios,
        run: successors::edited_file,
    },
    Scenario {
        name: "a_successor_with_a_wrong_tag_leaves_the_old_app_running",
        proves: "An apply doesn't destroy a renamed app whose new image is missing. A new app takes over the port of an \
                 app with data that the same apply destroys.",
        group: "refusals",
        needs: &[],
        seconds: 50,
        tier: Tier::Scenarios,
        run: successors::wrong_tag,
    },
];

/// Invalid lines whose error is reported at another attribute, as (line, attribute with the error). When two attributes
/// conflict, the provider reports the one that is easier to change.
const ELSEWHERE: &[(&str, &str)] = &[
    ("gateway = \"10.20.0.12\"", "claims"),
    (
        "claims = { a = null, b = null, c = null, d = null, e = null }",
        "static_range",
    ),
];

/// Marks the line that a diagnostic must point at.
const HERE: &str = "# here";

/// An attribute, an invalid value for it, and a word that the diagnostic must contain.
type Case = (&'static str, &'static str, &'static str);

const NETWORKS: &[Case] = &[
    ("cidr", r#""10.20.0.7/24""#, "10.20.0.0/24"),
    ("cidr", r#""fd00::/64""#, "IPv4"),
    ("cidr", r#""10.20.0.0""#, "10.20.0.0"),
    ("static_range", r#""10.20.1.10-10.20.1.20""#, "10.20.0.0/24"),
    ("static_range", r#""10.20.0.20-10.20.0.10""#, "10.20.0.20"),
    ("static_range", r#""10.20.0.10""#, "10.20.0.10"),
    ("gateway", r#""10.21.0.1""#, "10.21.0.1"),
    ("gateway", r#""10.20.0.0""#, "network"),
    ("gateway", r#""10.20.0.255""#, "broadcast"),
    ("gateway", r#""10.20.0.12""#, "10.20.0.12"),
    ("dns", r#"["one.one.one.one"]"#, "one.one.one.one"),
    (
        "claims",
        r#"{ a = "10.20.0.11", b = "10.20.0.11" }"#,
        "10.20.0.11",
    ),
    ("claims", r#"{ a = "10.30.0.11" }"#, "10.30.0.11"),
    ("claims", r#"{ a = "10.20.0.1" }"#, "gateway"),
    (
        "claims",
        r#"{ a = null, b = null, c = null, d = null, e = null }"#,
        "4",
    ),
    ("claims", r#"{ "Bad_Name" = null }"#, "Bad_Name"),
    (
        "claims",
        r#"{ "a234567890a234567890a234567890a234567890a23456789" = null }"#,
        "48",
    ),
    ("kind", r#""wan""#, "overlay"),
];

const APPS: &[Case] = &[
    ("name", r#""Bad_Name""#, "Bad_Name"),
    (
        "name",
        r#""a234567890a234567890a234567890a234567890a23456789""#,
        "48",
    ),
    ("replicas", "0", "0"),
    ("replicas", "-1", "-1"),
    ("replicas", r#""02""#, "02"),
    ("replicas", r#""many""#, "many"),
    ("replicas", r#""2.5""#, "2.5"),
    ("image", "{}", "alias"),
    (
        "image",
        r#"{ alias = "app/v1", fingerprint = "0123456789ab" }"#,
        "fingerprint",
    ),
    ("type", r#""generic-stateles""#, "generic-stateless"),
    (
        "health",
        r#"{ check = { running = {} }, min_healthy_time = "10m", healthy_deadline = "10m" }"#,
        "min_healthy_time",
    ),
    (
        "health",
        r#"{ check = { running = {} }, min_healthy_time = "20m" }"#,
        "min_healthy_time",
    ),
    (
        "health",
        r#"{ check = { running = {} }, min_healthy_time = "soon" }"#,
        "soon",
    ),
    (
        "health",
        r#"{ check = { running = {}, exec = { command = ["true"] } } }"#,
        "one",
    ),
    ("health", r#"{ check = {} }"#, "one"),
    ("health", r#"{ check = { http = { port = 0 } } }"#, "65535"),
    (
        "health",
        r#"{ check = { tcp = { port = 22.5 } } }"#,
        "65535",
    ),
    (
        "health",
        r#"{ check = { http = { port = 80, path = "health" } } }"#,
        "health",
    ),
    (
        "health",
        r#"{ check = { heartbeat_file = { path = "run/beat" } } }"#,
        "run/beat",
    ),
    ("timeouts", r#"{ create = "5 minutes" }"#, "5 minutes"),
];

fn network(attribute: &str, value: &str) -> String {
    let good = [
        ("name", r#""lan""#),
        ("kind", r#""lan""#),
        ("cidr", r#""10.20.0.0/24""#),
        ("gateway", r#""10.20.0.1""#),
        ("dns", r#"["10.20.0.1"]"#),
        ("static_range", r#""10.20.0.10-10.20.0.13""#),
        ("claims", r#"{ z = "10.20.0.12" }"#),
    ];
    resource("homelab_network", &good, attribute, Some(value))
}

fn app(attribute: &str, value: Option<&str>) -> String {
    let good = [
        ("name", r#""web""#),
        ("type", r#""generic-stateless""#),
        ("replicas", "2"),
        ("image", r#"{ alias = "app/v1" }"#),
    ];
    resource("homelab_app", &good, attribute, value)
}

/// Renders a valid resource with one attribute replaced or omitted, and marks the line of the expected diagnostic.
fn resource(kind: &str, good: &[(&str, &str)], attribute: &str, value: Option<&str>) -> String {
    let line = |name: &str, value: &str| format!("  {name} = {value}");
    let bad = value.map(|value| line(attribute, value));
    let elsewhere = ELSEWHERE
        .iter()
        .find(|(text, _)| bad.as_ref().is_some_and(|bad| bad.trim() == *text));
    let marked = elsewhere.map_or(attribute, |(_, name)| name);
    let others = good
        .iter()
        .filter(|(name, _)| *name != attribute)
        .map(|(name, value)| line(name, value));
    let mut lines = vec![format!("resource \"{kind}\" \"bad\" {{")];
    lines.extend(others.chain(bad));
    lines.push("}".to_owned());
    let start = format!("  {marked} = ");
    // A missing attribute is reported at the first line of its block.
    let line = lines
        .iter()
        .position(|line| line.starts_with(&start))
        .unwrap_or(0);
    lines[line] = format!("{} {HERE}", lines[line]);
    lines.join("\n")
}

fn networks(context: &Context) -> Result<()> {
    let workspace = context.workspace("refusals-networks")?;
    let programs = NETWORKS
        .iter()
        .map(|(attribute, value, word)| (network(attribute, value), *word));
    refuse_all(&workspace, programs.collect())
}

fn apps(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let proxy = context.proxy("refusals-apps", &lab)?;
    let workspace = context.workspace("refusals-apps")?;
    let block = provider(&[proxy.endpoint()], "validate-refusals");
    let mut programs: Vec<(String, &str)> = APPS
        .iter()
        .map(|(attribute, value, word)| (format!("{block}{}", app(attribute, Some(value))), *word))
        .collect();
    programs.push((format!("{block}{}", app("replicas", None)), "replicas"));
    for endpoint in [
        "http://10.0.0.1:8443",
        "10.0.0.1:8443",
        "unix:relative/socket",
        "",
    ] {
        let block = format!("provider \"homelab\" {{\n  endpoints = [\"{endpoint}\"] {HERE}\n}}\n");
        programs.push((
            format!("{block}{}", app("replicas", Some("1")).replace(HERE, "")),
            "https://",
        ));
    }
    refuse_all(&workspace, programs)?;
    ensure!(
        proxy.seen().is_empty(),
        "the plans sent requests to Incus: {:?}",
        proxy.seen()
    );
    Ok(())
}

fn all_at_once(context: &Context) -> Result<()> {
    let workspace = context.workspace("refusals-all")?;
    workspace.main(
        r#"
resource "homelab_network" "bad" {
  name         = "lan"
  cidr         = "10.20.0.0/24"
  gateway      = "10.20.0.255"
  dns          = ["nobody"]
  static_range = "10.20.0.20-10.20.0.10"
  claims       = { Bad = null, worse_ = null }
}
"#,
    )?;
    let found = diagnostics(&workspace)?;
    let told: Vec<String> = found.iter().map(Value::to_string).collect();
    for word in ["broadcast", "nobody", "10.20.0.20", "Bad", "worse_"] {
        ensure!(
            told.iter().any(|text| text.contains(word)),
            "no diagnostic contains {word}: {told:#?}"
        );
    }
    ensure!(
        found.len() >= 5,
        "fewer diagnostics than mistakes: {told:#?}"
    );
    Ok(())
}

fn refuse_all(workspace: &Workspace, programs: Vec<(String, &str)>) -> Result<()> {
    let wrong: Vec<String> = programs
        .iter()
        .filter_map(|(program, word)| {
            refuse(workspace, program, word)
                .err()
                .map(|error| format!("{error:#}\n{program}\n"))
        })
        .collect();
    ensure!(
        wrong.is_empty(),
        "{} of {} cases:\n{}",
        wrong.len(),
        programs.len(),
        wrong.join("\n")
    );
    Ok(())
}

/// Checks that the plan fails at the marked line, with a diagnostic that contains `word`.
fn refuse(workspace: &Workspace, program: &str, word: &str) -> Result<()> {
    workspace.main(program)?;
    let text = std::fs::read_to_string(workspace.folder().join("main.tf"))?;
    let marked = text
        .lines()
        .position(|line| line.ends_with(HERE))
        .context("no line is marked")? as u64
        + 1;
    let found = diagnostics(workspace)?;
    ensure!(
        !found.is_empty(),
        "the plan accepted the invalid configuration"
    );
    for diagnostic in &found {
        ensure!(
            diagnostic["range"]["start"]["line"] == marked,
            "the diagnostic does not point at line {marked}: {diagnostic}"
        );
    }
    let told = found
        .iter()
        .map(|found| format!("{} {}", found["summary"], found["detail"]))
        .collect::<String>();
    ensure!(
        told.contains(word),
        "no diagnostic contains {word:?}: {told}"
    );
    Ok(())
}

/// Runs a plan and returns its error diagnostics.
fn diagnostics(workspace: &Workspace) -> Result<Vec<Value>> {
    let run = workspace.run(&["plan", "-json", "-input=false"])?;
    let mut found = Vec::new();
    for line in run.output.lines().filter(|line| line.starts_with('{')) {
        let mut line: Value = serde_json::from_str(line)?;
        if line["@level"] == "error" {
            found.push(line["diagnostic"].take());
        }
    }
    if found.is_empty() && run.code != Some(0) {
        bail!("a failure without a diagnostic: {}", run.describe());
    }
    Ok(found)
}
