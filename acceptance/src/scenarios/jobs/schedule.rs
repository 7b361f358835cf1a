//! Tests a scheduled `pg_dump` on three members. Each run adds its minute to the database.

use anyhow::{Context as _, Result, ensure};

use super::listed;
use crate::lab::Lab;
use crate::scenario::Context;
use crate::scenarios::agent::site::{Site, quick_agent};
use crate::scenarios::exec_in;

/// The run lasts long enough to end the acting agent meanwhile.
const SCRIPT: &str = "psql -c 'create table if not exists runs (at timestamptz)' -c 'insert into runs values (now())' \
                      && pg_dump -f /dumps/$(date +%s).sql && sleep 10";

fn hcl(member: &str, standby: &str) -> String {
    format!(
        r#"{agent}
resource "homelab_stack" "feeds" {{
  name       = "feeds"
  member     = "{member}"
  allow_stop = true
  volumes    = {{ dumps = {{}} }}
  standby    = {{ every = "1m", member = "{standby}", failover = "auto" }}
}}

resource "homelab_app" "db" {{
  name     = "db"
  stack    = homelab_stack.feeds.name
  image    = {{ reference = "postgres:17" }}
  workload = {{ environment = {{ POSTGRES_HOST_AUTH_METHOD = "trust" }} }}
  health   = {{ check = {{ exec = {{ command = ["pg_isready", "-h", "127.0.0.1"] }} }}, min_healthy_time = "2s" }}

  volumes = {{
    data  = {{ path = "/var/lib/postgresql/data" }}
    dumps = {{ from_stack = "dumps", path = "/dumps", read_only = true }}
  }}
}}

resource "homelab_job" "dump" {{
  name     = "dump"
  stack    = homelab_stack.feeds.name
  image    = {{ reference = "postgres:17" }}
  schedule = "* * * * *"
  timezone = "Europe/Vienna"
  volumes  = {{ dumps = {{ from_stack = "dumps", path = "/dumps" }} }}

  workload = {{
    entrypoint  = ["/bin/sh", "-c", "{SCRIPT}"]
    environment = {{ PGHOST = homelab_app.db.name, PGUSER = "postgres" }}
  }}
}}
"#,
        agent = quick_agent()
    )
}

pub(super) fn run(context: &Context) -> Result<()> {
    let (lab, _disks) = Lab::up_on_btrfs("job-schedule")?;
    lab.connect_default_profile()?;
    lab.enable_nat()?;
    let _mirror = lab.mirror()?;
    let mut site = Site::empty(context, lab)?;
    site.workspace.enter(&site.lab);
    site.deploy(&quick_agent())?;
    site.wait_until_settled()?;

    // The stack keeps the agent that renews its lease.
    let acting = site.acting()?;
    let leader = site.observer.instance(&acting)?["location"].clone();
    let names = site.lab.members().iter().map(|member| member.name());
    let [home, standby] = Vec::from_iter(names.filter(|name| leader != *name))[..] else {
        anyhow::bail!("the acting agent is on {leader}");
    };
    site.deploy(&hcl(home, standby))?;
    next_success(&site, home)?;

    site.until("a run is in progress", || {
        let printed = site.ctl("logs dump")?;
        Ok(printed.contains("INSERT") && printed.contains("has not ended"))
    })?;
    site.incus(&format!("stop --force {acting}"))?;
    next_success(&site, home)?;
    next_success(&site, home)?;
    ensure!(site.acting()? != acting, "{acting} still acts");

    site.ctl(&format!("move --stack feeds {standby} --yes"))?;
    next_success(&site, standby)?;
    site.ctl("hold dump")?;
    expect_one_run_for_each_minute(&site)
}

/// Waits until the next run has ended, and checks that it has succeeded on `member`.
fn next_success(site: &Site, member: &str) -> Result<()> {
    let before = listed(site, "dump")?["ended_at"].clone();
    site.until("a run ends", || {
        let job = listed(site, "dump")?;
        Ok(job["state"] != "running" && job["ended_at"] != before)
    })?;
    let job = listed(site, "dump")?;
    ensure!(
        job["state"] == "succeeded" && job["member"] == member,
        "{job}\n{}",
        site.logs()
    );
    Ok(())
}

fn expect_one_run_for_each_minute(site: &Site) -> Result<()> {
    let db = site.observer.only_workload("db")?.name;
    let output = |command: &str| {
        exec_in(&site.observer, &db, &format!("({command}) >/tmp/output"))?;
        site.observer.read_file(&db, "/tmp/output")
    };
    let query = "select floor(extract(epoch from at) / 60) from runs order by at";
    let rows = output(&format!("psql -U postgres -Atc '{query}'"))?;
    let minutes: Vec<u64> = rows
        .lines()
        .map(str::parse)
        .collect::<Result<_, _>>()
        .context(rows.clone())?;
    ensure!(
        minutes.len() >= 4 && minutes.windows(2).all(|pair| pair[1] == pair[0] + 1),
        "the job has run in these minutes: {minutes:?}\n{}",
        site.logs()
    );
    let dumps = output("grep -l 'COPY public.runs' /dumps/*.sql")?;
    ensure!(
        dumps.lines().count() == minutes.len(),
        "{} runs have left these dumps: {dumps}",
        minutes.len()
    );
    Ok(())
}
