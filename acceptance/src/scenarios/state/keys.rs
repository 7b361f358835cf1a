//! Changes the key of a cluster's state, and then loses it twice: once with a backup, and once without.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::backend::Backend;
use super::laptop::{self, PASSWORD, STATE_KEY, follow};
use super::{guide, search};
use crate::lab::Lab;
use crate::observer::Observer;
use crate::scenario::Context;
use crate::scenarios::adoption::InstanceSnapshot;
use crate::scenarios::{endpoint, exec_in};
use crate::workspace::Workspace;

const WRONG_KEY: &str = "decryption failed";

const NO_PINS: &str = "pins.auto.tfvars";

pub(super) fn change_and_lose(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up("state-key", 2)?;
    let observer = lab.observer();
    let backend = Backend::pg(&lab)?;
    let mut laptop = deploy(context, &lab, &backend)?;
    let db = observer.only_workload("feeds-db")?.name;
    exec_in(&observer, &db, "echo rows >/data/table")?;
    let names = instance_names(&observer)?;
    let before =
        InstanceSnapshot::of(&observer, &Vec::from_iter(names.iter().map(String::as_str)))?;

    change_key(&mut laptop, &backend)?;
    follow(&laptop, "Back up the state")?;
    let lost = backend.stored()?;

    start_again(&mut laptop, &backend, "homelab_2")?;
    follow(&laptop, "With a backup")?.says("No changes.")?;

    start_again(&mut laptop, &backend, "homelab_3")?;
    import(context, &mut laptop, &observer)?;

    ensure!(backend.stored()? == lost, "the old state has changed");
    let now = instance_names(&observer)?;
    ensure!(now == names, "the instances were {names:?}, not {now:?}");
    before.is_untouched(&observer)?;
    let kept = format!("test $PASSWORD = {PASSWORD} && test $(cat /data/table) = rows");
    exec_in(&observer, &db, &kept)?;
    lab.down()
}

/// Applies a fleet whose machines have no pins in the end, so that only the state knows their addresses.
fn deploy(context: &Context, lab: &Lab, backend: &Backend) -> Result<Workspace> {
    let laptop = laptop::with_fleet(context, lab, "keys")?;
    laptop::add_file(&laptop, "cluster.tf")?;
    laptop.write("encryption.tf", &laptop::encryption()?)?;
    laptop.write("backend.tf", &backend.hcl()?)?;
    let pem = fs::read_to_string(laptop.folder().join("keys/break-glass.crt"))?;
    let der: String = pem.lines().filter(|line| !line.starts_with('-')).collect();
    let trust = json!({ "type": "client", "name": "break-glass", "certificate": der });
    lab.observer()
        .request("POST", "/1.0/certificates", Some(&trust))?;

    let addresses = "tofu init\ntofu apply -target=module.fleet";
    laptop.shell(addresses)?.succeeded()?;
    laptop.write(NO_PINS, "pins = {}\n")?;
    laptop.apply()?.succeeded()?;
    Ok(laptop)
}

fn change_key(laptop: &mut Workspace, backend: &Backend) -> Result<()> {
    let new_key = STATE_KEY.replace('1', "2");
    let stored = backend.stored()?;
    laptop.set("TF_VAR_state_key", &new_key);
    laptop.apply_fails_with(WRONG_KEY)?;
    ensure!(backend.stored()? == stored, "a wrong key changed the state");

    laptop.set("TF_VAR_old_state_key", STATE_KEY);
    laptop.write("encryption.tf", &guide::block("Change the key", "hcl")?)?;
    laptop.apply_succeeds_with("0 added, 0 changed, 0 destroyed")?;

    let only_new = laptop::encryption()?.replace("key_1", "key_2");
    laptop.write("encryption.tf", &only_new)?;
    laptop.set("TF_VAR_state_key", STATE_KEY);
    laptop.plan_fails_with(WRONG_KEY)?;
    laptop.set("TF_VAR_state_key", &new_key);
    // The provider block has this key, and the state must not.
    let client_key = fs::read_to_string(laptop.folder().join("keys/break-glass.key"))?;
    let client_key = [("the client's key", search::line_of_key(&client_key)?)];
    let state = laptop.run(&["state", "pull"])?.succeeded()?;
    let state = state.says("homelab_cluster_member")?.output;
    search::expect_none("the decrypted state", &state, &client_key)
}

/// Forgets the key, and switches to an empty place in the backend.
fn start_again(laptop: &mut Workspace, backend: &Backend, place: &str) -> Result<()> {
    laptop.set("TF_VAR_state_key", &format!("the-new-key-of-{place}"));
    let moved = backend.hcl()?.replace("\"homelab\"", &format!("{place:?}"));
    laptop.write("backend.tf", &moved)?;
    follow(laptop, "After the key or the state is lost").map(drop)
}

fn import(context: &Context, laptop: &mut Workspace, observer: &Observer) -> Result<()> {
    let trusted = metrics_certificates(observer)?;
    // Bring the pins back, which are the members' addresses.
    fs::remove_file(laptop.folder().join(NO_PINS))?;
    laptop.set("TF_VAR_password", "the-password-is-lost-too");
    let command = format!(
        "homelabctl() {{ HOMELAB_ENDPOINTS={} '{}' \"$@\" --tofu '{}'; }}\n{}",
        endpoint(observer.socket()),
        context.programs.homelabctl()?.display(),
        context.programs.tofu.display(),
        guide::block("Without a backup", "sh")?
    );
    laptop.shell(&command)?.succeeded()?;
    // The plan adds two networks, two machines and two seeds.
    laptop
        .expect_changes()?
        .says_all(&["5 to import, 6 to add", " 0 to destroy"])?;
    laptop.run(&["apply", "-no-color", "plan"])?.succeeded()?;
    fs::remove_file(laptop.folder().join("imports.tf"))?;
    laptop.expect_empty_plan()?;

    let now = metrics_certificates(observer)?;
    ensure!(
        trusted.len() == 2 && now.len() == 4 && trusted.iter().all(|one| now.contains(one)),
        "Incus should trust two new metrics certificates beside {trusted:?}: {now:?}"
    );
    Ok(())
}

fn instance_names(observer: &Observer) -> Result<Vec<String>> {
    let instances = observer.instances("default")?;
    let names = instances.iter().map(|one| one["name"].as_str());
    let names: Option<Vec<_>> = names.map(|name| name.map(str::to_owned)).collect();
    let mut names = names.context("an instance has no name")?;
    names.sort();
    Ok(names)
}

/// Returns the fingerprints of the certificates that may read metrics.
fn metrics_certificates(observer: &Observer) -> Result<Vec<Value>> {
    let all = observer.list("/1.0/certificates?recursion=1")?.into_iter();
    let metrics = all.filter(|one| one["type"] == "metrics");
    Ok(metrics.map(|mut one| one["fingerprint"].take()).collect())
}
