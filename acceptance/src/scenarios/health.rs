//! Tests that HTTP, TCP and heartbeat checks promote a healthy candidate and roll back an unhealthy one.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::{App, exec_in, expect_serving, provider_for};
use crate::lab::{Incus, Lab, NETWORK, VERSION_1, VERSION_2};
use crate::observer::Workload;
use crate::process::{is_alive, wait_until};
use crate::scenario::{Context, Need, Scenario, Tier};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_web_server_says_whether_it_is_healthy",
        proves: "A candidate that answers over HTTP is promoted. One that answers 404 is deleted, the error shows the \
                 status, and the old workload keeps serving. The check also works without a route to the bridge.",
        group: "rollout",
        needs: &[],
        seconds: 35,
        tier: Tier::Scenarios,
        run: |context| promote_and_revert(context, &HTTP),
    },
    Scenario {
        name: "a_check_without_a_route_opens_no_port",
        proves: "On Incus 7.0, a provider without a route to the bridge checks a container through Incus, and writes no \
                 forward. A candidate that answers 404 still fails.",
        group: "rollout",
        needs: &[Need::Incus7],
        seconds: 25,
        tier: Tier::Scenarios,
        run: without_route,
    },
    Scenario {
        name: "a_port_says_whether_it_is_healthy",
        proves: "A candidate that accepts connections is promoted. One that refuses them is deleted, the error says \
                 so, and the old workload keeps serving.",
        group: "rollout",
        needs: &[],
        seconds: 25,
        tier: Tier::Scenarios,
        run: |context| promote_and_revert(context, &TCP),
    },
    Scenario {
        name: "a_heartbeat_file_says_whether_it_is_healthy",
        proves: "A candidate that updates its heartbeat file is promoted. One with a stale file is deleted, the error \
                 shows the file's age, and the old workload keeps serving.",
        group: "rollout",
        needs: &[],
        seconds: 25,
        tier: Tier::Scenarios,
        run: |context| promote_and_revert(context, &HEARTBEAT_FILE),
    },
    Scenario {
        name: "a_candidate_takes_over_after_its_health_window",
        proves: "`min_healthy_time` starts when a candidate becomes healthy, and restarts after a failed check. The \
                 old workload serves until it has passed.",
        group: "rollout",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: window,
    },
];

/// A test case for one kind of health check, with a passing and a failing configuration.
struct CheckCase {
    name: &'static str,
    healthy: &'static str,
    sick: &'static str,
    /// The fragments expected in the error of the failing check.
    told: &'static [&'static str],
    /// Whether to also run `tofu` from a network without a route to the workloads.
    from_elsewhere: bool,
}

const HTTP: CheckCase = CheckCase {
    name: "hhttp",
    healthy: r#"http = { port = 80, path = "/version" }"#,
    sick: r#"http = { port = 80, path = "/none?x=1" }"#,
    told: &["GET http://10.", ":80/none?x=1 of hhttp-g2 answered 404"],
    from_elsewhere: true,
};

const TCP: CheckCase = CheckCase {
    name: "htcp",
    healthy: "tcp = { port = 80 }",
    sick: "tcp = { port = 81 }",
    told: &["connecting to 10.", ":81 of htcp-g2", "refused"],
    from_elsewhere: false,
};

const HEARTBEAT_FILE: CheckCase = CheckCase {
    name: "hbeat",
    healthy: r#"heartbeat_file = { path = "/run/heartbeat" }"#,
    // This check fails because `/www/version` is too old: every file in the image is dated 2023.
    sick: r#"heartbeat_file = { path = "/www/version" }"#,
    told: &["the file /www/version of hbeat-g2 was written", "ago"],
    from_elsewhere: false,
};

