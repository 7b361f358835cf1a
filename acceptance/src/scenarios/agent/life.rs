//! Tests how the agent reacts to an operator's manual changes to workloads and to the agent itself.

use anyhow::{Result, ensure};
use rustix::process::Signal;

use super::site::{Site, agent, quick_agent, web};
use crate::lab::{BROKEN, Lab, VERSION_1, VERSION_2};
use crate::process;
use crate::scenario::Context;
use crate::scenarios::{App, exclusive, expect_serving};

pub(super) fn cluster_of_one(slug: &str) -> Result<Lab> {
    let lab = Lab::up(slug, 1)?;
    lab.cluster(1)?;
    Ok(lab)
}

pub(super) fn by_hand(context: &Context, lab: Lab) -> Result<()> {
    let with = |web: String| {
        format!(
            "{}{web}{}",
            quick_agent(),
            exclusive::app("db", 1, VERSION_1, "")
        )
    };
    let site = Site::new(context, lab, &with(web(1, VERSION_1, "")))?;
    let observer = &site.observer;
    let agents = observer.workloads("agent")?;
    ensure!(agents.len() == site.lab.members().len(), "{agents:#?}");
    for agent in &agents {
        let config = site.incus(&format!("config show --expanded {}", agent.name))?;
        // Its only NIC is the one on its own bridge, and it listens on nothing there.
        let nics = config.matches("type: nic").count();
        ensure!(
            nics == config.matches("parent: homelab-").count() && nics <= 1,
            "{config}"
        );
        let pid = observer.pid(&agent.name)?;
        for table in ["tcp", "tcp6", "udp", "udp6"] {
            let sockets = std::fs::read_to_string(format!("/proc/{pid}/net/{table}"))?;
            ensure!(
                !sockets.contains(":0000 0"),
                "{} listens: {sockets}",
                agent.name
            );
        }
    }

    site.incus("delete --force web-g0")?;
    let crashed = site.observer.pid("db-g0")?;
    process::signal(crashed, Signal::KILL);
    site.until("the database runs again", || {
        Ok(site.observer.pid("db-g0")? != crashed)
    })?;
    site.wait_until_settled()?;
    expect_serving(observer, "web", 1, VERSION_1)?;
    site.workspace.expect_empty_plan()?;

    site.incus("stop web-g1 db-g0")?;
    site.reports("web-g1 was stopped by root")?;
    site.reports("Next attempt: in ")?;
    site.reports("db-g0 was stopped by root")?;
    site.ctl("hold web --for 2h --reason backup")?;
    site.incus("delete web-g1")?;
    site.workspace
        .expect_changes()?
        .says("App web is on hold")?;
    ensure!(
        observer.workloads("web")?.is_empty(),
        "the agent ignores the hold"
    );
    site.ctl("unhold web")?;
    site.until("web is back", || site.ctl("status web").map(|_| true))?;
    ensure!(
        observer.get("/1.0/instances/db-g0")?["status"] == "Stopped",
        "the agent has started the database"
    );
    site.incus("start db-g0")?;

    let over_tcp = web(1, VERSION_2, "  wait = false\n").replace(
        "http = { port = 80, path = \"/version\" }",
        "tcp = { port = 80 }",
    );
    let text = with(over_tcp) + "data \"homelab_agents\" \"all\" {}\n";
    site.deploy(&text)?;
    site.workspace.expect_empty_plan()?;
    site.wait_until_settled()?;
    expect_serving(observer, "web", 1, VERSION_2)?;
    ensure!(
        site.logs().contains("app{name=web}:rollout{revision=2}"),
        "the agent should have done the rollout, not the apply: {}",
        site.logs()
    );
    let read = site.workspace.attributes("data.homelab_agents.all")?;
    ensure!(
        read["acting"].is_string() && read["agents"][agents.len() - 1]["ready"] == true,
        "{read}"
    );
    site.workspace.expect_empty_plan().map(drop)
}

pub(super) fn of_the_agent(context: &Context) -> Result<()> {
    let web = App::new("web", 1, VERSION_1).hcl();
    let site = Site::new(
        context,
        cluster_of_one("agent-life")?,
        &(quick_agent() + &web),
    )?;
    let declare = |agents: String| site.declare(&(agents + &web));
    let only = |name: &str| {
        site.until("the agent acts", || Ok(site.acting()? == name))?;
        let agents = site.observer.workloads("agent")?;
        ensure!(agents.len() == 1 && agents[0].name == name, "{agents:#?}");
        Ok(())
    };
    let second = agent("").replacen("\"agent\"", "\"second\"", 2);
    declare(quick_agent() + &second)?.apply_fails_with("The fleet has an agent app already")?;

    declare(agent(&format!("  image = {{ alias = \"{BROKEN}\" }}\n")))?
        .apply()?
        .failed()?;
    only("agent-m1-g0")?;
    // Kill the new agent as soon as it becomes the acting agent.
    let apply = declare(agent(""))?.start_apply()?;
    site.until("the new agent has the role", || {
        Ok(site.acting()? == "agent-m1-g2")
    })?;
    process::signal(site.observer.pid("agent-m1-g2")?, Signal::KILL);
    apply.wait()?.failed()?;
    only("agent-m1-g0")?;
    site.deploy(&(quick_agent().replace("2s", "3s") + &web))?;
    only("agent-m1-g3")?;

    site.incus("delete --force agent-m1-g3")?;
    site.incus(concat!(
        "image delete homelab-agent/",
        env!("CARGO_PKG_VERSION")
    ))?;
    site.workspace.expect_changes()?.says("No agent acts")?;
    site.ctl("agent deploy")?;
    site.wait_until_settled()?;
    site.workspace.expect_empty_plan()?;

    site.deploy(&web)?.says("Without the agent")?;
    ensure!(site.observer.workloads("agent")?.is_empty() && site.find_acting()?.is_none());
    expect_serving(&site.observer, "web", 1, VERSION_1).map(drop)
}
