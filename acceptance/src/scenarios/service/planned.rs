//! Tests that clients lose no connections when a planned change, such as an evacuation, moves an app's address.

use std::io::Read as _;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::address::{WEB, app, client, target};
use super::client::{Attempt, Client, expect_no_loss, losses};
use crate::lab::{Incus, Lab, Member, VERSION_1, VERSION_2};
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::{AGENT_TIMEOUT, Site, quick_agent};
use crate::scenarios::exec_in;

/// How long a download must survive after the app's address has moved. This exceeds a drain with no open connections.
const AFTER_MOVE: Duration = Duration::from_secs(4);

struct Stage {
    site: Site,
    web: Client,
}

/// Moves a replica to another member, and evacuates and restores a member. `make soak` also tests a rollout, an app
/// with a single replica, and moving by hand or evacuating by an apply.
pub(super) fn run(context: &Context, incus: Incus) -> Result<()> {
    let lab = Lab::up_with("planned", 3, incus)?;
    let site = Site::new(context, lab, &fleet(2, VERSION_1, "default"))?;
    let stage = Stage {
        web: client(&site, WEB)?,
        site,
    };
    let mut attempts = stage.move_by_placement(2, VERSION_1)?;
    attempts.extend(stage.evacuate_by_hand()?);
    if context.kill_every == 1 {
        attempts.extend(stage.watch("a rollout", || stage.apply(&fleet(2, VERSION_2, "default")))?);
        attempts.extend(stage.scale_down()?);
        attempts.extend(stage.move_by_placement(1, VERSION_2)?);
        attempts.extend(stage.watch("scaling up", || {
            stage.apply(&fleet(2, VERSION_2, "default"))
        })?);
        attempts.extend(stage.evacuate_by_apply()?);
        for asks_first in [true, false] {
            attempts.extend(stage.move_by_hand(asks_first)?);
        }
    }
    expect_no_loss("planned changes", &attempts).with_context(|| stage.site.logs())
}

fn fleet(replicas: u32, image: &'static str, group: &str) -> String {
    let placed = format!("placement = {{ group = \"{group}\" }}\n  service =");
    quick_agent() + &app("web", replicas, image, WEB).replace("service =", &placed)
}

impl Stage {
    fn move_by_placement(&self, replicas: u32, image: &'static str) -> Result<Vec<Attempt>> {
        let (_, home) = target(&self.site, "web")?;
        let group = format!("others-{replicas}");
        self.incus(&format!("cluster group create {group}"))?;
        for member in self
            .site
            .lab
            .members()
            .iter()
            .filter(|one| one.name() != home.name())
        {
            self.incus(&format!("cluster group add {} {group}", member.name()))?;
        }
        self.watch("a move", || {
            self.download_during(|| self.apply(&fleet(replicas, image, &group)))
        })
    }

    /// Scales `web` down to one replica, so that the replica that serves the app's address is deleted.
    fn scale_down(&self) -> Result<Vec<Attempt>> {
        let (workload, home) = target(&self.site, "web")?;
        if workload.starts_with("web-0-") {
            self.incus(&format!("exec agent-{}-g0 -- hand-over", home.name()))?;
        }
        self.watch("scaling down", || {
            self.download_during(|| self.apply(&fleet(1, VERSION_2, "default")))
        })
    }

    fn evacuate_by_hand(&self) -> Result<Vec<Attempt>> {
        let home = target(&self.site, "web")?.1.name();
        self.watch("`incus cluster evacuate` and `restore`", || {
            self.download_during(|| self.incus(&format!("cluster evacuate {home} --force")))?;
            self.incus(&format!("cluster restore {home} --force"))
        })
    }

    fn evacuate_by_apply(&self) -> Result<Vec<Attempt>> {
        let (_, home) = target(&self.site, "web")?;
        let (name, address) = (home.name(), home.address());
        // On IncusOS the provider would otherwise expect a ZFS pool.
        let storage = if home.incus() == Incus::Os {
            r#"storage = { pool = "local", driver = "dir" }"#
        } else {
            ""
        };
        let declare = |state: &str| {
            let member =
                format!("name = {name:?}\naddress = {address:?}\nstate = {state:?}\n{storage}");
            let run = self.site.deploy(&format!(
                "{}resource \"homelab_cluster_member\" \"home\" {{\n{member}\n}}\n",
                fleet(2, VERSION_2, "default")
            ))?;
            let missing = &self
                .site
                .workspace
                .attributes("homelab_cluster_member.home")?["missing"];
            ensure!(
                *missing == json!([]),
                "{name} lacks {missing}: {}",
                run.output
            );
            Ok(())
        };
        self.watch("a declared evacuation and restore", || {
            self.download_during(|| declare("evacuated"))?;
            declare("online")
        })
    }

    fn move_by_hand(&self, asks_first: bool) -> Result<Vec<Attempt>> {
        let (workload, home) = target(&self.site, "web")?;
        let replicas = self.site.observer.workloads("web")?;
        let mut members = self.site.lab.members().iter().map(Member::name);
        let free = members
            .find(|name| replicas.iter().all(|one| one.location != *name))
            .context("no member is free")?;
        self.watch("`incus stop`, `move` and `start`", || {
            if asks_first {
                self.download_during(|| {
                    self.incus(&format!("exec agent-{}-g0 -- hand-over", home.name()))
                })?;
            }
            self.incus(&format!("stop {workload}"))?;
            self.incus(&format!("move {workload} --target {free}"))?;
            self.incus(&format!("start {workload}"))
        })
    }

    /// Keeps connecting to `web` while `change` runs and until the agents have settled. Returns all attempts.
    fn watch(&self, what: &str, change: impl FnOnce() -> Result<()>) -> Result<Vec<Attempt>> {
        let attempts = self
            .web
            .load_during(|| change().and_then(|()| self.site.wait_until_settled()));
        let attempts = attempts.with_context(|| format!("{what}\n{}", self.site.logs()))?;
        eprintln!("{}", losses(what, &attempts));
        Ok(attempts)
    }

    /// Checks that a download continues while another replica gets the new connections.
    fn download_during(&self, change: impl FnOnce() -> Result<()> + Send) -> Result<()> {
        let (old, _) = target(&self.site, "web")?;
        exec_in(
            &self.site.observer,
            &old,
            // A write in place would cut the answers that are on their way.
            &format!("echo {old} >/www/new && busybox mv /www/new /www/version"),
        )?;
        self.web.expect(&format!("app/{old}"))?;
        let mut download = self.web.download("/cgi-bin/slow")?;
        thread::scope(|scope| {
            let change = scope.spawn(change);
            let (mut moved, mut buffer) = (None::<Instant>, vec![0; 1 << 20]);
            let downloaded =
                wait_until("the download has outlasted the move", AGENT_TIMEOUT, || {
                    ensure!(download.read(&mut buffer)? > 0, "the download was cut");
                    ensure!(
                        !change.is_finished(),
                        "the change has not waited for the download"
                    );
                    let has_moved = self.web.get("/version").is_ok_and(|answer| answer != old);
                    moved = moved.or(has_moved.then(Instant::now));
                    Ok(moved.is_some_and(|at| at.elapsed() > AFTER_MOVE))
                });
            drop(download);
            change
                .join()
                .ok()
                .context("the change panicked")?
                .and(downloaded)
        })
    }

    fn apply(&self, text: &str) -> Result<()> {
        self.site.deploy(text).map(drop)
    }

    fn incus(&self, line: &str) -> Result<()> {
        self.site.incus(line).map(drop)
    }
}
