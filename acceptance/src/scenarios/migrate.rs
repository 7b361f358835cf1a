//! Moves the projects of `acceptance/fixtures/migrate` in from the real Docker, while a client writes to a database.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::networks::site::{Site, eventually};
use crate::lab::{Docker, Incus, Lab};
use crate::process::wait_until;
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::tofu::repository;
use crate::workspace::{Run, RunningCommand};

const GROUP: &str = "migrate";

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_project_moves_in_beside_the_firewall_of_docker",
        proves: "`init` and `migrate` move a database and a web server from the real Docker, whose firewall drops \
                 forwarded packets. No confirmed write is lost, files keep their properties, and the ports answer.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 60,
        tier: Tier::Test,
        run: one_project,
    },
    Scenario {
        name: "a_server_moves_in_from_its_running_docker",
        proves: "A project that can't start runs under Docker again, and another one moves. After a boot \
                 only the new apps run. `--back` returns a project, and a second move keeps the newer data as a rescue.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 120,
        tier: Tier::Scenarios,
        run: on_one_server,
    },
    Scenario {
        name: "a_migration_over_ssh_continues_after_each_kill",
        proves: "A project moves over SSH onto three members, although the command is killed in each phase. No port \
                 opens before all apps are healthy, and no confirmed write is lost.",
        group: GROUP,
        needs: &[Need::Images],
        seconds: 120,
        tier: Tier::Scenarios,
        run: over_ssh_with_kills,
    },
];

const MIGRATE: &str = "$CTL migrate --tofu $FIXTURES/tofu";

/// Starts Docker beside the first member, and sets the variables of `functions.sh`.
pub(super) fn with_docker(context: &Context, mut site: Site) -> Result<(Site, Docker)> {
    site.workspace = site.workspace.with_mirror(&context.programs)?;
    let docker = site.lab.docker_before_incus()?;
    let text = |path: &Path| path.display().to_string();
    for (name, value) in docker.environment().into_iter().chain([
        (
            "TF_VAR_state_key",
            "correct horse battery staple".to_owned(),
        ),
        ("TOFU", text(&context.programs.tofu)),
        (
            "FIXTURES",
            text(&repository().join("acceptance/fixtures/migrate")),
        ),
        ("STACKS", text(docker.folder())),
        ("SERVER", site.lab.first().address().to_string()),
    ]) {
        site.workspace.set(name, &value);
    }
    Ok((site, docker))
}

struct Server {
    docker: Docker,
    site: Site,
}

impl Server {
    /// Starts Docker beside the first member, and its projects with the commands `up`.
    fn up(context: &Context, name: &'static str, members: usize, up: &str) -> Result<Self> {
        let site = Site::on(context, name, Lab::up_with(name, members, Incus::V7)?)?;
        let (site, docker) = with_docker(context, site)?;
        let server = Self { docker, site };
        server.sh(&format!("{up}; $CTL init; rm agent.tf"))?;
        server.site.note("Docker runs the projects");
        Ok(server)
    }

    fn start(&self, script: &str) -> Result<RunningCommand> {
        let script = format!(". $FIXTURES/functions.sh; {script}");
        let workspace = &self.site.workspace;
        workspace.start_program(Path::new("sh"), &["-ec", &script])
    }

    fn sh(&self, script: &str) -> Result<Run> {
        self.start(script)?.wait()?.succeeded()
    }

    fn wait_for(&self, script: &str) -> Result<Run> {
        eventually(script, || self.sh(script))
    }

    /// Runs `work` while a client writes to port 5432 of each member.
    fn while_writing(&self, work: impl FnOnce() -> Result<()>) -> Result<()> {
        self.site.workspace.write("writing", "")?;
        let members = self.site.lab.members().iter();
        let addresses = String::from_iter(members.map(|one| format!(" {}", one.address())));
        let client = self.start(&format!("write{addresses}"))?;
        let result = work();
        fs::remove_file(self.site.workspace.folder().join("writing"))?;
        client.wait()?.succeeded()?;
        result
    }

    /// Checks that the project `shop` runs only on Incus, with all of its data.
    fn expect_moved(&self) -> Result<()> {
        let address = self.site.app("shop-db")?.member.address();
        self.sh(&format!(
            r#"has_confirmed_rows {address}
            get {address}:8080/link | grep hello
            $CTL exec shop-web -- sh -ec "$PROPERTIES" >new-properties
            diff properties new-properties
            [ "$(state shop-db-1) $(state shop-web-1)" = "exited no:0 exited no:0" ]
            ! grep -r $PGPASSWORD *.tf *.json *.txt"#
        ))
        .map(drop)
    }
}

const SAVE_PROPERTIES: &str = r#"docker exec shop-web-1 sh -ec "$PROPERTIES" >properties"#;

fn one_project(context: &Context) -> Result<()> {
    let server = Server::up(context, "migrate-one", 1, "up shop")?;
    server.sh(SAVE_PROPERTIES)?;
    server.while_writing(|| {
        let run = server.sh(&format!("{MIGRATE} --yes"))?;
        let mut lines = run.output.lines();
        let time = lines.find(|line| line.contains("The switch took"));
        server.site.note(time.unwrap_or_default());
        Ok(())
    })?;
    server.expect_moved()?;
    server.site.workspace.expect_empty_plan().map(drop)
}

