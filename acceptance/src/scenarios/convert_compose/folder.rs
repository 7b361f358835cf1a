//! Converts a folder of projects in two runs, and lets the provider validate the HCL after each.

use std::fs;

use anyhow::{Result, ensure};

use crate::scenario::Context;

const BROKER: &str = "services:
  broker:
    extends: { file: ../../common.yaml, service: base }
    container_name: ${COMPOSE_PROJECT_NAME}-server
networks:
  iot: { external: true }
";

const CLIENT: &str = "services:
  client:
    extends: { file: ../common.yaml, service: base }
    environment: { BROKER: broker, ROOM: $UNSET_ROOM }
    labels:
      - traefik.http.routers.client.rule=Host(`${COMPOSE_PROJECT_NAME}.example.com`)
      - traefik.http.services.client.loadbalancer.server.port=80
networks:
  iot: { external: true }
";

const FILES: [(&str, &str); 5] = [
    (
        "common.yaml",
        "services: {base: {image: example/app:1, networks: [iot], volumes: ['/srv/media:/media']}}",
    ),
    ("mqtt/compose.yaml", "include: [parts/broker.yaml]"),
    ("mqtt/parts/broker.yaml", BROKER),
    ("lights/compose.yaml", CLIENT),
    ("heating/compose.yaml", "services: {client: {build: .}}"),
];

pub(super) fn run(context: &Context) -> Result<()> {
    let workspace = context.workspace("compose-folder")?;
    for folder in ["mqtt/parts", "lights", "heating"] {
        fs::create_dir_all(workspace.folder().join("old").join(folder))?;
    }
    for (name, text) in FILES {
        workspace.write(&format!("old/{name}"), text)?;
    }
    let program = context.programs.homelabctl()?;
    let convert =
        |path| workspace.shell(&format!("'{}' convert {path} --out .", program.display()));
    let read = |name| fs::read_to_string(workspace.folder().join(name));
    let validate = || {
        workspace.run(&["fmt", "-check", "-diff"])?.succeeded()?;
        workspace.validate()?.succeeded()
    };

    convert("old")?
        .failed()?
        .says_all(&[
            "Converted 2 of 3",
            "Set the variable `lights_unset_room`",
            "old/heating/compose.yaml:1",
            "convert-report.txt",
        ])?
        .says_not("Harmless")?;
    validate()?;
    let before = [read("mqtt.tf")?, read("lights.tf")?];
    ensure!(
        before[0].contains("mqtt-server"),
        "the broker has lost its name:\n{}",
        before[0]
    );
    ensure!(
        read("convert-report.txt")?.contains("== old/lights/compose.yaml"),
        "the full report lacks a project"
    );

    workspace.write("old/heating/compose.yaml", CLIENT)?;
    convert("old")?
        .succeeded()?
        .says_all(&["Converted 1 of 1", "keeps the 2"])?;
    validate()?;
    ensure!(
        read("converted_sites.tf")?.contains("heating"),
        "the proxy lacks the added site"
    );

    convert("old")?.succeeded()?.says_not("Wrote")?;
    convert("old/lights")?
        .failed()?
        .says("has this project already")?;
    ensure!(
        before == [read("mqtt.tf")?, read("lights.tf")?],
        "a later run has changed a project"
    );
    Ok(())
}
