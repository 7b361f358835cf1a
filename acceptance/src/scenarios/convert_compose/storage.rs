//! Runs converted services that share folders, with a large file and a check that the converter has chosen.

use std::fs;

use anyhow::Result;

use super::convert;
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::scenarios::real::site::Site;

const COMPOSE: &str = r#"name: shop
services:
  db:
    image: postgres:17
    environment: { POSTGRES_HOST_AUTH_METHOD: trust }
    volumes:
      - data:/var/lib/postgresql/data
      - ${HOST}/dump.sql:/dump.sql:ro
      - ${HOST}/exports:/exports
      - ${HOST}/site:/site
  reader:
    image: postgres:17
    entrypoint: [sleep, "100000"]
    volumes: ["${HOST}/exports/daily:/daily", "${HOST}/site:/site:ro"]
volumes:
  data:
"#;

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::up(&context.programs, "compose-storage", 1)?;
    let (workspace, observer) = (&site.workspace, site.lab.observer());
    let host = site.lab.first().directory().with_file_name("host");
    fs::create_dir_all(host.join("exports/daily"))?;
    fs::write(host.join("dump.sql"), "\n".repeat(2 << 20))?;
    let files = [
        ("compose.yaml", COMPOSE),
        (".env", &format!("HOST={}", host.display())),
    ];
    convert(context, workspace, &files, "")?
        .says("usual port")?
        .says_not("no longer shares")?;
    // The converter doesn't read the image, so the apply asks about the VOLUME that the reader doesn't use.
    let consent = r#"start_without = ["/var/lib/postgresql/data"]"#;
    workspace.apply_fails_with(consent)?;
    let aliases = r#"["reader"]"#;
    site.edit(aliases, &format!("{aliases}\n  {consent}"))?;
    workspace.apply_to_empty_plan()?;
    for (app, script) in [
        ("shop-db", "test $(wc -c </dump.sql) = 2097152"),
        ("shop-db", "touch /exports/daily/new /site/new"),
        ("shop-reader", "ls /daily/new /site/new"),
    ] {
        exec_in(&observer, &observer.only_workload(app)?.name, script)?;
    }
    Ok(())
}