fn promote_and_revert(context: &Context, kind: &CheckCase) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let name = kind.name;
    let mut workspace = context.workspace(&format!("health-{name}"))?;
    workspace.inside(lab.first().namespace());
    let block = provider_for(&lab, &format!("validate-{name}"));
    let program = |image, check: &'static str| {
        let app = App {
            check,
            more: format!(
                "  workload = {{ devices = {{ eth0 = {{ type = \"nic\", network = \"{NETWORK}\" }} }} }}\n"
            ),
            ..App::new(name, 1, image)
        };
        // Only the failing check waits for its whole deadline, so that deadline is short.
        let deadline = if check == kind.sick {
            "\"12s\""
        } else {
            "\"2m\""
        };
        format!("{block}{}", app.hcl()).replace("\"30s\"", deadline)
    };
    workspace.deploy(&program(VERSION_1, kind.healthy))?;
    workspace.deploy(&program(VERSION_2, kind.healthy))?;
    let serving = expect_serving(&observer, name, 1, VERSION_2)?;
    workspace.expect_empty_plan()?;

    workspace.main(&program(VERSION_2, kind.sick))?;
    workspace.apply()?.failed()?.says_all(kind.told)?;
    let untouched = |after: &str| {
        let left = expect_serving(&observer, name, 1, VERSION_2)?;
        ensure!(left == serving, "{after}: {serving:#?} {left:#?}");
        Ok(())
    };
    untouched("a sick candidate")?;

    if kind.from_elsewhere {
        workspace.inside(lab.operator()?);
        workspace.deploy(&program(VERSION_1, kind.healthy))?;
        expect_serving(&observer, name, 1, VERSION_1)?;
        let forwards = observer.get(&format!("/1.0/networks/{NETWORK}/forwards?recursion=1"))?;
        ensure!(
            !forwards.to_string().contains(name),
            "the health check's temporary port remains: {forwards}"
        );
    }
    workspace.destroy()?.succeeded().map(drop)
}

fn without_route(context: &Context) -> Result<()> {
    let lab = Lab::up_with("no-route", 1, Incus::V7)?;
    lab.connect_default_profile()?;
    let proxy = context.proxy("no-route", &lab)?;
    let mut workspace = context.workspace_via(&proxy, "no-route", "no-route")?;
    workspace.inside(lab.operator()?);
    let hcl = |check| {
        App {
            check,
            ..App::new(HTTP.name, 1, VERSION_1)
        }
        .hcl()
    };
    workspace.deploy(&hcl(HTTP.healthy))?;
    workspace.main(&hcl(HTTP.sick).replace("\"30s\"", "\"8s\""))?;
    workspace.apply_fails_with("answered 404")?;
    let mut writes = Vec::from_iter(proxy.mutations().iter().map(ToString::to_string));
    writes.retain(|request| request.contains("/forwards"));
    ensure!(
        writes.is_empty(),
        "the checks have opened ports: {writes:#?}"
    );
    Ok(())
}

/// The `min_healthy_time` of the test. It is long enough to show whether the trial started too early.
const WINDOW: Duration = Duration::from_secs(4);

/// Controls the candidate's health through a file, so that the test knows when it became healthy.
fn window(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "health-window", "validate-window")?;
    let hcl = |image, time| {
        let app = App {
            check: r#"exec = { command = ["sh", "-c", "[ $(cat /www/version) = v1 ] || [ -s /run/well ]"] }"#,
            min_healthy_time: time,
            ..App::new("window", 1, image)
        };
        app.hcl()
    };
    workspace.deploy(&hcl(VERSION_1, "0s"))?;
    let old = expect_serving(&observer, "window", 1, VERSION_1)?.remove(0);
    workspace.main(&hcl(VERSION_2, "4s"))?;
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
    // The trial must start only when the health check passes, and must start again after a failed check.
    thread::sleep(WINDOW);
    exec_in(&observer, &name, "echo yes >/run/well")?;
    until("the candidate is marked healthy", &|one| {
        !one.healthy_since.is_empty()
    })?;
    exec_in(&observer, &name, ": >/run/well")?;
    until("the candidate is marked unhealthy", &|one| {
        one.healthy_since.is_empty()
    })?;
    let serving = observer.pid(&old.name)?;
    let well = Instant::now();
    exec_in(&observer, &name, "echo yes >/run/well")?;
    wait_until("the candidate takes over", Duration::from_secs(30), || {
        Ok(!is_alive(serving))
    })?;
    let waited = well.elapsed();
    ensure!(
        waited >= WINDOW,
        "the candidate took over after only {waited:?}"
    );
    apply.wait()?.succeeded()?;
    expect_serving(&observer, "window", 1, VERSION_2)?;
    workspace.destroy_after_empty_plan()
}
