//! Evaluates the converted HCL with OpenTofu, and compares it with `docker compose config`.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::convert;
use crate::scenario::Context;
use crate::tofu::docker_compose;
use crate::workspace::Workspace;

const COMPOSE: &str = r#"version: "3.8"
name: traps
x-common: &common
  image: example/app:${TAG:-1}
  environment: &environment
    CLOCK: 22:22
    ANSWER: yes
services:
  web:
    <<: *common
    env_file: web.env
    command: serve --title "a 'b' c" --port=${PORT} ${WORDS} '' a\ b
    ports: ["${PORT}:80", 2222:22, "53:53/udp", "7000-7001:8000-8001", { target: 81, published: 8081 }]
    environment:
      <<: *environment
      TEXT: '$${var.x} %{ if true } $$$${a} "q" \n é $$${PORT}'
      DEFAULTS: ${EMPTY:-a}|${EMPTY-b}|${UNSET:-${PORT}}|${PORT:+c}|${UNSET:+d}|$PORT
      INHERITED_TITLE:
      DATABASE_URL: postgres://app:${DB_PASSWORD}@db/app
      LOSER: environment
  db:
    image: postgres
    entrypoint: [docker-entrypoint.sh]
    command: [postgres, -c, "max_connections=5"]
    environment: [POSTGRES_PASSWORD=$DB_PASSWORD, REPLACED=main, REMOVED=main, "QUOTED_TITLE=${QUOTED_TITLE}", "LITERAL_TITLE=${LITERAL_TITLE}"]
  debug:
    <<: *common
    profiles: [debug]
    command: one && two
"#;

const OVERRIDE: &str = r#"services:
  web:
    ports: ["9000:9000", "53:53/udp"]
  db:
    command: postgres -c fsync=off
    environment: { REPLACED: override }
"#;

const SECRET: &str = "correct-horse";

const DOTENV: &str = "\u{feff}# A comment\r\nexport PORT=8080 # a port\r\nEMPTY=\r\nWORDS=x y\r\nINHERITED_TITLE = here\r\n\
    QUOTED_TITLE=\"a \\\"b\\\" # c \\$PORT ${PORT}\"\r\nLITERAL_TITLE='${PORT} \\n'\r\nDB_PASSWORD='correct-horse'\r\n";

pub(super) fn run(context: &Context) -> Result<()> {
    let mut workspace = context.workspace("compose-agreement")?;
    let files = [
        ("compose.yaml", COMPOSE),
        ("compose.override.yaml", OVERRIDE),
        (".env", DOTENV),
        ("web.env", "LOSER=file\nFILE_TITLE=a#b ${PORT}\n"),
    ];
    convert(context, &workspace, &files, "--profile debug")?.says_not(SECRET)?;
    let read = |name: &str| fs::read_to_string(workspace.folder().join(name));
    let (main, variables) = (read("main.tf")?, read("variables.tf")?);
    ensure!(
        !main.contains(SECRET) && !variables.contains(SECRET),
        "the HCL has the secret"
    );
    let again = format!(
        "{} convert old --out .",
        context.programs.homelabctl()?.display()
    );
    workspace
        .shell(&again)?
        .failed()?
        .says("these files exist")?;
    ensure!(
        read("main.tf")? == main,
        "the second conversion changed main.tf"
    );

    let config = format!(
        "cd old; {} --profile debug config --format json 2>/dev/null",
        docker_compose().display()
    );
    let theirs: Value = serde_json::from_str(
        &workspace
            .shell(&config)?
            .succeeded()?
            .output
            .replace("$$", "$"),
    )?;
    workspace.set("TF_VAR_db_password", SECRET);
    let ours = evaluate(&workspace, &main, &variables)?;
    for name in ["web", "db", "debug"] {
        let (ours, theirs) = (of_app(&ours[name]), of_service(&theirs["services"][name]));
        ensure!(
            ours == theirs,
            "the service {name} differs:\n{ours:#}\nDocker Compose has:\n{theirs:#}"
        );
    }
    Ok(())
}

/// Evaluates the apps as local values, because OpenTofu shows no write-only attribute of a resource.
fn evaluate(workspace: &Workspace, main: &str, variables: &str) -> Result<Value> {
    let apps = main
        .split("resource \"homelab_app\" ")
        .skip(1)
        .map(|app| app.replacen(" {", " = {", 1));
    let apps = String::from_iter(apps).replace("homelab_stack.traps.name", "null");
    workspace.write(
        "main.tf",
        &format!("output \"apps\" {{\nvalue = {{\n{apps}}}\n}}\n"),
    )?;
    workspace.write("variables.tf", &variables.replace("= true", "= false"))?;
    workspace.apply()?.succeeded()?;
    let mut state = workspace.state()?;
    state
        .pointer_mut("/values/outputs/apps/value")
        .map(Value::take)
        .context("no output")
}

fn of_app(app: &Value) -> Value {
    let workload = &app["workload"];
    let maps = [&workload["environment"], &app["secrets_wo"]]
        .into_iter()
        .filter_map(Value::as_object);
    let environment = Value::Object(
        maps.flatten()
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect(),
    );
    let ports = app["service"]["ports"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .map(str::to_owned);
    summary(&environment, ports.collect(), workload)
}

fn of_service(service: &Value) -> Value {
    let port = |port: &Value| {
        let protocol = if port["protocol"] == "udp" {
            "/udp"
        } else {
            ""
        };
        format!(
            "{}:{}{protocol}",
            port["published"].as_str().unwrap_or_default(),
            port["target"]
        )
    };
    summary(
        &service["environment"],
        service["ports"]
            .as_array()
            .into_iter()
            .flatten()
            .map(port)
            .collect(),
        service,
    )
}

fn summary(environment: &Value, mut ports: Vec<String>, process: &Value) -> Value {
    ports.sort();
    json!({ "environment": environment, "ports": ports, "entrypoint": process["entrypoint"], "command": process["command"] })
}
