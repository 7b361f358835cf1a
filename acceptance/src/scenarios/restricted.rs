//! Tests a client certificate that is restricted to the projects of the apps and the fleet.

use anyhow::{Result, ensure};
use serde_json::json;

use super::App;
use super::joins::site::CLIENT;
use crate::lab::{Incus, Lab, POOL, VERSION_1, VERSION_2};
use crate::pair::ClientCertificate;
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "a_restricted_certificate_rolls_apps_out",
    proves: "A certificate for two projects creates, upgrades and destroys apps. Without `restricted.cluster.target=allow` \
             the apply names that setting. A new fleet project takes no instances, and the plan warns about an open one.",
    group: "restricted",
    needs: &[Need::Incus7],
    seconds: 40,
    tier: Tier::Test,
    run: |context| run(context, Incus::V7),
}];

fn run(context: &Context, incus: Incus) -> Result<()> {
    let lab = Lab::up_with("restricted", 2, incus)?;
    let (observer, client) = (lab.observer(), ClientCertificate::new(2200)?);
    let shared = json!({ "features.images": "false", "features.profiles": "true", "features.storage.volumes": "true" });
    observer.post(
        "/1.0/projects",
        &json!({ "name": "apps", "config": shared }),
    )?;
    // An administrator's first apply creates the fleet project.
    let mut first = context.workspace("restricted-first")?;
    first.enter(&lab);
    first.deploy("resource \"homelab_stack\" \"first\" { name = \"first\" }\n")?;
    let instance = json!({ "name": "stray", "source": { "type": "none" }, "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } } });
    let created = observer.post("/1.0/instances?project=homelab", &instance);
    ensure!(
        format!("{created:?}").contains("maximum number of instances"),
        "the fleet project takes instances: {created:?}"
    );
    let root = json!({ "devices": { "root": { "type": "disk", "path": "/", "pool": POOL } } });
    observer.request("PATCH", "/1.0/profiles/default?project=apps", Some(&root))?;
    let restrict = |target: &str| {
        let mut config = shared.clone();
        (config["restricted"], config["restricted.cluster.target"]) =
            (json!("true"), json!(target));
        observer.request(
            "PATCH",
            "/1.0/projects/apps",
            Some(&json!({ "config": config })),
        )
    };
    restrict("block")?;
    let trusted = json!({ "name": "deploy", "type": "client", "certificate": client.certificate, "restricted": true, "projects": ["apps", "homelab"] });
    observer.post("/1.0/certificates", &trusted)?;

    let mut workspace = context.workspace("restricted")?;
    workspace.inside(lab.operator()?);
    workspace.write("client.crt", &client.certificate)?;
    workspace.write("client.key", &client.key)?;
    let declare = |image| {
        let db = App {
            more: "volumes = { data = { path = \"/data\" } }\n".to_owned(),
            ..App::new("db", 1, image)
        };
        let block = format!(
            "provider \"homelab\" {{\n  strict = false\nendpoints = [{:?}]\nproject = \"apps\"\n{CLIENT}}}\n",
            lab.first().https()
        );
        workspace.main(&(block + &App::new("web", 2, image).hcl() + &db.exclusive_hcl()))
    };
    declare(VERSION_1)?;
    workspace.apply_fails_with("incus project set apps restricted.cluster.target=allow")?;
    ensure!(
        observer.instances("apps")?.is_empty(),
        "the refused apply has created instances"
    );
    restrict("allow")?;
    workspace.apply_to_empty_plan()?;
    declare(VERSION_2)?;
    workspace.apply_fails_with("incus project set apps restricted.snapshots=allow")?;
    let mut project = observer.get("/1.0/projects/apps")?;
    project["config"]["restricted.snapshots"] = json!("allow");
    observer.request("PUT", "/1.0/projects/apps", Some(&project))?;
    workspace.apply_to_empty_plan()?;
    let instances = observer.instances("apps")?;
    let is_new = |one: &serde_json::Value| {
        one["status"] == "Running"
            && one["config"]["user.homelab-ops.image"]
                .to_string()
                .contains(VERSION_2)
    };
    ensure!(
        instances.len() == 3 && instances.iter().all(is_new),
        "{instances:#?}"
    );
    workspace.expect_empty_plan()?.says_not("gives root")?;
    workspace.shell(&format!("HOMELAB_CLIENT_CERTIFICATE=$(cat client.crt) HOMELAB_CLIENT_KEY=$(cat client.key) {} doctor --endpoint {} --project apps", context.programs.homelabctl()?.display(), lab.first().https()))?
.says_all(&["A restricted certificate can't check the members", "The data of app db has no backup"])?;
    // Earlier releases have created the fleet project like this.
    let mut fleet = observer.get("/1.0/projects/homelab")?;
    (
        fleet["config"]["restricted"],
        fleet["config"]["limits.instances"],
    ) = (json!(""), json!(""));
    observer.request("PUT", "/1.0/projects/homelab", Some(&fleet))?;
    workspace
        .expect_empty_plan()?
        .says("incus project set homelab restricted=true limits.instances=0")?;
    workspace.destroy()?.succeeded()?;
    ensure!(
        observer.instances("apps")?.is_empty(),
        "the destroy has left instances"
    );
    Ok(())
}