fn on_one_server(context: &Context) -> Result<()> {
    let mut server = Server::up(context, "migrate", 1, "up shop broken tool")?;
    server.sh(SAVE_PROPERTIES)?;
    server.start(MIGRATE)?.wait()?.failed()?.says_all(&[
        "shop: shop-db, shop-web",
        "--skip tool/updater",
        "pass --yes",
    ])?;
    server
        .sh(&format!("unset TF_VAR_state_key; ! {MIGRATE} --yes"))?
        .says("TF_VAR_state_key is unset")?;
    server.sh("[ ! -e shop.tf ] && [ ! -e migrate.json ]")?;

    server.while_writing(|| {
        let run = server.start(&format!("{MIGRATE} --yes"))?.wait()?;
        run.failed()?
            .says_all(&["Moved to Incus: shop.", "It runs under Docker"])
            .map(drop)
    })?;
    server.expect_moved()?;
    server.sh(r#"grep 'postgres:17@sha256:' shop.tf
        [ "$(state broken-app-1)" = "running on-failure:7" ]; get $SERVER:8090"#)?;
    server
        .sh("! $CTL start broken-app")?
        .says("has not moved from Docker")?;
    ensure!(server.site.app("broken-app").is_err(), "both sides run");
    let workload = server.site.app("shop-db")?.name;
    ensure!(workload.ends_with("-g0"), "the ports have cost a restart");
    server.site.workspace.expect_empty_plan()?;

    let (lab, member) = (&server.site.lab, server.site.lab.first());
    lab.cut_power(&[member])?;
    server.docker.start()?;
    lab.restore_power(&[member])?;
    server.wait_for("rows $SERVER; get $SERVER:8080")?;
    server.expect_moved()?;
    ensure!(
        server.site.app("broken-app").is_err(),
        "the boot has started a stopped app"
    );
    server.site.note("only the new apps run after a boot");
    go_back_and_move_again(&server)
}

fn go_back_and_move_again(server: &Server) -> Result<()> {
    server.sh("$CTL exec shop-web -- sh -c 'echo written-on-incus >/data/on-incus'")?;
    server
        .sh(&format!("{MIGRATE} --back shop --yes"))?
        .says_all(&["Docker will lack all writes", "shop-web-data"])?;
    server.wait_for(
        r#"rows $SERVER; get $SERVER:8080; [ "$(state shop-web-1)" = "running always:0" ]"#,
    )?;
    server.sh("! get $SERVER:8080/on-incus")?;
    server.site.workspace.expect_empty_plan()?;
    ensure!(server.site.app("shop-db").is_err(), "both sides run");

    server.sh(&format!("rows $SERVER >confirmed; {MIGRATE} shop --yes"))?;
    server.expect_moved()?;
    let rescued =
        "for id in $($CTL snapshots --stack shop | awk '$2 == \"rescue\" { print $1 }'); do
        $CTL files shop-web $id /data/on-incus || true
    done";
    server.sh(rescued)?.says("written-on-incus").map(drop)
}

fn over_ssh_with_kills(context: &Context) -> Result<()> {
    let server = Server::up(context, "migrate-ssh", 3, "export READY=/ready; up shop")?;
    let (site, folder) = (&server.site, server.site.workspace.folder());
    server.sh(SAVE_PROPERTIES)?;
    let (_ssh, client) = site.lab.ssh_server(&server.docker.environment())?;
    // OpenSSH finds its configuration through /etc/passwd, so the options go into a script.
    let ssh = server.docker.folder().join("bin/ssh");
    fs::write(
        &ssh,
        format!("#!/bin/sh\nexec /usr/bin/ssh {} \"$@\"\n", client.options),
    )?;
    fs::set_permissions(&ssh, fs::Permissions::from_mode(0o755))?;
    let migrate = format!(
        "unset DOCKER_HOST; exec {MIGRATE} --yes --from {}",
        client.url
    );

    server.while_writing(|| {
        for phase in ["waiting", "switching", "starting", "opening"] {
            let mut command = server.start(&migrate)?;
            wait_until(phase, Duration::from_secs(900), || {
                ensure!(!command.has_ended()?, "{}", command.printed());
                let record = fs::read_to_string(folder.join("migrate.json")).unwrap_or_default();
                let has_begun =
                    phase != "waiting" || command.printed().contains("copying the data");
                Ok(has_begun && record.contains(&format!("\"{phase}\"")))
            })?;
            if phase == "starting" {
                server.wait_for(
                    "$CTL exec shop-db -- pg_isready -h 127.0.0.1; $CTL exec shop-web true",
                )?;
                let address = site.app("shop-db")?.member.address();
                let answer = server.sh(&format!("sleep 3; ! rows {address}"));
                answer.context("the database has its port before the web server is healthy")?;
            }
            command.kill()?;
            site.note(&format!("killed while {phase}"));
            if phase == "starting" {
                server.sh("$CTL exec shop-web -- touch /ready")?;
            }
        }
        server.sh(&migrate)?.says("Moved to Incus: shop.").map(drop)
    })?;
    server.expect_moved()?;
    site.workspace.expect_empty_plan().map(drop)
}
