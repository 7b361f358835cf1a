//! Tests that an app's secrets reach its workloads, and are stored only in the fleet project.

mod file;

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::provider_for;
use crate::lab::{Lab, VERSION_1};
use crate::observer::Observer;
use crate::scenario::{Context, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_secret_reaches_the_workload_and_no_file",
        proves: "A write-only secret reaches the workload's environment. It is in no state, plan, log or fleet entry \
                 except `secret.*`. Only a new secret version starts a rollout.",
        group: "secrets",
        needs: &[],
        seconds: 25,
        tier: Tier::Smoke,
        run: nowhere_else,
    },
    Scenario {
        name: "a_printed_secret_is_redacted",
        proves: "A failing health check prints the secret, and the error and the state redact it. The old workload \
                 keeps serving. Retrying the same secret version uses the stored value.",
        group: "secrets",
        needs: &[],
        seconds: 25,
        tier: Tier::Scenarios,
        run: printed,
    },
    Scenario {
        name: "each_machine_has_secrets_of_its_own",
        proves: "A machine's own secrets override the shared ones, on one member and on three. A new \
                 `node_secrets_wo_version` replaces the workloads on all machines.",
        group: "secrets",
        needs: &[],
        seconds: 40,
        tier: Tier::Scenarios,
        run: of_machines,
    },
    Scenario {
        name: "a_changed_secret_of_the_file_restarts_only_its_apps",
        proves: "A plan needs only the passphrase. `homelabctl secret set` restarts the apps of that secret, and a new \
                 passphrase none. No value reaches the state, a saved plan or another file.",
        group: "secrets",
        needs: &[],
        seconds: 40,
        tier: Tier::Test,
        run: file::restarts_its_apps,
    },
    Scenario {
        name: "mistakes_leave_the_secrets_file_unchanged",
        proves: "A wrong passphrase, a damaged or lost file and a bad command change nothing. Two commands at once \
                 both keep their secret.",
        group: "secrets",
        needs: &[],
        seconds: 10,
        tier: Tier::Scenarios,
        run: file::survives_mistakes,
    },
];

/// The secret's initial value. It must not appear in OpenTofu's state, plan or log.
const FIRST: &str = "correct-horse-battery";
const SECOND: &str = "staple-was-that-a-horse";

const VARIABLE: &str = "variable \"token\" {\n  type      = string\n  ephemeral = true\n}\n";

/// Returns the HCL of an app. `version` is the HCL of its secret attributes, such as `secrets_wo_version`.
fn app(name: &str, replicas: &str, version: &str, more: &str) -> String {
    format!(
        r#"
resource "homelab_app" "{name}" {{
  name     = "{name}"
  type     = "generic-stateless"
  replicas = "{replicas}"
  image    = {{ alias = "{VERSION_1}" }}
  {version}
  {more}
}}
"#
    )
}

const HEALTHY: &str =
    "health = { check = { running = {} }, min_healthy_time = \"1s\", healthy_deadline = \"30s\" }";

fn version(number: u32) -> String {
    format!("secrets_wo = {{ TOKEN = var.token }}\n  secrets_wo_version = {number}")
}

