//! Applies and then edits the quickstart example in its own lab, as a user would. Prints each step before it runs, and
//! fails if a step has an unexpected result.
#![allow(clippy::print_stdout, reason = "the demo prints its steps")]

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::interrupt;
use crate::lab;
use crate::process::wait_until;
use crate::scenarios::real::miniflux::{self, add_category, expect_category};
use crate::scenarios::real::site::Site;
use crate::scenarios::service::client::Client;
use crate::tofu::{self, Build, Programs};
use crate::watch::watch;
use crate::workspace::Run;

/// The apps that the example declares.
const MINIFLUX: &str = "feeds";
const DATABASE: &str = "feeds-db";

/// The category that the demo saves in Miniflux.
const CATEGORY: &str = "Gardening";

pub fn run() -> Result<()> {
    interrupt::listen()?;
    lab::check_machine()?;
    step("Packing the agent, and looking for OpenTofu");
    let programs = Programs::find(Build::Debug)?;
    programs.agent()?;
    outcome(&format!("It runs with {}", programs.tofu_description));
    step("Starting a throw-away Incus 7.0, and a registry with Debian's Miniflux and PostgreSQL");
    let mut site = Site::up(&programs, "demo", 1)?;
    let workspace = &mut site.workspace;
    workspace.set("TF_VAR_database_password", "correct-horse");
    workspace.set("TF_VAR_admin_password", miniflux::PASSWORD);
    let example = tofu::repository().join("examples/quickstart/main.tf");
    let example = fs::read_to_string(example).context("reading examples/quickstart/main.tf")?;
    workspace.write("main.tf", &example)?;
    let demo = Demo::start(&site)?;
    demo.upgrade_miniflux()?;
    demo.upgrade_database()?;
    demo.break_a_setting()?;
    demo.repair()?;
    demo.destroy()?;
    step("Taking Incus down");
    site.lab.down()?;
    println!("\n{}", how_to_continue(&programs));
    Ok(())
}

fn step(what: &str) {
    println!("\n==> {what}");
}

fn outcome(what: &str) {
    println!("    {what}");
}

/// Returns instructions for repeating the demo by hand.
fn how_to_continue(programs: &Programs) -> String {
    let tofu = programs.tofu.display();
    format!(
        "That was examples/quickstart. To try it yourself, install the provider and start an Incus that stays:

  make install
  make lab-up LAB_INCUS=7.0

Open the shell that this prints, and then:

  cd examples/quickstart
  {tofu} init
  {tofu} apply"
    )
}

struct Demo<'a> {
    site: &'a Site,
    /// The HTTP client that stands in for the user's browser.
    client: Client,
}

impl Demo<'_> {
    fn start(site: &Site) -> Result<Demo<'_>> {
        step("tofu plan");
        site.workspace.expect_changes()?;
        let planned = site.workspace.planned_change("homelab_network.lan")?;
        let addresses = &planned["after"]["assignments"];
        ensure!(addresses["attic"].is_string(), "the plan has {planned}");
        outcome(&format!("The plan shows the final addresses: {addresses}"));

        step("tofu apply");
        let apply = site.workspace.apply()?.succeeded()?;
        let client = site.client("miniflux")?;
        outcome(&format!(
            "{:.0?}: Miniflux runs at http://{}, and finds PostgreSQL under the name db",
            apply.took, client.address
        ));
        add_category(&client, CATEGORY)?;
        outcome(&format!("Its API has saved the category {CATEGORY}"));
        let demo = Demo { site, client };
        demo.plans_nothing()?;
        Ok(demo)
    }

    fn upgrade_miniflux(&self) -> Result<()> {
        self.edit("miniflux:2.2.9", "miniflux:2.2.10")?;
        step("tofu plan");
        let plan = self.site.workspace.expect_changes()?;
        plan.output
            .lines()
            .skip_while(|line| !line.contains("# homelab_app"))
            .take_while(|line| !line.is_empty())
            .for_each(outcome);
        let observer = self.site.lab.observer();
        let (apply, watched) = watch(&observer, MINIFLUX, || self.apply()?.succeeded())?;
        self.site.expect_tag(MINIFLUX, "2.2.10")?;
        ensure!(watched.fewest() >= 1, "at one moment no Miniflux ran");
        outcome(&format!(
            "{:.0?}: the new Miniflux started next to the old one, and then took over",
            apply.took
        ));
        self.has_its_data()
    }

    fn upgrade_database(&self) -> Result<()> {
        self.edit("postgres:17.5", "postgres:17.6")?;
        let observer = self.site.lab.observer();
        let (apply, watched) = watch(&observer, DATABASE, || self.apply()?.succeeded())?;
        self.site.expect_tag(DATABASE, "17.6")?;
        ensure!(watched.most() == 1, "two databases ran at once");
        outcome(&format!(
            "{:.0?}: the old PostgreSQL stopped, and the new one started on its volume",
            apply.took
        ));
        self.has_its_data()
    }

    fn break_a_setting(&self) -> Result<()> {
        const COMPLAINT: &str = "database \"typo\" does not exist";
        self.edit("@db/postgres", "@db/typo")?;
        let apply = self.apply()?.failed()?.says(COMPLAINT)?;
        outcome(&format!(
            "{:.0?}: the apply fails as it should, and the old Miniflux keeps running:\n",
            apply.took
        ));
        apply.error().lines().for_each(outcome);
        outcome("");
        self.has_its_data()?;
        self.edit("@db/typo", "@db/postgres")?;
        self.apply()?.succeeded()?;
        self.plans_nothing()
    }

    fn repair(&self) -> Result<()> {
        let observer = self.site.lab.observer();
        let deleted = observer.workloads(DATABASE)?.pop().context("a workload")?;
        step(&format!("incus delete --force {}", deleted.name));
        observer.delete(&deleted.name)?;
        let since = Instant::now();
        wait_until(
            "the agent has replaced the database",
            Duration::from_secs(120),
            || Ok(expect_category(&self.client, CATEGORY).is_ok()),
        )?;
        outcome(&format!(
            "{:.0?}: the agent has started a new PostgreSQL on the same volume",
            since.elapsed()
        ));
        self.has_its_data()
    }

    fn destroy(&self) -> Result<()> {
        step("tofu destroy");
        let destroy = self.site.workspace.destroy()?.succeeded()?;
        let left = self.site.lab.observer().instances("default")?;
        ensure!(left.is_empty(), "instances are left: {left:?}");
        outcome(&format!("{:.0?}: no instance is left", destroy.took));
        Ok(())
    }

    fn edit(&self, from: &str, to: &str) -> Result<()> {
        step(&format!("Changing {from} to {to} in main.tf"));
        self.site.edit(from, to)
    }

    fn apply(&self) -> Result<Run> {
        step("tofu apply");
        self.site.workspace.apply()
    }

    fn plans_nothing(&self) -> Result<()> {
        step("tofu plan");
        self.site.workspace.expect_empty_plan()?;
        outcome("The plan is empty");
        Ok(())
    }

    fn has_its_data(&self) -> Result<()> {
        expect_category(&self.client, CATEGORY)?;
        let address = self.client.address;
        outcome(&format!("http://{address} has the category {CATEGORY}"));
        Ok(())
    }
}
