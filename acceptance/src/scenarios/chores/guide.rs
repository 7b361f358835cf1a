//! Runs the commands of the guide "Daily chores", section by section.

use std::fs;

use anyhow::{Context as _, Result, bail};

use super::{Shell, first_start};
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;
use crate::scenarios::protection::site::{PASSWORD, backup, one_server};
use crate::tofu::repository;

fn declared(name: &str, password: &str, version: u8) -> String {
    format!(
        r#"{}
resource "homelab_app" "db" {{
  name     = "{name}"
  replicas = 1
  image    = {{ reference = "postgres:17" }}
  volumes  = {{ data = {{ path = "/var/lib/postgresql/data", pool = "data", size = "1GiB" }} }}
  health   = {{ check = {{ exec = {{ command = ["pg_isready", "-h", "127.0.0.1"] }} }}, min_healthy_time = "0s" }}

  secrets_wo         = {{ POSTGRES_PASSWORD = "{password}" }}
  secrets_wo_version = {version}
  {}
}}
"#,
        quick_agent(),
        backup("24h", PASSWORD, 1)
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let (site, _mirror) = one_server(context, "chores")?;
    let (_s3, shell) = (
        site.lab.s3(&site.lab.directory().join("s3"))?,
        Shell::new(context, &site),
    );
    site.deploy(&declared("db", "the-old-password", 1))?;
    let sql = |app: &str, query: &str| {
        format!("homelabctl exec {app} -- psql -U postgres -Atqc \"{query}\"")
    };
    shell.run(&sql("db", "create table notes as select 'kept' as text"))?;
    shell.run("homelabctl backup db")?;
    let guide = fs::read_to_string(repository().join("docs/guides/daily-chores.md"))?;
    for section in guide.split("\n## ").skip(1) {
        let (title, commands) = section
            .lines()
            .next()
            .zip(
                section
                    .split("```")
                    .nth(1)
                    .and_then(|block| block.strip_prefix("sh\n")),
            )
            .context("a section has no commands")?;
        // A busy machine may need longer to open the port.
        let commands = commands.replace(
            "sleep 2",
            "until pg_isready -h 127.0.0.1 -p 15432; do kill -0 $!; sleep 1; done",
        );
        let follow = |answer: &str, check: &str| {
            shell.run(&format!(
                "export PGPASSWORD=the-old-password; echo {answer} | {{\n{commands}}}\n{check}"
            ))
        };
        match title {
            "See what runs" => follow("", "")?.says_all(&["db healthy postgres:17", "Workload: db-g0"]),
            "Read logs" => follow("", "homelabctl logs db | grep 'ready to accept'"),
            "Restart" => follow("", "homelabctl logs db")?.says("restart of db-g0"),
            "Stop for a week" => {
                site.declare(&declared("db", "the-old-password", 2))?;
                follow("", "homelabctl logs db")?.says_all(&["is stopped, and stays off", "restart of db-g0", "restart as db-g1"])
            }
            "Run a command" => follow("", "grep -x kept dump.sql"),
            "Copy files" => follow("", "homelabctl exec db -- stat -c 'owner %u' /var/lib/postgresql/data/pg_hba.conf")?.says("owner 999"),
            "Replace all data" => follow("db", "")?.says("To undo that"),
            "Delete a rescue volume" => {
                let name = "$(homelabctl status | grep -o 'homelab.rescue[.0-9]*[0-9]' | head -n 1)";
                shell.run(&format!("echo delete | {}", commands.replace("homelab.rescue.1790000000000.0", name)))?.says("Deleted")
            }
            first_start::SECTION => continue,
            "Get one file of a backup" => follow("", "cmp old.conf pg_hba.conf"),
            "Reach the database from your laptop" => follow("", "")?.says("PostgreSQL 17"),
            "Change a password" => {
                site.declare(&declared("db", "the-new-password", 3))?;
                follow("", "tofu apply; homelabctl exec db -- sh -c 'PGPASSWORD=$POSTGRES_PASSWORD psql -h $(hostname) -U postgres -c select'")?.says("ALTER ROLE")
            }
            "Rename" => {
                site.declare(&declared("postgres", "the-new-password", 3))?;
                follow("postgres", &(sql("postgres", "table notes") + " | grep -x kept"))
            }
            "Remove everything" => follow("uninstall", "! incus project show homelab"),
            _ => bail!("no test follows the section {title:?}"),
        }.context(title.to_owned())?;
    }
    Ok(())
}
