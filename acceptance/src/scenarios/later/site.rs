//! The fixture of the later joins: one running machine that becomes the cluster, and others that are switched off.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::lab::{Incus, Lab};
use crate::pair::ClientCertificate;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::agent::site::{AGENT_TIMEOUT, Site, agent};
use crate::scenarios::joins::site::tokens;
use crate::workspace::Run;

pub(super) struct Later {
    pub(super) site: Site,
    /// The only certificate that the waiting machines trust.
    pub(super) joiner: ClientCertificate,
    /// The name and the declared address of each member with `wait = false`.
    pub(super) members: Vec<(String, String)>,
    /// A further attribute of these members.
    pub(super) more: &'static str,
    agent: String,
}

impl Later {
    /// Applies a configuration for all machines. `settings` are further attributes of the agent.
    pub(super) fn up(
        context: &Context,
        name: &str,
        machines: usize,
        incus: Incus,
        settings: &str,
    ) -> Result<Later> {
        let lab = Lab::up_bare(name, machines, incus)?;
        lab.cluster(1)?;
        let mut members = Vec::new();
        for machine in &lab.members()[1..] {
            machine.power_off()?;
            machine.set_env("LAB_HOSTNAME", Some(machine.name()));
            members.push((machine.name().to_owned(), machine.address().to_owned()));
        }
        let joiner = ClientCertificate::new(2200)?;
        let settings = format!(
            "health = {{ min_healthy_time = \"2s\" }}\njoiner_certificate = file(\"joiner.crt\")\njoiner_key_wo = file(\"joiner.key\")\n\
             joiner_key_wo_version = 1\ndepends_on = [homelab_cluster_member.m1]\n{settings}\n"
        );
        let later = Later {
            site: Site::empty(context, lab)?,
            joiner,
            members,
            more: "",
            agent: agent(&settings),
        };
        later
            .site
            .workspace
            .write("joiner.crt", &later.joiner.certificate)?;
        later
            .site
            .workspace
            .write("joiner.key", &later.joiner.key)?;
        later.apply()?;
        Ok(later)
    }

    pub(super) fn apply(&self) -> Result<Run> {
        let member = |name: &str, address: &str, more: &str| {
            format!(
                "resource \"homelab_cluster_member\" {name:?} {{\nname = {name:?}\naddress = {address:?}\n\
                 storage = {{ pool = \"local\", driver = \"dir\" }}\n{more}\n}}\n"
            )
        };
        let first = member(
            "m1",
            self.site.lab.first().address(),
            "role = \"bootstrap\"",
        );
        let others = self
            .members
            .iter()
            .map(|(name, address)| member(name, address, &format!("wait = false\n{}", self.more)));
        self.site.deploy(
            &[self.agent.clone(), first]
                .into_iter()
                .chain(others)
                .collect::<String>(),
        )
    }

    /// Starts a machine as its seed would.
    pub(super) fn switch_on(&self, name: &str) -> Result<()> {
        let machine = self.site.lab.member(name)?;
        machine.start()?;
        machine.open_to(&self.joiner)
    }

    pub(super) fn attribute(&self, member: &str, name: &str) -> Result<Value> {
        Ok(self
            .site
            .workspace
            .attributes(&format!("homelab_cluster_member.{member}"))?[name]
            .take())
    }

    pub(super) fn wait_for_state(&self, member: &str, state: &str) -> Result<()> {
        let path = format!("/1.0/profiles/join.{member}?project=homelab");
        let has_state = || {
            Ok(self
                .site
                .observer
                .get(&path)
                .is_ok_and(|profile| profile.to_string().contains(state)))
        };
        wait_until(&format!("{member} is {state}"), AGENT_TIMEOUT, has_state)
            .with_context(|| self.site.logs())
    }

    /// Checks that exactly these machines are complete members with one agent each, without another change by `tofu`.
    pub(super) fn expect_joined(&self, names: &[&str]) -> Result<()> {
        let site = &self.site;
        site.wait_until_settled()?;
        let mut agents = Vec::from_iter(
            site.observer
                .workloads("agent")?
                .into_iter()
                .map(|one| one.location),
        );
        agents.sort();
        ensure!(
            agents == names && site.observer.list("/1.0/cluster/members")?.len() == names.len(),
            "the agents are on {agents:?}"
        );
        ensure!(tokens(&site.observer)?.is_empty(), "a join token is left");
        let history = site.ctl("history")?;
        ensure!(
            history.matches("has joined at").count() >= names.len() - 1,
            "{history}"
        );
        site.workspace.expect_empty_plan()?;
        site.workspace.apply()?.succeeded()?;
        for name in names {
            ensure!(
                self.attribute(name, "status")? == "Online",
                "{name} is not online in the state"
            );
        }
        Ok(())
    }
}