fn nowhere_else(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let fleet = "validate-secret";
    let mut workspace = context.workspace("secret")?;
    let block = provider_for(&lab, fleet) + VARIABLE;
    let program = |number: u32| block.clone() + &app("secret", "1", &version(number), HEALTHY);
    let trace = workspace.folder().join("trace.log");
    workspace.set("TF_LOG", "trace");
    workspace.set("TF_LOG_PATH", &trace.display().to_string());

    workspace.set("TF_VAR_token", FIRST);
    workspace.main(&program(1))?;
    workspace.expect_changes()?;
    expect_no_stored_secret(&workspace)?;
    workspace
        .run(&["apply", "-no-color", "plan"])?
        .succeeded()?;
    ensure!(
        token(&observer, "secret-g0")? == FIRST,
        "the workload lacks the first secret"
    );
    expect_no_stored_secret(&workspace)?;
    expect_stored_secrets(&observer, fleet, &[("secret.secret.r1", FIRST)])?;

    // Changing a secret without changing its version gives an empty plan, because the state doesn't store the secret.
    workspace.set("TF_VAR_token", SECOND);
    workspace.expect_empty_plan()?;

    workspace.deploy(&program(2))?;
    ensure!(
        token(&observer, "secret-g1")? == SECOND,
        "the workload lacks the second secret"
    );
    expect_no_stored_secret(&workspace)?;
    // The previous generation's secret stays stored too.
    expect_stored_secrets(
        &observer,
        fleet,
        &[("secret.secret.r1", FIRST), ("secret.secret.r2", SECOND)],
    )?;
    workspace.expect_empty_plan()?;

    // An unrelated change uses the stored secret, not the current value of the variable.
    workspace.set("TF_VAR_token", FIRST);
    let labelled = format!("{HEALTHY}\n  workload = {{ environment = {{ LEVEL = \"info\" }} }}");
    workspace.deploy(&(block.clone() + &app("secret", "1", &version(2), &labelled)))?;
    ensure!(
        token(&observer, "secret-g2")? == SECOND,
        "the workload lacks the stored secret"
    );
    expect_stored_secrets(&observer, fleet, &[("secret.secret.r2", SECOND)])?;

    workspace.deploy(&(block + &app("secret", "1", "", HEALTHY)))?;
    let without = observer.get("/1.0/instances/secret-g3")?;
    ensure!(
        without["config"]["environment.TOKEN"].is_null(),
        "{without}"
    );
    workspace.destroy_after_empty_plan()?;
    expect_no_stored_secret(&workspace)?;
    expect_stored_secrets(&observer, fleet, &[])
}

fn printed(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let fleet = "validate-printed";
    let mut workspace = context.workspace("printed")?;
    let block = provider_for(&lab, fleet) + VARIABLE;
    // This health check prints the secret, and passes only if the secret is as long as `FIRST`.
    let check = format!(
        "health = {{ check = {{ exec = {{ command = [\"/bin/sh\", \"-c\", \"echo got $TOKEN; test $${{#TOKEN}} = {}\"] }} }}, \
         min_healthy_time = \"1s\", healthy_deadline = \"4s\" }}",
        FIRST.len()
    );
    let program = |number: u32| block.clone() + &app("printed", "1", &version(number), &check);
    workspace.set("TF_VAR_token", FIRST);
    workspace.deploy(&program(1))?;
    workspace.set("TF_VAR_token", SECOND);
    workspace.main(&program(2))?;
    workspace
        .apply_fails_with("the health command ended with 1: got (secret)")?
        .says_not(SECOND)?;
    // A refresh copies the failed apply's error into `last_error` in the state.
    workspace.run(&["refresh", "-no-color"])?.succeeded()?;
    let state = workspace.attributes("homelab_app.printed")?;
    let error = state["last_error"].as_str().unwrap_or_default();
    ensure!(error.contains("got (secret)"), "{error}");
    ensure!(
        token(&observer, "printed-g0")? == FIRST,
        "the serving workload's secret has changed"
    );
    expect_stored_secrets(
        &observer,
        fleet,
        &[("secret.printed.r1", FIRST), ("secret.printed.r2", SECOND)],
    )?;

    // `FIRST` would pass the health check. But the secret's version is unchanged, so the apply reuses `SECOND`.
    workspace.set("TF_VAR_token", FIRST);
    workspace.apply_fails_with("got (secret)")?;
    workspace.deploy(&program(3))?;
    workspace.destroy_after_empty_plan()?;
    expect_stored_secrets(&observer, fleet, &[])
}

fn of_machines(context: &Context) -> Result<()> {
    for (name, lab) in [
        ("own-one", context.single()?),
        ("own-all", context.cluster()?),
    ] {
        on_each(context, name, &lab).with_context(|| name.to_owned())?;
    }
    Ok(())
}

fn on_each(context: &Context, name: &str, lab: &Lab) -> Result<()> {
    let observer = lab.observer();
    let machines = machines(&observer)?;
    let workspace = context.workspace(name)?;
    let fleet = format!("validate-{name}");
    let block = provider_for(lab, &fleet);
    let program = |number: u32| {
        let each: Vec<String> = machines
            .iter()
            .map(|machine| format!("{machine} = {{ TOKEN = \"of-{machine}-{number}\" }}"))
            .collect();
        let secrets = format!(
            "secrets_wo = {{ TOKEN = \"of-all\", SHARED = \"shared\" }}\n  secrets_wo_version = 1\n  \
             node_secrets_wo = {{ {} }}\n  node_secrets_wo_version = {number}",
            each.join(", ")
        );
        block.clone() + &app(name, "per-node", &secrets, HEALTHY)
    };
    for number in [1, 2] {
        workspace.deploy(&program(number))?;
        for machine in &machines {
            let workload = format!("{name}-{machine}-g{}", number - 1);
            let expected = format!("of-{machine}-{number}");
            let found = token(&observer, &workload)?;
            ensure!(found == expected, "{workload} has {found}");
            let keys = observer.instance(&workload)?["config"].take();
            ensure!(keys["environment.SHARED"] == "shared", "{keys}");
            ensure!(keys["cluster.evacuate"] == "stop", "{keys}");
        }
        workspace.expect_empty_plan()?;
    }
    workspace.destroy()?.succeeded().map(drop)
}

