//! Tests `homelabctl init` in folders that have files, and how other commands find its cluster.

use std::fs;

use anyhow::{Result, ensure};

use crate::lab::Lab;
use crate::pair::ClientCertificate;
use crate::scenario::{Context, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "init_overwrites_nothing_and_other_commands_find_its_cluster",
    proves: "A refused `init` writes nothing. It keeps the files and the plain state of a folder, and pins the server. \
                 The provider block reads its file, and flags and variables win over it. `--upgrade` keeps the old module.",
    group: "init",
    needs: &[],
    seconds: 10,
    tier: Tier::Test,
    run,
}];

fn run(context: &Context) -> Result<()> {
    let lab = Lab::up("init", 1)?;
    let operator = ClientCertificate::new(2200)?;
    lab.first().open_to(&operator)?;
    let mut workspace = context.workspace("init")?;
    workspace.inside(lab.first().namespace());
    workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
    let init = format!(
        "$CTL init --endpoint https://{}:8443 --fleet-project 'a${{b}}'",
        lab.first().address()
    );
    fs::create_dir(workspace.folder().join("keys"))?;
    workspace.write("keys/break-glass.crt", &operator.certificate)?;
    workspace.write("keys/break-glass.key", &operator.key)?;
    let read = |name: &str| fs::read_to_string(workspace.folder().join(name)).unwrap_or_default();

    workspace
        .shell("$CTL init --endpoint unix://$PWD/missing")?
        .failed()?
        .says("no Incus has answered")?;
    workspace
        .shell(&format!("TF_VAR_state_key=short {init}"))?
        .failed()?
        .says("too short")?;
    ensure!(
        read("versions.tf").is_empty(),
        "a refused init has written files"
    );

    workspace.main("")?;
    workspace.write(".gitignore", "mine")?;
    workspace.write("terraform.tfstate", "")?;
    workspace
        .shell(&format!("{init}; tofu validate"))?
        .succeeded()?
        .says_all(&[
            "Skipped versions.tf",
            "Skipped encryption.tf",
            "Wrote agent.tf",
        ])?;
    workspace
        .shell(r#"tofu fmt -check agent.tf providers.tf && grep -F 'hosts = ["' agent.tf"#)?
        .succeeded()?;
    let config = read("homelab.json");
    workspace.write(
        "homelab.json",
        &config.replacen('{', r#"{ "fleet-project": "a","#, 1),
    )?;
    workspace
        .shell("tofu plan -no-color")?
        .failed()?
        .says("unknown keys: fleet-project")?;
    workspace.write("homelab.json", &config)?;
    workspace.write("modules/proxy/main.tf", "mine")?;
    workspace.shell("rm agent.tf; $CTL init; $CTL init --module proxy --module nats; test -f modules/nats/main.tf")?.succeeded()?;
    ensure!(
        ["modules/proxy/main.tf", "agent.tf"].map(read) == ["mine", ""],
        "init has changed a file"
    );
    ensure!(
        read(".gitignore").starts_with("mine\n.terraform/\n*.tfstate\n"),
        "git would get the state"
    );
    ensure!(
        read(".gitattributes") == "* -text\n",
        "a clone could get other line endings"
    );
    workspace
        .shell("$CTL init --upgrade; grep -x mine modules/proxy.old/main.tf; test -f modules/proxy/dns.tf")?
        .succeeded()?
        .says_all(&["Upgraded modules/proxy", "modules/nats is up to date"])?;

    // One edit of homelab.json changes the connection of both programs.
    let fingerprint = lab.observer().server_info("certificate_fingerprint")?;
    let pinned = read("homelab.json");
    ensure!(pinned.contains(&fingerprint), "the server is not pinned");
    workspace.write("cluster.tf", "data \"homelab_cluster\" \"this\" {}\n")?;
    workspace
        .shell("tofu plan")?
        .succeeded()?
        .says_not("homelab.json is missing")?;
    let other = "ab".repeat(32);
    workspace.write("homelab.json", &pinned.replace(&fingerprint, &other))?;
    for command in ["tofu plan", "$CTL status"] {
        workspace
            .shell(command)?
            .failed()?
            .says(&fingerprint[..12])?;
    }
    // A clone without the file reaches the cluster that init has found.
    workspace
        .shell("rm homelab.json; tofu plan")?
        .succeeded()?
        .says("homelab.json is missing")?;
    workspace.write("homelab.json", &pinned)?;

    for (command, printed) in [
        ("$CTL status", "\"a${b}\" has no apps"),
        ("HOMELAB_FLEET_PROJECT=c $CTL status", "\"c\" has no apps"),
        (
            "HOMELAB_FLEET_PROJECT=c $CTL status --fleet-project d",
            "\"d\" has no apps",
        ),
        (
            "HOMELAB_ENDPOINTS=unix://$PWD/missing $CTL status",
            "/missing",
        ),
    ] {
        workspace.shell(command)?.says(printed)?;
    }
    Ok(())
}
