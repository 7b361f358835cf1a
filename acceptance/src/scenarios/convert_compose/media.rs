//! Converts a media server with a job, two shares and a GPU, and lets the provider validate the HCL.

use std::fs;

use anyhow::{Result, ensure};

use super::convert;
use crate::scenario::Context;

const COMPOSE: &str = r#"name: cinema
services:
  server:
    image: example/server:1
    user: "1000:1000"
    ports: ["8096:8096"]
    devices: ["/dev/dri:/dev/dri"]
    volumes: ["index:/index", "films:/films:ro", "inbox:/inbox"]
    depends_on:
      scan: { condition: service_completed_successfully }
  scan:
    image: example/server:1
    command: scan
    environment: { PUID: 1000, PGID: 1000 }
    devices: [/dev/dri/renderD128]
    volumes: ["index:/index", "inbox:/inbox", /cache]
volumes:
  index:
  films:
    driver_opts: { type: nfs, o: "addr=nas.lan,nfsvers=4.2,soft", device: ":/volume1/my films" }
  inbox:
    driver_opts:
      type: cifs
      o: username=scan,password=correct,,horse,domain=HOME,vers=3.0
      device: //192.168.1.5/scans/inbox
"#;

pub(super) fn run(context: &Context) -> Result<()> {
    let workspace = context.workspace("compose-media")?;
    convert(context, &workspace, &[("compose.yaml", COMPOSE)], "")?
        .says_all(&["scan becomes a job", "TF_VAR_inbox_password", "soft"])?
        .says_not("horse")?;
    let read = |name: &str| fs::read_to_string(workspace.folder().join(name));
    let hcl = read("main.tf")? + &read("variables.tf")?;
    for text in [
        "homelab_job.scan",
        "/volume1/my films",
        "password_secret",
        "devices_everywhere",
    ] {
        ensure!(hcl.contains(text), "the HCL lacks {text}:\n{hcl}");
    }
    for text in ["horse", "var.member"] {
        ensure!(!hcl.contains(text), "the HCL has {text}:\n{hcl}");
    }
    Ok(())
}