/// Returns the machine names that per-node apps use in this lab.
pub(super) fn machines(observer: &Observer) -> Result<Vec<String>> {
    let server = observer.get("/1.0")?["environment"].take();
    if server["server_clustered"] == false {
        let name = server["server_name"].as_str().context("a name")?;
        return Ok(vec![name.to_owned()]);
    }
    let members = observer.list("/1.0/cluster/members?recursion=1")?;
    let name = |member: &Value| member["server_name"].as_str().map(str::to_owned);
    members
        .iter()
        .map(|member| name(member).context("a name"))
        .collect()
}

/// Returns the value of `TOKEN` in the environment of a workload's init process.
fn token(observer: &Observer, workload: &str) -> Result<String> {
    let state = observer.instance_state(workload)?;
    let pid = state["pid"].as_u64().unwrap_or_default();
    let path = format!("/proc/{pid}/environ");
    let environment = fs::read(&path).with_context(|| format!("{path} of {workload}"))?;
    let environment = String::from_utf8_lossy(&environment);
    let found = environment
        .split('\0')
        .find_map(|variable| variable.strip_prefix("TOKEN="));
    found.map(str::to_owned).context("no TOKEN")
}

/// Checks that no secret is in the state, the plan or the trace log.
fn expect_no_stored_secret(workspace: &Workspace) -> Result<()> {
    let folder = workspace.folder();
    let mut texts = vec![
        ("the plan", workspace.plan_file()?.into_bytes()),
        ("the trace", fs::read(folder.join("trace.log"))?),
    ];
    for name in ["terraform.tfstate", "terraform.tfstate.backup"] {
        texts.push((name, fs::read(folder.join(name)).unwrap_or_default()));
    }
    let planned = workspace.run(&["show", "-json", "plan"])?.output;
    texts.push(("the plan as JSON", planned.into_bytes()));
    for (name, bytes) in texts {
        for text in with_decoded_base64(&String::from_utf8_lossy(&bytes)) {
            for secret in [FIRST, SECOND] {
                ensure!(!text.contains(secret), "{name} holds {secret}");
            }
        }
    }
    let trace = fs::read_to_string(folder.join("trace.log"))?;
    ensure!(
        trace.contains("homelab"),
        "the trace log has no provider output"
    );
    Ok(())
}

/// Returns the text together with its decoded base64 strings, such as the provider's private state.
pub(super) fn with_decoded_base64(text: &str) -> Vec<String> {
    use base64::Engine as _;
    let decoded = text
        .split('"')
        .filter(|word| word.len() > 40)
        .filter_map(|word| {
            let bytes = base64::prelude::BASE64_STANDARD.decode(word).ok()?;
            Some(String::from_utf8_lossy(&bytes).into_owned())
        });
    decoded.chain([text.to_owned()]).collect()
}

/// Checks that the fleet project holds exactly these secrets, and only in `secret.*` profiles.
fn expect_stored_secrets(
    observer: &Observer,
    fleet: &str,
    expected: &[(&str, &str)],
) -> Result<()> {
    let profiles = observer.list(&format!("/1.0/profiles?recursion=1&project={fleet}"))?;
    let mut found = Vec::new();
    for profile in &profiles {
        let name = profile["name"].as_str().unwrap_or_default();
        let text = profile.to_string();
        for secret in [FIRST, SECOND] {
            if text.contains(secret) {
                ensure!(name.starts_with("secret."), "{name} holds {secret}");
                found.push((name, secret));
            }
        }
        let known = !name.starts_with("secret.") || expected.iter().any(|(one, _)| *one == name);
        ensure!(known, "{name} is left");
    }
    found.sort_unstable();
    ensure!(found == expected, "expected {expected:?}, found {found:?}");
    Ok(())
}
