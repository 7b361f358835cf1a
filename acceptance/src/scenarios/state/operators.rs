//! Two operators, Alice and Bob, use one state. A proxy in front of Incus holds or kills Alice's apply at a write.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::backend::Backend;
use super::laptop::{self, PASSWORD, STATE_KEY, TOKEN, follow};
use super::search::{self, Secret};
use super::{guide, postgres};
use crate::lab::{Lab, S3};
use crate::process::wait_until;
use crate::proxy::{Fault, Proxy, RequestFilter, Trap, TrapTiming};
use crate::scenario::Context;
use crate::scenarios::provider;
use crate::workspace::Workspace;

const LOCKED: &str = "Error acquiring the state lock";

const NEW_LAPTOP: &str = "A new laptop or a second operator";

/// The time in which a command reaches the point that a scenario waits for, even on a busy machine.
const LONGEST_WAIT: Duration = Duration::from_secs(120);

/// A server with an app, and the laptop that has applied it.
struct Site {
    alice: Workspace,
    proxy: Proxy,
    lab: Lab,
}

impl Site {
    /// Applies the fleet with a plain, local state.
    fn up(context: &Context, name: &str) -> Result<Site> {
        let lab = Lab::up(name, 1)?;
        let proxy = context.proxy(name, &lab)?;
        let alice = laptop::with_fleet(context, &lab, name)?;
        alice.write("provider.tf", &provider(&[proxy.endpoint()], "homelab"))?;
        alice.shell("tofu init\ntofu apply")?.succeeded()?;
        Ok(Site { alice, proxy, lab })
    }

    fn move_in(&self, backend: &Backend) -> Result<()> {
        self.alice.write("encryption.tf", &laptop::encryption()?)?;
        self.alice.write("backend.tf", &backend.hcl()?)?;
        let [push, clean] = guide::blocks("Move the state in", "sh")?;
        let moved = self.alice.shell(&(push + &clean))?;
        moved.succeeded()?.says("No changes.").map(drop)
    }

    fn move_on(&mut self, backend: &Backend) -> Result<()> {
        self.alice.write("backend.tf", &backend.hcl()?)?;
        // This flag answers the question with yes.
        self.alice.set("TF_CLI_ARGS_init", "-force-copy");
        follow(&self.alice, "Change the backend").map(drop)
    }

    /// Gives the app a new token, so that Alice's next apply replaces its workload. Returns the token.
    fn change_app(&mut self, backend: &Backend) -> String {
        let token = format!("{TOKEN}-{}", backend.name());
        self.alice.set("TF_VAR_token", &token);
        token
    }

    fn trap_first_write(&self, fault: Fault) {
        let trap = Trap::new(RequestFilter::Mutating, 1, TrapTiming::Before, fault);
        self.proxy.arm(trap);
    }

    fn expect_token(&self, token: &str) -> Result<()> {
        let observer = self.lab.observer();
        let instance = observer.instance(&observer.only_workload("feeds-db")?.name)?;
        let found = &instance["config"]["environment.TOKEN"];
        ensure!(found == token, "the app has {found}, not {token}");
        Ok(())
    }
}

pub(super) fn share(context: &Context) -> Result<()> {
    let mut site = Site::up(context, "shared")?;
    let secrets = find_secrets(&site.alice)?;

    let pg = Backend::pg(&site.lab)?;
    site.move_in(&pg)?;
    expect_enforced(&site.alice)?;
    apply_together(context, &mut site, &pg, &secrets).context("with the backend pg")?;

    let s3 = Backend::s3(&site.lab)?;
    site.move_on(&s3)?;
    apply_together(context, &mut site, &s3, &secrets).context("with the backend s3")?;
    site.lab.down()
}

/// Returns all secrets. Checks that the search finds exactly those in a plain state and plan that the guide names.
fn find_secrets(alice: &Workspace) -> Result<Vec<Secret>> {
    let state = search::read(&alice.folder().join("terraform.tfstate"))?;
    let parsed: Value = serde_json::from_str(&state)?;
    let mut resources = parsed["resources"].as_array().into_iter().flatten();
    let seeds = resources.find(|resource| resource["type"] == "homelab_seed");
    let seed = &seeds.context("the state has no seed")?["instances"][0]["attributes"];
    let network = seed["files"]["network.json"].as_str().unwrap_or_default();
    let network: Value = serde_json::from_str(network).context("reading the seed")?;
    let wireguard = network["wireguard"][0]["private_key"].as_str();
    let wireguard = wireguard.context("the seed has no WireGuard key")?;
    let metrics = search::line_of_key(seed["metrics_key"].as_str().unwrap_or_default())?;
    let stored = [
        ("a WireGuard key", wireguard.to_owned()),
        ("a metrics key", metrics),
        ("the app's token", TOKEN.to_owned()),
    ];
    let others = [
        ("the write-only password", PASSWORD),
        ("the state's key", STATE_KEY),
        ("the password of PostgreSQL", postgres::PASSWORD),
        ("the key of S3", S3::SECRET_KEY),
    ]
    .map(|(what, secret)| (what, secret.to_owned()));

    alice.expect_empty_plan()?;
    let plan = alice.plan_file()?;
    std::fs::remove_file(alice.folder().join("plan"))?;
    for (place, text) in [("the plain state", state), ("the plain plan", plan)] {
        search::expect_all(place, &text, &stored)?;
        search::expect_none(place, &text, &others)?;
    }
    Ok([&stored[..], &others].concat())
}

