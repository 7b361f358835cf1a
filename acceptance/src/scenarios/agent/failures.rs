//! Tests power loss, network loss and Incus restarts on the member of the acting agent.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::life::cluster_of_one;
use super::site::{Site, quick_agent, web};
use crate::lab::{Incus, Lab, Member, VERSION_1, VERSION_2};
use crate::scenario::Context;
use crate::scenarios::{exclusive, expect_serving};

const CUT: Duration = Duration::from_secs(120);

fn fleet(image: &'static str, more: &str) -> String {
    quick_agent() + &web(3, image, more) + &exclusive::app("db", 1, VERSION_1, "")
}

fn of_three(context: &Context, incus: Incus) -> Result<Site> {
    Site::new(
        context,
        Lab::up_with("agent-fails", 3, incus)?,
        &fleet(VERSION_1, ""),
    )
}

pub(super) fn power_loss(context: &Context, incus: Incus) -> Result<()> {
    lose_member(
        &mut of_three(context, incus)?,
        |_, member| member.power_off(),
        |_, member, _| member.start(),
    )
}

pub(super) fn cut_and_restarts(context: &Context, incus: Incus) -> Result<()> {
    let mut site = of_three(context, incus)?;
    lose_member(&mut site, Lab::cut, |lab, member, since| {
        sleep(CUT.saturating_sub(since.elapsed()));
        lab.reconnect(member)
    })?;
    restarts(&site)
}

pub(super) fn restarts_of_one(context: &Context) -> Result<()> {
    for lab in [
        Lab::up("agent-restarts", 1)?,
        cluster_of_one("agent-again")?,
    ] {
        restarts(&Site::new(context, lab, &fleet(VERSION_1, ""))?)?;
    }
    Ok(())
}

fn member_of<'a>(lab: &'a Lab, agent: &str) -> &'a Member {
    let mut members = lab.members().iter();
    members
        .find(|member| agent.starts_with(&format!("agent-{}-", member.name())))
        .unwrap_or(lab.first())
}

fn lose_member(
    site: &mut Site,
    fail: fn(&Lab, &Member) -> Result<()>,
    bring_back: fn(&Lab, &Member, Instant) -> Result<()>,
) -> Result<()> {
    let first = site.acting()?;
    let member = member_of(&site.lab, &first);
    let other = site
        .lab
        .members()
        .iter()
        .find(|other| other.name() != member.name());
    site.observer = other.context("a second member")?.observer();
    let elsewhere = || -> Result<Vec<String>> {
        let workloads = site.observer.workloads("web")?.into_iter();
        Ok(workloads
            .filter(|one| one.is_running() && one.location != member.name())
            .map(|one| one.name)
            .collect())
    };
    let since = Instant::now();
    fail(&site.lab, member)?;
    site.until("three replicas run on the other members", || {
        Ok(elsewhere()?.len() == 3)
    })?;
    eprintln!(
        "The replica of {} ran elsewhere after {:.0?}.",
        member.name(),
        since.elapsed()
    );
    site.until("the new replica is healthy", || {
        site.ctl("status web").map(|_| true)
    })?;
    site.reports(&format!("Member {} is not online", member.name()))?;
    let replicas = elsewhere()?;

    bring_back(&site.lab, member, since)?;
    site.until("the member answers", || {
        Ok(site.observer.has_process(&first))
    })?;
    site.wait_until_settled()?;
    expect_serving(&site.observer, "web", 3, VERSION_1)?;
    ensure!(elsewhere()? == replicas, "{}", site.logs());
    ensure!(expect_serving(&site.observer, "db", 1, VERSION_1)?[0].name == "db-g0");
    ensure!(
        !site.log(&first)?.contains("create generation"),
        "two agents have acted: {}",
        site.logs()
    );
    site.workspace.expect_empty_plan().map(drop)
}

fn restarts(site: &Site) -> Result<()> {
    let member = member_of(&site.lab, &site.acting()?);
    site.deploy(&fleet(VERSION_2, "  wait = false\n"))?;
    for round in 0..20 {
        sleep(Duration::from_millis(500 + 150 * round));
        member.kill_daemon()?;
        member.start()?;
    }
    site.wait_until_settled()?;
    expect_serving(&site.observer, "web", 3, VERSION_2)?;
    let files = super::socket::open_files(&site.observer.pid(&site.acting()?)?.to_string())?;
    ensure!(
        files < 30,
        "the agent keeps broken connections: {files} open files"
    );
    ensure!(expect_serving(&site.observer, "db", 1, VERSION_1)?[0].name == "db-g0");
    Ok(())
}
