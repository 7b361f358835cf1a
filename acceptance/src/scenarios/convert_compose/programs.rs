//! Converts the Compose files of real programs, and applies them.

use std::fs;
use std::os::unix::fs::chown;

use anyhow::{Context as _, Result, ensure};

use super::convert;
use crate::lab::Incus;
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::scenarios::real::miniflux::{PASSWORD, add_category, expect_category};
use crate::scenarios::real::site::Site;

const MINIFLUX: &str = r#"name: feeds
services:
  miniflux:
    image: ghcr.io/miniflux/miniflux:${MINIFLUX_TAG:-2.2.9}
    restart: unless-stopped
    ports:
      - "8080:8080"
    depends_on:
      migrate:
        condition: service_completed_successfully
    environment:
      - DATABASE_URL=postgres://postgres:correct-horse@db/postgres?sslmode=disable
      - CREATE_ADMIN=1
      - ADMIN_USERNAME=admin
      - ADMIN_PASSWORD=${ADMIN_PASSWORD}
      - HTTP_CLIENT_PROXY=
  migrate:
    image: ghcr.io/miniflux/miniflux:${MINIFLUX_TAG:-2.2.9}
    command: /usr/bin/miniflux -migrate
    depends_on:
      db:
        condition: service_healthy
    environment:
      - DATABASE_URL=postgres://postgres:correct-horse@db/postgres?sslmode=disable
  db:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: correct-horse
    volumes:
      - data:/var/lib/postgresql/data
    healthcheck:
      test: ["CMD", "sh", "-c", "test 'correct-horse' = \"$$POSTGRES_PASSWORD\" && pg_isready -h 127.0.0.1"]
      interval: 10s
      timeout: 30s
volumes:
  data:
"#;

const PROMETHEUS: &str = r#"name: metrics
services:
  prometheus:
    image: prom/prometheus:v2.53.4
    command: --config.file=/etc/prometheus/prometheus.yml --storage.tsdb.path=/prometheus
    ports: ["9090:9090", "127.0.0.1:9091:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./data:/prometheus
    cap_drop: [ALL]
    cap_add: [CHOWN]
    security_opt: ["no-new-privileges:true"]
    sysctls: { net.core.somaxconn: 1234 }
    ulimits: { nofile: { soft: 900, hard: 1000 } }
    tmpfs: /cache:size=8m
    dns: 10.99.0.53
"#;

pub(super) fn miniflux(context: &Context) -> Result<()> {
    let mut site = Site::up_with(&context.programs, "compose-feeds", 1, Incus::Os)?;
    let converted = convert(
        context,
        &site.workspace,
        &[
            ("compose.yaml", MINIFLUX),
            (".env", &format!("ADMIN_PASSWORD={PASSWORD}")),
        ],
        "",
    )?;
    converted.says_all(&[
        "TF_VAR_postgres_password",
        "TF_VAR_admin_password",
        "migrate becomes a job",
    ])?;
    // Miniflux exits unless the job has created its tables.
    site.workspace
        .set("TF_VAR_postgres_password", "another-horse");
    site.workspace.set("TF_VAR_admin_password", PASSWORD);
    site.workspace.apply_to_empty_plan()?;
    let client = site.client("miniflux")?;
    add_category(&client, "Gardening")?;
    expect_category(&client, "Gardening")?;
    let state = site.workspace.state()?.to_string();
    ensure!(
        !state.contains("-horse") && !state.contains(PASSWORD),
        "the state has a secret: {state}"
    );

    let edit = |script: &str| {
        site.workspace
            .shell(&format!("sed -i '{script}' *.tf"))?
            .succeeded()
    };
    edit("s/2\\.2\\.9/2.2.10/; s/-migrate\"]/-migrat\"]/")?;
    let failed = site.workspace.apply()?.failed()?;
    failed.says_all(&["exit code 2", "flag provided but not defined"])?;
    site.expect_tag("feeds-miniflux", "2.2.9")?;
    expect_category(&client, "Gardening")?;
    edit("s/-migrat\"]/-migrate\"]/")?;
    site.workspace.apply_to_empty_plan()?;
    site.expect_tag("feeds-miniflux", "2.2.10")?;
    expect_category(&client, "Gardening")
}

pub(super) fn prometheus(context: &Context) -> Result<()> {
    let site = Site::up(&context.programs, "compose-metrics", 1)?;
    let (workspace, observer) = (&site.workspace, site.lab.observer());
    let files = [
        ("compose.yaml", PROMETHEUS),
        ("prometheus.yml", "global:\n  scrape_interval: 17s\n"),
    ];
    convert(context, workspace, &files, "")?.says("into the volume metrics-prometheus-data")?;
    workspace.apply_to_empty_plan()?;
    let client = site.client("prometheus")?;
    let config = client.get("/api/v1/status/config")?;
    ensure!(
        config.contains("scrape_interval: 17s"),
        "Prometheus lacks its file: {config}"
    );

    let workload = observer.only_workload("metrics-prometheus")?.name;
    for check in [
        "grep -q 'NoNewPrivs:.1' /proc/$(pidof prometheus)/status",
        "grep -q 'CapBnd:.0000000000000001' /proc/$(pidof prometheus)/status",
        "grep -q 'open files.* 1000 ' /proc/$(pidof prometheus)/limits",
        "grep -qx 1234 /proc/sys/net/core/somaxconn",
        "grep -q '/cache .*size=8192k' /proc/mounts",
        "grep -q 10.99.0.53 /etc/resolv.conf",
    ] {
        exec_in(&observer, &workload, check)?;
    }
    let member = site.lab.first();
    let curl = |host: &str| format!("curl -fsS -m 30 --noproxy '*' http://{host}:9091/-/ready");
    workspace
        .shell(&format!(
            "nsenter --net={} {}",
            member.network().display(),
            curl("127.0.0.1")
        ))?
        .succeeded()?;
    workspace
        .shell(&format!("! {}", curl(member.address())))?
        .succeeded()?;

    copy_data(context, &site)?;
    let workload = observer.only_workload("metrics-prometheus")?.name;
    exec_in(
        &observer,
        &workload,
        "test \"$(stat -c %u:%g /prometheus/old)\" = 65534:7",
    )?;
    workspace.expect_empty_plan().map(drop)
}

/// Runs the commands of the guide without `sudo`.
fn copy_data(context: &Context, site: &Site) -> Result<()> {
    let folder = site.workspace.folder().join("data");
    fs::create_dir(&folder)?;
    fs::write(folder.join("old"), "")?;
    chown(folder.join("old"), Some(65534), Some(7))?;
    chown(&folder, Some(65534), Some(65534))?;
    let guide =
        fs::read_to_string(crate::tofu::repository().join("docs/guides/convert-compose-files.md"))?;
    let mut blocks = guide
        .split("```sh\n")
        .filter_map(|rest| Some(rest.split_once("```")?.0));
    let script = blocks
        .find(|block| block.contains("cp --replace"))
        .context("the guide has no commands that copy data")?;
    let script = script.replace(
        "sudo ~/.local/bin/homelabctl",
        &context.programs.homelabctl()?.to_string_lossy(),
    );
    site.workspace
        .shell(&format!("echo metrics-prometheus | {script}"))?
        .succeeded()
        .map(drop)
}
