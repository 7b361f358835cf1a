//! Measures how `homelabctl convert` grows with the number of projects. They share a file, a network, a folder and a volume.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::{median, ratio};
use crate::scenario::Context;

const ROUNDS: usize = 5;

const COMMON: &str = "services: {base: {restart: always, environment: {TZ: UTC}}}";

const PROJECT: &str = r#"services:
  webNUMBER:
    extends: { file: ../common.yaml, service: base }
    image: example/web:1
    environment: { DB_HOST: db, DB_PASSWORD: secret-NUMBER }
    ports: ["NUMBER:80"]
    networks: [default, shared]
    volumes: ["/srv/media:/media", "/srv/exchange:/exchange", "./config:/config"]
    labels:
      traefik.http.routers.webNUMBER.rule: Host(`webNUMBER.example.com`)
      traefik.http.services.webNUMBER.loadbalancer.server.port: 80
  db:
    image: postgres:17
    volumes: ["./data:/var/lib/postgresql/data"]
networks:
  shared: { external: true }
"#;

pub(super) fn run(context: &Context) -> Result<()> {
    let (few, many) = (measure(context, 20)?, measure(context, 200)?);
    println!(
        "convert 200 projects {:.2} s, {:.1} times the {:.2} s of 20 (aim: at most 12)",
        many.as_secs_f64(),
        ratio(many, few),
        few.as_secs_f64()
    );
    Ok(())
}

fn measure(context: &Context, projects: usize) -> Result<Duration> {
    let workspace = context.workspace(&format!("convert-{projects}"))?;
    for number in 10_000..10_000 + projects {
        let folder = workspace.folder().join(format!("old/app{number}"));
        fs::create_dir_all(&folder)?;
        fs::write(
            folder.join("compose.yaml"),
            PROJECT.replace("NUMBER", &number.to_string()),
        )?;
    }
    workspace.write("old/common.yaml", COMMON)?;
    let program = context.programs.homelabctl()?;
    let round = |number| {
        let since = Instant::now();
        let output = Command::new(&program)
            .args(["convert", "old", "--out", &format!("new-{number}")])
            .current_dir(workspace.folder())
            .output()?;
        let report = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success() && report.contains(&format!("Converted {projects} of")),
            "the conversion failed:\n{report}"
        );
        Ok(since.elapsed())
    };
    Ok(median((0..ROUNDS).map(round).collect::<Result<_>>()?))
}
