//! `examples/quickstart` as a user would run it, on a lab of its own, each step named before it begins.
//!
//! The example is applied as it is written; only the image and the place of Incus are given from outside. A step that
//! does not come out as promised ends the demo with an error.
#![allow(clippy::print_stdout, reason = "a demo is there to be read")]

use std::fs;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::interrupt;
use crate::lab::{self, BROKEN, Lab, VERSION_1, VERSION_2};
use crate::scenarios::service::client::Client;
use crate::tofu::{self, Build, Programs};
use crate::watch::watch;
use crate::workspace::{Run, Workspace};

/// The app that the example declares.
const APP: &str = "web";

/// Runs the demo.
pub fn run() -> Result<()> {
    interrupt::listen()?;
    lab::check_machine()?;
    step("Building the provider and the agent; the first time this takes some minutes");
    let programs = Programs::find(Build::Debug)?;
    programs.agent()?;
    outcome(&format!("It runs with {}", programs.told));
    step("Starting a throw-away Incus with a storage pool, a network and test images");
    let lab = Lab::up("demo", 1)?;
    let mut workspace = Workspace::new(&programs, "quickstart")?;
    lab.connect_default_profile()?;
    workspace.inside(lab.operator()?);
    workspace.set(
        "HOMELAB_ENDPOINTS",
        &format!("unix://{}", lab.first().socket().display()),
    );
    fs::copy(
        tofu::repository().join("examples/quickstart/main.tf"),
        workspace.folder().join("main.tf"),
    )
    .context("copying examples/quickstart/main.tf")?;
    let demo = Demo {
        lab: &lab,
        workspace,
    };
    demo.first_apply()?;
    demo.second_image()?;
    demo.broken_image()?;
    demo.repair()?;
    demo.destroy()?;
    step("Taking Incus down");
    lab.down()?;
    println!("\n{}", how_to_continue(&programs));
    Ok(())
}

/// Says what comes next, before it takes time.
fn step(what: &str) {
    println!("\n==> {what}");
}

/// Says what came of it.
fn outcome(what: &str) {
    println!("    {what}");
}

/// What to type to do the same by hand.
fn how_to_continue(programs: &Programs) -> String {
    let tofu = programs.tofu.display();
    format!(
        "That was examples/quickstart. To try it yourself, install the provider and start an Incus that stays:

  make install
  make lab-up

Open the shell that this prints, and then:

  cd examples/quickstart
  {tofu} init
  {tofu} apply -var image={VERSION_1}"
    )
}

struct Demo<'a> {
    lab: &'a Lab,
    workspace: Workspace,
}

