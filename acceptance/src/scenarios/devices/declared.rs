//! Tests `homelab_device` and `homelab_device_app` from the first apply to the destroy.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::fleet::{Fleet, NO_RESYNC, PI, image, password};
use crate::scenario::Context;

const WEB: &str = "homelab_device_app.web";

/// `web` runs on `pi`, and `door` on `shed`, which never connects. The check of `worker` needs the name of `web`.
fn configuration(tag: &str) -> String {
    let (web, v1, shed) = (image(tag), image("v1"), password("shed"));
    format!(
        r#"{PI}
variable "token" {{ ephemeral = true }}

resource "homelab_device" "shed" {{
  name        = "shed"
  password_wo = "{shed}"
}}

resource "homelab_device_app" "door" {{
  name       = "door"
  placement  = {{ device = homelab_device.shed.name }}
  containers = {{ door = {{ image = {{ reference = "{v1}" }}, secrets_wo = {{ CODE = "code-of-the-door" }}, secrets_wo_version = 1 }} }}
}}

resource "homelab_device_app" "web" {{
  name      = "web"
  placement = {{ labels = {{ room = homelab_device.pi.labels.room }} }}
  containers = {{
    web = {{
      image      = {{ reference = "{web}" }}
      service    = {{ ports = ["8080:80"] }}
      volumes    = {{ data = {{ path = "/www/data" }} }}
      files      = {{ "/www/deep/key" = {{ secret = "KEY", mode = "0640", owner = "7:8" }} }}
      workload   = {{ entrypoint = ["sh", "-c"], command = ["echo $GREETING $TOKEN$KEY >/www/env\ncat /www/version >>/www/data/log\nexec /sbin/init"], environment = {{ GREETING = "hello" }} }}
      health     = {{ check = {{ http = {{ port = 80, path = "/version" }} }}, min_healthy_time = "0s" }}
      secrets_wo = {{ TOKEN = var.token, KEY = "first line\nsecond line" }}
      secrets_wo_version = 1
    }}
    worker = {{
      image    = {{ reference = "{v1}" }}
      workload = {{ user = "33", working_dir = "/tmp", entrypoint = ["sh", "-c", "trap exit INT; while :; do sleep 1; done"], stop_signal = "SIGINT" }}
      mounts   = {{ etc = {{ source = "/etc", path = "/host", read_only = true }} }}
      health   = {{ check = {{ exec = {{ command = ["sh", "-c", "test -e /host/passwd && wget -q -O - http://web/version"], timeout = "1m" }} }}, min_healthy_time = "0s" }}
    }}
  }}
}}
"#
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let mut fleet = Fleet::up(context, "dev-declared")?;
    fleet.start_agent(NO_RESYNC)?;
    fleet.wait_for("the device has reported", |status| {
        status["revision"].is_object()
    })?;
    fleet.workspace.set("TF_VAR_token", "hunter2");
    fleet
        .workspace
        .deploy(&configuration("v1"))
        .with_context(|| fleet.agent_log())?;
    let devices = fleet.workspace.attributes(WEB)?["devices"].take();
    ensure!(
        devices == json!({ "pi": { "state": "online", "phase": "serving", "last_error": null } }),
        "{devices}"
    );
    fleet.expect_answer(8080, "/env", "hello hunter2")?;
    let key = fleet.device.shell("podman exec web busybox stat -c '%a %u:%g %s' /www/deep/key; podman exec worker sh -c 'busybox id -u; pwd'")?;
    ensure!(key == "640 7:8 22\n33\n/tmp", "{key}");
    fleet
        .workspace
        .expect_empty_plan()?
        .says("Device shed has never connected")?;
    expect_private_secrets(&fleet)?;
    expect_refusals(&fleet)?;

    fleet.workspace.set("TF_VAR_token", "hunter3");
    fleet.workspace.main(&configuration("v2"))?;
    fleet.workspace.apply_fails_with("secrets_wo_version = 2")?;
    fleet.workspace.set("TF_VAR_token", "hunter2");
    fleet.kill_agent()?;
    fleet.recorder.take();
    for tag in ["v2", "v3"] {
        fleet
            .workspace
            .deploy(&configuration(tag))?
            .says("The change of app web waits for devices that are offline")?;
    }
    fleet
        .shell("homelabctl device status || echo \"code $?\"")?
        .says_all(&["Device pi is offline: web pending.", "code 2"])?;
    fleet.start_agent(NO_RESYNC)?;
    fleet.expect_answer(8080, "/data/log", "v1\nv3")?;
    fleet.expect_answer(8080, "/env", "hello hunter2")?;
    fleet.wait_for("web serves", |status| {
        status["apps"]["web"]["phase"] == "serving"
    })?;
    fleet.expect_calls(&[
        "pull", "stop", "remove", "create", "copy", "start", "inspect",
    ])?;

    // An interrupted apply leaves a device's document behind the records.
    fleet.publish(json!({}), &[])?;
    fleet.workspace.apply_changes()?;
    for (address, name) in [(WEB, "web"), ("homelab_device.pi", "pi")] {
        fleet.workspace.forget(address)?;
        fleet.workspace.import(address, name)?.succeeded()?;
    }
    fleet.workspace.expect_empty_plan()?;
    fleet.expect_calls(&[])?;

    if context.kill_every == 1 {
        fleet.workspace.main(&configuration("missing"))?;
        fleet.workspace.apply_fails_with("pi: Podman can't pull")?;
        fleet
            .workspace
            .expect_changes()?
            .says("App web fails on device pi")?;
        fleet.workspace.deploy(&configuration("v3"))?;
    }
    fleet.workspace.destroy()?.succeeded()?;
    ensure!(
        fleet.containers()?.is_empty(),
        "these stay: {}",
        fleet.containers()?
    );
    Ok(())
}

fn expect_private_secrets(fleet: &Fleet) -> Result<()> {
    let get = |bucket: &str, key: &str| {
        format!("$JS.API.DIRECT.GET.KV_homelab_{bucket}.$KV.homelab_{bucket}.{key}")
    };
    let connect = || fleet.nats()?.connect("device-pi", &password("pi"));
    let own = connect()?
        .request(&get("desired", "pi"), "")?
        .json()
        .to_string();
    ensure!(
        own.contains("hunter2") && !own.contains("code-of-the-door"),
        "{own}"
    );
    let is_refused = |result: Result<_>| {
        result.is_err_and(|error| error.to_string().contains("Permissions Violation"))
    };
    let others = [
        "$JS.API.CONSUMER.CREATE.KV_homelab_desired",
        "$KV.homelab_desired.pi",
        "$KV.homelab_status.shed",
        "homelab.exec.shed",
        "_INBOX.admin.1.2",
        "_INBOX.admin.1.from.shed",
        "_INBOX.device-shed.1.2",
    ];
    for subject in [get("desired", "shed"), get("fleet", "app.door")]
        .into_iter()
        .chain(others.map(str::to_owned))
    {
        ensure!(
            is_refused(connect()?.request(&subject, "")),
            "device pi may use {subject}"
        );
    }
    for subject in [
        "$KV.homelab_desired.shed",
        "_INBOX.device-shed.>",
        "_INBOX.admin.>",
    ] {
        let mut client = connect()?;
        client.subscribe(subject)?;
        ensure!(
            is_refused(client.request(&get("desired", "pi"), "")),
            "device pi may subscribe to {subject}"
        );
    }
    let kept = format!(
        "{}{}{}",
        fleet.workspace.state()?,
        fleet.agent_log(),
        fleet.shell("cat provider.log")?.output
    );
    ensure!(
        !kept.contains("hunter2") && !kept.contains("password-of"),
        "a secret is in the state or in a log"
    );
    Ok(())
}

fn expect_refusals(fleet: &Fleet) -> Result<()> {
    let more = format!(
        r#"
resource "homelab_device_app" "twin" {{
  name       = "twin"
  placement  = {{ device = "pi" }}
  containers = {{ twin = {{ image = {{ reference = "{}" }}, service = {{ ports = ["8080"] }} }} }}
}}
resource "homelab_device" "stranger" {{
  name        = "stranger"
  password_wo = "not-a-user-of-the-server"
}}
"#,
        image("v1")
    );
    fleet.workspace.main(&(configuration("v1") + &more))?;
    let told = fleet
        .workspace
        .apply_fails_with("the apps twin and web both have port 8080/tcp")?;
    told.says("has refused the user device-stranger")?;
    let state = fleet.workspace.state()?.to_string();
    ensure!(
        !state.contains("twin") && !state.contains("stranger"),
        "a refused resource is in the state"
    );
    Ok(())
}
