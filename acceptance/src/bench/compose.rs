//! Compares everyday commands with Docker Compose on the same server. Both sides begin with the same Compose file, and
//! ours is what `homelabctl convert` makes of it.

pub(super) mod commands;
mod project;

use std::fs;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::outage::outage;
use super::{median, ratio};
use crate::lab::Docker;
use crate::scenario::Context;
use crate::scenarios::service::client::Client;
use crate::{http, process};
use project::{Project, set_round};

const ROUNDS: usize = 5;

const BUSYBOX: &str = include_str!("compose/busybox.yaml");
const MINIFLUX: &str = include_str!("compose/miniflux.yaml");

/// Makes the edit that `convert` suggests for an app without data.
const STATELESS: &str = r#"
resource "homelab_app" "bench_web" {
  type    = "generic-stateless"
  aliases = null
}
"#;

/// The port that both files publish, and the one that Docker publishes instead.
const PORT: u16 = 8080;
const PEER_PORT: u16 = 8081;

const UP: &str = "up -d --wait";

/// Our time, and that of Compose.
type Pair = (Duration, Duration);

pub(super) fn run(context: &Context) -> Result<()> {
    // The last column names all apps of the file for `stop` and `start`.
    for (title, file, unit) in [
        ("busybox", BUSYBOX, "bench-web"),
        ("Miniflux with PostgreSQL", MINIFLUX, "--stack bench"),
    ] {
        println!("{title}, exclusive, beside Docker Compose:");
        let sides = Sides::up(context, file)?;
        sides.first_apply()?;
        sides.variable("at most 1")?;
        sides.commands(unit)?;
        drop(sides);

        println!("{title}, stateless, beside Docker Compose:");
        let without_data = file.split_once("# A stateless app loses");
        let sides = Sides::up(context, without_data.map_or(file, |(start, _)| start))?;
        sides.make_stateless()?;
        sides.first_apply()?;
        sides.variable("0")?;
    }
    Ok(())
}

/// One server with our project and with Docker. Neither has pulled an image yet.
struct Sides {
    docker: Docker,
    project: Project,
}

impl Sides {
    fn up(context: &Context, file: &str) -> Result<Sides> {
        let project = Project::up(context)?;
        project.convert("bench", file)?;
        let docker = project.site.lab.docker()?;
        // With the default of three retries, a database that starts slowly would count as unhealthy.
        let each_second = "healthcheck:\n      interval: 1s\n      retries: 120";
        let file = publish(file, PEER_PORT).replace("healthcheck:", each_second);
        fs::write(docker.folder().join("compose.yaml"), file)?;
        Ok(Sides { docker, project })
    }

    fn make_stateless(&self) -> Result<()> {
        self.project.site.workspace.write("override.tf", STATELESS)
    }

    fn ours(&self, script: &str) -> Result<Duration> {
        Ok(self.project.run(script)?.took)
    }

    fn compose(&self, arguments: &str) -> Result<Duration> {
        let mut command = self.docker.client();
        let since = Instant::now();
        process::run(command.arg("compose").args(arguments.split(' ')))?;
        Ok(since.elapsed())
    }

    fn first_apply(&self) -> Result<()> {
        let times = (self.ours("tofu apply")?, self.compose(UP)?);
        print_ratio("A first apply", times, "at most 2");
        Ok(())
    }

    fn variable(&self, outage_aim: &str) -> Result<()> {
        let lab = &self.project.site.lab;
        let client = |port| Client::new(lab, &format!("{}:{port}", lab.first().address()));
        let (ours, peer) = (client(PORT)?, client(PEER_PORT)?);
        let mut outages = Vec::new();
        let times = rounds(|round| {
            let mut times = Pair::default();
            let own = outage(&ours, answers, || {
                times.0 = self.project.change_variable(round)?;
                Ok(())
            })?;
            set_round(&self.docker.folder().join("compose.yaml"), round)?;
            let other = outage(&peer, answers, || {
                times.1 = self.compose(UP)?;
                Ok(())
            })?;
            ensure!(!other.is_zero(), "Compose has not replaced its container");
            outages.push((own, other));
            Ok(times)
        })?;
        print_ratio("One changed variable", times, "at most 2");
        // A median would hide a gap that only some changes have.
        let longest = outages
            .into_iter()
            .reduce(|left, right| (left.0.max(right.0), left.1.max(right.1)));
        let longest = longest.context("no round has run")?;
        print_ratio("Its longest outage", longest, outage_aim);
        Ok(())
    }

    fn commands(&self, unit: &str) -> Result<()> {
        let restart = rounds(|_| {
            let own = self.ours("$CTL restart bench-web")?;
            let other = self.compose("restart web")?;
            // Compose's restart doesn't wait for the check.
            self.compose(UP)?;
            Ok((own, other))
        })?;
        print_difference("restart", restart, 1.5);

        let start = rounds(|_| {
            self.ours(&format!("$CTL stop {unit}"))?;
            let own = self.ours(&format!("$CTL start {unit}"))?;
            self.compose("stop")?;
            Ok((own, self.compose(UP)?))
        })?;
        print_difference(&format!("start {unit}"), start, 1.5);

        let plan = rounds(|_| {
            let own = self.ours("tofu plan -detailed-exitcode")?;
            Ok((own, self.compose(UP)?))
        })?;
        print_difference("A plan without changes", plan, 0.7);
        Ok(())
    }
}

/// Makes a Compose file publish another port of the server.
fn publish(file: &str, port: u16) -> String {
    file.replace(&format!("{PORT}:{PORT}"), &format!("{port}:{PORT}"))
}

/// Returns the medians of both sides. The first round has the number 1.
fn rounds(measure: impl FnMut(usize) -> Result<Pair>) -> Result<Pair> {
    let (own, other) = (1..=ROUNDS).map(measure).collect::<Result<_>>()?;
    Ok((median(own), median(other)))
}

/// Whether the app answers a request. The kernel accepts a connection at once, but a busy app may answer late.
fn answers(client: &Client) -> bool {
    let ask = || {
        let stream = TcpStream::connect_timeout(&client.address, Duration::from_millis(100))?;
        stream.set_read_timeout(Some(Duration::from_secs(1)))?;
        http::ask(stream, ("GET", "/healthcheck"), &[], &[])
    };
    ask().is_ok_and(|(head, _)| head.status() == 200)
}

fn print_ratio(what: &str, (own, other): Pair, aim: &str) {
    let ratio = ratio(own, other);
    println!("  {what}: {own:.2?}, {ratio:.2} times Compose's {other:.2?} (aim: {aim})");
}

fn print_difference(what: &str, (own, other): Pair, aim: f64) {
    let (ratio, more) = (ratio(own, other), own.as_secs_f64() - other.as_secs_f64());
    println!(
        "  {what}: {own:.2?}, {ratio:.2} times Compose's {other:.2?}, or {more:+.2} s (aim: at most {aim:+} s)"
    );
}