impl Demo<'_> {
    fn first_apply(&self) -> Result<()> {
        let plan = self.tofu("plan", VERSION_1, &["-out=plan"])?.succeeded()?;
        let planned =
            self.workspace.planned_change("homelab_network.lan")?["after"]["assignments"].take();
        ensure!(
            planned["attic"].is_string(),
            "the plan does not show the addresses: {}",
            plan.told()
        );
        outcome(&format!(
            "The plan shows the final addresses: {}",
            addresses(&planned)
        ));
        let apply = self
            .tofu("apply", VERSION_1, &["-auto-approve"])?
            .succeeded()?;
        self.answers("v1", 2)?;
        outcome(&format!(
            "{:.0?}: two replicas of {APP} run and answer v1",
            apply.took
        ));
        self.plans_nothing(VERSION_1)
    }

    fn second_image(&self) -> Result<()> {
        let plan = self.tofu("plan", VERSION_2, &[])?.succeeded()?;
        let changes = plan
            .output
            .lines()
            .skip_while(|line| !line.contains("# homelab_app"));
        changes
            .take_while(|line| !line.is_empty())
            .for_each(outcome);
        let apply = || {
            self.tofu("apply", VERSION_2, &["-auto-approve"])?
                .succeeded()
        };
        let (apply, watched) = watch(&self.lab.observer(), APP, apply)?;
        self.answers("v2", 2)?;
        ensure!(
            watched.fewest() >= 2,
            "at one moment only {} workloads ran",
            watched.fewest()
        );
        outcome(&format!(
            "{:.0?}: both replicas answer v2, and at least {} workloads ran at any time ({} looks from outside)",
            apply.took,
            watched.fewest(),
            watched.looks()
        ));
        Ok(())
    }

    fn broken_image(&self) -> Result<()> {
        let apply = self
            .tofu("apply", BROKEN, &["-auto-approve"])?
            .failed()?
            .says("cannot open /etc/app.conf")?;
        self.answers("v2", 2)?;
        let error = apply
            .output
            .lines()
            .find_map(|line| line.split_once("Error: "))
            .map_or("", |(_, error)| error);
        outcome(&format!(
            "{:.0?}: the apply fails as it should, and both replicas still answer v2",
            apply.took
        ));
        outcome(&format!(
            "\"{error}\", with the last output \"cannot open /etc/app.conf\""
        ));
        let plan = self.tofu("plan", BROKEN, &["-detailed-exitcode"])?;
        ensure!(
            plan.code == Some(2),
            "the failure is forgotten: {}",
            plan.told()
        );
        outcome("The plan is not empty: the rollout is still to be done");
        self.tofu("apply", VERSION_2, &["-auto-approve"])?
            .succeeded()?;
        outcome("No workload had to be replaced");
        self.plans_nothing(VERSION_2)
    }

    fn repair(&self) -> Result<()> {
        let observer = self.lab.observer();
        let before = observer.workloads(APP)?;
        let deleted = &before.first().context("a workload")?.name;
        step(&format!("incus delete --force {deleted}"));
        observer.delete(deleted)?;
        let since = std::time::Instant::now();
        crate::process::wait_until(
            "the agent has replaced it",
            std::time::Duration::from_secs(120),
            || {
                Ok(observer
                    .workloads(APP)?
                    .iter()
                    .filter(|one| one.is_running())
                    .count()
                    == before.len())
            },
        )?;
        outcome(&format!(
            "The agent has started a new workload after {:.1?}",
            since.elapsed()
        ));
        Ok(())
    }

    fn destroy(&self) -> Result<()> {
        let destroy = self
            .tofu("destroy", VERSION_2, &["-auto-approve"])?
            .succeeded()?;
        let left = self.lab.observer().instances("default")?;
        ensure!(left.is_empty(), "instances are left: {left:?}");
        outcome(&format!("{:.0?}: no instance is left", destroy.took));
        Ok(())
    }

    fn plans_nothing(&self, image: &str) -> Result<()> {
        let plan = self.tofu("plan", image, &["-detailed-exitcode"])?;
        ensure!(
            plan.code == Some(0),
            "the plan is not empty: {}",
            plan.told()
        );
        outcome("The plan is empty");
        Ok(())
    }

    fn tofu(&self, verb: &str, image: &str, more: &[&str]) -> Result<Run> {
        step(&format!("tofu {verb} -var image={image}"));
        let image = format!("-var=image={image}");
        self.workspace
            .run(&[&[verb, "-no-color", "-input=false", &image], more].concat())
    }

    fn answers(&self, version: &str, replicas: usize) -> Result<()> {
        let observer = self.lab.observer();
        let workloads = observer.workloads(APP)?;
        ensure!(workloads.len() == replicas, "{workloads:#?}");
        for workload in workloads {
            let answer = observer.answer(&workload.name, "/version")?;
            ensure!(
                answer == version,
                "{} answers {answer}, not {version}",
                workload.name
            );
        }
        let state = self.workspace.attributes("homelab_app.web")?;
        let address = format!("{}:8080", self.lab.first().address());
        ensure!(state["endpoints"][0] == address, "{}", state["endpoints"]);
        Client::new(self.lab, &address)?.expect(&format!("app/{version}"))?;
        outcome(&format!("http://{address} answers {version}"));
        Ok(())
    }
}

fn addresses(assignments: &Value) -> String {
    let pairs = assignments.as_object().into_iter().flatten();
    pairs
        .map(|(name, address)| format!("{name} {}", address.as_str().unwrap_or_default()))
        .collect::<Vec<_>>()
        .join(", ")
}