/// Checks that the environment can't turn the encryption off.
fn expect_enforced(laptop: &Workspace) -> Result<()> {
    for target in ["state", "plan"] {
        let script = format!(
            "export TF_ENCRYPTION='method \"unencrypted\" \"off\" {{}}
             {target} {{ method = method.unencrypted.off }}'
             tofu plan -out=next.tfplan"
        );
        laptop.shell(&script)?.failed()?.says("enforced")?;
    }
    Ok(())
}

fn apply_together(
    context: &Context,
    site: &mut Site,
    backend: &Backend,
    secrets: &[Secret],
) -> Result<()> {
    search::expect_encrypted("the moved state", &backend.stored()?, secrets)?;
    let mut bob = clone(context, site, backend)?;
    follow(&bob, NEW_LAPTOP)?.says("No changes.")?;

    let token = site.change_app(backend);
    let alice = &site.alice;
    alice.shell("tofu plan -out=next.tfplan")?.succeeded()?;
    let plan = search::read(&alice.folder().join("next.tfplan"))?;
    search::expect_encrypted("the saved plan", &plan, secrets)?;

    site.trap_first_write(Fault::Hold);
    let mut first = alice.start(&["apply", "-no-color", "next.tfplan"])?;
    wait_until("Alice's apply writes", LONGEST_WAIT, || {
        ensure!(!first.has_ended()?, "it has ended: {}", first.printed());
        Ok(site.proxy.fired().is_some())
    })?;
    bob.set("TF_VAR_token", "token-of-bob");
    let second = bob.apply();
    site.proxy.clear();
    let first = first.wait();
    second?.failed()?.says(LOCKED)?;
    first?.succeeded()?;
    site.expect_token(&token)?;

    // Bob gets the lock now, and sees Alice's change.
    bob.set("TF_VAR_token", &token);
    bob.expect_empty_plan()?;
    search::expect_encrypted("the stored state", &backend.stored()?, secrets)?;
    search::expect_none_below(alice.folder(), secrets)?;
    search::expect_none_below(bob.folder(), secrets)
}

/// Commits Alice's files with the guide's `.gitignore`, and returns a new laptop that has only that commit.
fn clone(context: &Context, site: &Site, backend: &Backend) -> Result<Workspace> {
    let alice = &site.alice;
    alice.write(".gitignore", &guide::block(NEW_LAPTOP, "gitignore")?)?;
    // Leave out the files of the test runner.
    let commit = "git init -q
        git add -A . ':!home' ':!output-*' ':!provider.log'
        git -c user.name=alice -c user.email=alice@example.org commit -q -m fleet";
    alice.shell(commit)?.succeeded()?;

    let mut bob = laptop::empty(context, &site.lab, &format!("bob-{}", backend.name()))?;
    let pull = format!("git init -q\ngit pull -q '{}'", alice.folder().display());
    bob.shell(&pull)?.succeeded()?;
    let private = [
        ("a private key", "PRIVATE KEY-----".to_owned()),
        ("an age identity", "AGE-SECRET-KEY-".to_owned()),
    ];
    search::expect_none_below(bob.folder(), &private)?;
    let observer = site.lab.observer();
    let instance = observer.instance(&observer.only_workload("feeds-db")?.name)?;
    let token = instance["config"]["environment.TOKEN"].as_str();
    bob.set("TF_VAR_token", token.context("the app has no token")?);
    Ok(bob)
}

pub(super) fn kill(context: &Context) -> Result<()> {
    let mut site = Site::up(context, "killed")?;

    let pg = Backend::pg(&site.lab)?;
    site.move_in(&pg)?;
    expect_console_locks(&site.alice)?;
    let token = kill_apply(&mut site, &pg)?;
    // PostgreSQL may need a moment to notice that the connection has ended.
    let apply = site.alice.shell("tofu apply -lock-timeout=1m")?;
    apply.succeeded()?;
    site.expect_token(&token)?;

    let s3 = Backend::s3(&site.lab)?;
    site.move_on(&s3)?;
    expect_console_locks(&site.alice)?;
    let token = kill_apply(&mut site, &s3)?;
    let refused = site.alice.apply_fails_with(LOCKED)?;
    let mut words = refused.output.split_whitespace();
    let id = words.find(|word| *word == "ID:").and(words.next());
    // `-force` answers the question with yes.
    let arguments = format!("-force {}", id.context("the error has no ID")?);
    let unlock = guide::block("Remove a stale lock", "sh")?.replace("ID", &arguments);
    site.alice.shell(&unlock)?.succeeded()?;
    site.expect_token(&token)?;
    site.lab.down()
}

/// Kills OpenTofu and the provider during an apply. Returns the token that the apply was to give the app.
fn kill_apply(site: &mut Site, backend: &Backend) -> Result<String> {
    let token = site.change_app(backend);
    site.trap_first_write(Fault::KillHost);
    let killed = site.alice.apply()?;
    ensure!(killed.code.is_none(), "not killed: {}", killed.describe());
    site.proxy.clear();
    Ok(token)
}

/// Checks the guide's way to try the lock of a server.
fn expect_console_locks(laptop: &Workspace) -> Result<()> {
    // A pipe holds less than a megabyte, so `head` ends only after the console has begun to read.
    let script = "{ yes ' ' | head -c 1000000; tofu plan >&2 || true; } | tofu console >/dev/null";
    laptop.shell(script)?.says(LOCKED).map(drop)
}
