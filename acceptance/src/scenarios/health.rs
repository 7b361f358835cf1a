//! Health that is asked over the network, and health that is a file: each kind of check promotes and reverts.
//!
//! Commands are typed on the member itself, from where the workloads' network can be reached; once they are typed where
//! it cannot. What is asked of commands in workloads is in `app.rs`.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::{App, endpoint, expect_serving, provider, type_in};
use crate::lab::{NETWORK, VERSION_1, VERSION_2};
use crate::observer::Workload;
use crate::process::{is_alive, wait_until};
use crate::scenario::{Context, Scenario};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_web_server_says_whether_it_is_healthy",
        proves: "A candidate that answers over HTTP is promoted; one that answers 404 is removed and the answer is told, and \
                 the check also works from a computer without a route to the bridge. What served goes on.",
        group: "rollout",
        needs: &[],
        seconds: 35,
        run: http,
    },
    Scenario {
        name: "a_port_says_whether_it_is_healthy",
        proves: "A candidate that takes connections is promoted; one that refuses them is removed and that is told. What \
                 served goes on.",
        group: "rollout",
        needs: &[],
        seconds: 25,
        run: tcp,
    },
    Scenario {
        name: "a_heartbeat_file_says_whether_it_is_healthy",
        proves: "A candidate that keeps writing its heartbeat is promoted; one whose file is from long ago is removed and \
                 its age is told. What served goes on.",
        group: "rollout",
        needs: &[],
        seconds: 25,
        run: heartbeat_file,
    },
    Scenario {
        name: "a_candidate_takes_over_after_being_well_for_its_time",
        proves: "`min_healthy_time` counts from the moment at which a candidate became healthy, not from its start, and anew after \
                 it was sick; what served goes on until then.",
        group: "rollout",
        needs: &[],
        seconds: 20,
        run: window,
    },
];

/// A kind of check.
struct Kind {
    name: &'static str,
    healthy: &'static str,
    sick: &'static str,
    /// What is told of the sick one.
    told: &'static [&'static str],
    /// Whether it is tried from where there is no way to the workloads, too.
    from_elsewhere: bool,
}

fn http(context: &Context) -> Result<()> {
    promote_and_revert(
        context,
        &Kind {
            name: "hhttp",
            healthy: r#"http = { port = 80, path = "/version" }"#,
            sick: r#"http = { port = 80, path = "/none?x=1" }"#,
            told: &["GET http://10.", ":80/none?x=1 of hhttp-g2 answered 404"],
            from_elsewhere: true,
        },
    )
}

fn tcp(context: &Context) -> Result<()> {
    promote_and_revert(
        context,
        &Kind {
            name: "htcp",
            healthy: "tcp = { port = 80 }",
            sick: "tcp = { port = 81 }",
            told: &["connecting to 10.", ":81 of htcp-g2", "refused"],
            from_elsewhere: false,
        },
    )
}

fn heartbeat_file(context: &Context) -> Result<()> {
    promote_and_revert(
        context,
        &Kind {
            name: "hbeat",
            healthy: r#"heartbeat_file = { path = "/run/heartbeat" }"#,
            // Every file of the image is from 2023.
            sick: r#"heartbeat_file = { path = "/www/version" }"#,
            told: &["the file /www/version of hbeat-g2 was written", "ago"],
            from_elsewhere: false,
        },
    )
}

fn promote_and_revert(context: &Context, kind: &Kind) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let name = kind.name;
    let mut workspace = context.workspace(&format!("health-{name}"))?;
    workspace.inside(lab.first().namespace());
    let block = provider(
        &[endpoint(&lab.first().socket())],
        &format!("validate-{name}"),
    );
    let program = |image, check: &'static str| {
        let app = App {
            check,
            more: format!(
                "  workload = {{ devices = {{ eth0 = {{ type = \"nic\", network = \"{NETWORK}\" }} }} }}\n"
            ),
            ..App::new(name, 1, image)
        };
        // Only a sick candidate uses up its deadline.
        let deadline = if check == kind.sick {
            "\"12s\""
        } else {
            "\"2m\""
        };
        format!("{block}{}", app.hcl()).replace("\"30s\"", deadline)
    };
    workspace.main(&program(VERSION_1, kind.healthy))?;
    workspace.apply()?.succeeded()?;
    workspace.main(&program(VERSION_2, kind.healthy))?;
    workspace.apply()?.succeeded()?;
    let serving = expect_serving(&observer, name, 1, VERSION_2)?;
    workspace.expect_empty_plan()?;

    workspace.main(&program(VERSION_2, kind.sick))?;
    let mut failed = workspace.apply()?.failed()?;
    for words in kind.told {
        failed = failed.says(words)?;
    }
    let untouched = |after: &str| {
        let left = expect_serving(&observer, name, 1, VERSION_2)?;
        ensure!(left == serving, "{after}: {serving:#?} {left:#?}");
        Ok(())
    };
    untouched("a sick candidate")?;

    if kind.from_elsewhere {
        workspace.inside(lab.operator()?);
        workspace.main(&program(VERSION_1, kind.healthy))?;
        workspace.apply()?.succeeded()?;
        expect_serving(&observer, name, 1, VERSION_1)?;
        let forwards = observer.get(&format!("/1.0/networks/{NETWORK}/forwards?recursion=1"))?;
        ensure!(
            !forwards.to_string().contains(name),
            "the port of the check is left: {forwards}"
        );
    }
    workspace.destroy()?.succeeded().map(drop)
}

/// Long enough that nobody mistakes one beginning of it for another.
const WINDOW: Duration = Duration::from_secs(4);

/// A file of its own says whether a second version is healthy, and who writes it knows when.
fn window(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace("health-window")?;
    let declare = |image, time| {
        let app = App {
            check: r#"exec = { command = ["sh", "-c", "[ $(cat /www/version) = v1 ] || [ -s /run/well ]"] }"#,
            min_healthy_time: time,
            ..App::new("window", 1, image)
        };
        let block = provider(&[endpoint(&lab.first().socket())], "validate-window");
        workspace.main(&format!("{block}{}", app.hcl()))
    };
    declare(VERSION_1, "0s")?;
    workspace.apply()?.succeeded()?;
    let old = expect_serving(&observer, "window", 1, VERSION_1)?.remove(0);
    declare(VERSION_2, "4s")?;
    let apply = workspace.start_apply()?;
    let candidate = || -> Result<Option<Workload>> {
        let mut workloads = observer.workloads("window")?.into_iter();
        Ok(workloads.find(|one| one.name != old.name && one.is_running()))
    };
    let until = |what: &str, holds: &dyn Fn(&Workload) -> bool| {
        wait_until(what, Duration::from_secs(20), || {
            Ok(candidate()?.is_some_and(|one| holds(&one)))
        })
    };
    until("the candidate runs", &|_| true)?;
    let name = candidate()?.context("a candidate")?.name;
    // Its time does not begin while it only runs, and begins anew after it was sick.
    thread::sleep(WINDOW);
    type_in(&observer, &name, "echo yes >/run/well")?;
    until("it is found well", &|one| !one.healthy_since.is_empty())?;
    type_in(&observer, &name, ": >/run/well")?;
    until("it is found sick", &|one| one.healthy_since.is_empty())?;
    let state = observer.get(&format!("/1.0/instances/{}/state", old.name))?;
    let serving = state["pid"].as_u64().context("its process")?.try_into()?;
    let well = Instant::now();
    type_in(&observer, &name, "echo yes >/run/well")?;
    wait_until("it takes over", Duration::from_secs(30), || {
        Ok(!is_alive(serving))
    })?;
    let waited = well.elapsed();
    ensure!(waited >= WINDOW, "it took over after {waited:?}");
    apply.wait()?.succeeded()?;
    expect_serving(&observer, "window", 1, VERSION_2)?;
    workspace.expect_empty_plan()?;
    workspace.destroy()?.succeeded().map(drop)
}
