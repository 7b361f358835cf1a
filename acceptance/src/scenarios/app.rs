//! Tests creating, scaling and destroying apps.

use anyhow::{Result, ensure};

use super::{App, endpoint, expect_serving, provider, provider_for};
use crate::lab::{NETWORK, VERSION_1, VERSION_2};
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_app_of_two_replicas_comes_up_and_answers",
        proves: "Two replicas run with the provider's config keys and answer HTTP requests. A second plan is empty.",
        group: "app",
        needs: &[],
        seconds: 8,
        tier: Tier::Test,
        run: comes_up,
    },
    Scenario {
        name: "replicas_spread_over_the_members_of_a_cluster",
        proves: "The provider places the replicas of an app on different members.",
        group: "app",
        needs: &[],
        seconds: 10,
        tier: Tier::Test,
        run: spreads,
    },
    Scenario {
        name: "a_plan_warns_of_a_move_to_an_unknown_member",
        proves: "The plan names the members if an app or a stack gets a `member` that the cluster lacks.",
        group: "app",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: unknown_member,
    },
    Scenario {
        name: "scaling_up_and_down_keeps_the_first_replica",
        proves: "Scaling from one replica to three and back never replaces replica 0, and deletes the surplus \
                 replicas.",
        group: "app",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: scales,
    },
    Scenario {
        name: "an_exec_check_decides_about_health",
        proves: "A command inside the workload decides whether it is healthy, and leaves no log files behind.",
        group: "app",
        needs: &[],
        seconds: 25,
        tier: Tier::Scenarios,
        run: exec_check,
    },
    Scenario {
        name: "reads_of_many_apps_share_one_list",
        proves: "A plan of several unchanged apps lists the instances once, and requests the state of none.",
        group: "app",
        needs: &[],
        seconds: 10,
        tier: Tier::Test,
        run: shared_reads,
    },
    Scenario {
        name: "destroy_leaves_nothing_but_a_tombstone",
        proves: "A destroy deletes the app's workloads and leaves only a tombstone in the fleet project. Other apps \
                 are untouched.",
        group: "app",
        needs: &[],
        seconds: 8,
        tier: Tier::Test,
        run: destroy,
    },
    Scenario {
        name: "an_app_is_planned_without_a_reachable_cluster",
        proves: "The first plan works without Incus. The apply then names the endpoint that it could not reach.",
        group: "app",
        needs: &[],
        seconds: 3,
        tier: Tier::Test,
        run: unreachable,
    },
    Scenario {
        name: "terraform_creates_rolls_and_destroys_an_app",
        proves: "Terraform can create, update and destroy an app, with an empty plan after each apply.",
        group: "app",
        needs: &[Need::Terraform],
        seconds: 15,
        tier: Tier::Test,
        run: terraform,
    },
];

fn comes_up(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let workspace = context.workspace_on(&lab, "app-up", "validate-up")?;
    let mut app = App::new("up", 2, VERSION_1);
    app.more = format!(
        "  workload = {{\n    environment = {{ GREETING = \"hello\" }}\n    \
         devices     = {{ eth0 = {{ type = \"nic\", network = \"{NETWORK}\" }} }}\n  }}\n"
    );
    workspace.main(&app.hcl())?;
    workspace.expect_changes()?;
    let planned = workspace.planned_change(&app.address())?;
    ensure!(
        planned["after_unknown"]["workloads"] == true,
        "workloads are known before they exist: {planned}"
    );
    let steps = planned["after"]["rollout_steps"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    ensure!(!steps.is_empty(), "the plan shows no steps: {planned}");
    workspace.apply()?.succeeded()?;
    let workloads = expect_serving(&lab.observer(), "up", 2, VERSION_1)?;
    ensure!(
        workloads
            .iter()
            .all(|workload| !workload.healthy_since.is_empty()),
        "{workloads:#?}"
    );
    let state = workspace.attributes(&app.address())?;
    ensure!(
        state["workloads"]
            .as_object()
            .is_some_and(|map| map.len() == 2),
        "{}",
        state["workloads"]
    );
    for workload in &workloads {
        let told = &state["workloads"][&workload.ordinal];
        ensure!(told["instance"] == workload.name.as_str(), "{told}");
        let addresses = told["addresses"].as_array().cloned().unwrap_or_default();
        ensure!(
            addresses.iter().any(|address| address
                .as_str()
                .is_some_and(|text| text.starts_with("10.77."))),
            "{told}"
        );
    }
    let instance = lab.observer().instance(&workloads[0].name)?;
    ensure!(
        instance["config"]["environment.GREETING"] == "hello",
        "{}",
        instance["config"]
    );
    workspace.destroy_after_empty_plan()
}

fn terraform(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let programs = context.with_terraform()?;
    let workspace = Workspace::new(&programs, "app-terraform")?;
    for image in [VERSION_1, VERSION_2] {
        let app = App::new("hosted", 2, image).hcl();
        workspace.deploy(&format!("{}{app}", provider_for(&lab, "validate-hosted")))?;
        expect_serving(&lab.observer(), "hosted", 2, image)?;
        workspace.expect_empty_plan()?;
    }
    workspace.destroy()?.succeeded()?;
    let left = lab.observer().workloads("hosted")?;
    ensure!(left.is_empty(), "{left:#?}");
    Ok(())
}

fn spreads(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let workspace = context.workspace_on(&lab, "app-spread", "validate-spread")?;
    let app = App::new("spread", 3, VERSION_1);
    workspace.deploy(&app.hcl())?;
    let workloads = lab.observer().workloads("spread")?;
    let mut members: Vec<&str> = workloads
        .iter()
        .map(|workload| workload.location.as_str())
        .collect();
    members.sort_unstable();
    ensure!(members == ["m1", "m2", "m3"], "{workloads:#?}");
    workspace.destroy_after_empty_plan()
}

fn unknown_member(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let workspace = context.workspace_on(&lab, "app-member", "validate-member")?;
    let hcl = |member: &str| {
        let mut app = App::new("pinned", 1, VERSION_1);
        app.more = format!("placement = {{ member = {member:?} }}\n");
        let stack = format!("name = \"wiki\"\nmember = {member:?}\nallow_stop = true");
        format!(
            "{}\nresource \"homelab_stack\" \"wiki\" {{\n{stack}\n}}",
            app.hcl()
        )
    };
    workspace.deploy(&hcl("m1"))?;
    workspace.main(&hcl("m4"))?;
    let warning = ["The member m4 does not exist", "The members are m1, m2, m3"];
    for address in ["homelab_app.pinned", "homelab_stack.wiki"] {
        let plan = workspace.run(&["plan", "-no-color", &format!("-target={address}")])?;
        plan.succeeded()?.says_all(&warning)?;
    }
    workspace.destroy()?.succeeded().map(drop)
}

fn scales(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let workspace = context.workspace_on(&lab, "app-scale", "validate-scale")?;
    let hcl = |replicas| App::new("scale", replicas, VERSION_1).hcl();
    workspace.deploy(&hcl(1))?;
    let first = expect_serving(&lab.observer(), "scale", 1, VERSION_1)?.remove(0);
    workspace.deploy(&hcl(3))?;
    let three = expect_serving(&lab.observer(), "scale", 3, VERSION_1)?;
    ensure!(
        three.iter().any(|workload| workload.name == first.name),
        "{} was replaced: {three:#?}",
        first.name
    );
    workspace.expect_empty_plan()?;
    workspace.deploy(&hcl(1))?;
    let last = expect_serving(&lab.observer(), "scale", 1, VERSION_1)?;
    ensure!(
        last[0].name == first.name,
        "{} did not survive: {last:#?}",
        first.name
    );
    workspace.destroy_after_empty_plan()
}

fn exec_check(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let workspace = context.workspace_on(&lab, "app-exec", "validate-exec")?;
    let mut app = App::new("exec", 1, VERSION_1);
    // Shorten `healthy_deadline`, because the failing apply below waits until that deadline has passed.
    let hcl = |app: &App| app.hcl().replace("\"30s\"", "\"10s\"");
    app.check = r#"exec = { command = ["sh", "-c", "[ $(cat /www/version) = v1 ]"] }"#;
    workspace.deploy(&hcl(&app))?;
    let healthy = expect_serving(&observer, "exec", 1, VERSION_1)?.remove(0);
    let logs = observer.list(&format!("/1.0/instances/{}/logs/exec-output", healthy.name))?;
    ensure!(logs.is_empty(), "log files of checks remain: {logs:?}");
    // With a check that always fails, the candidate is deleted and the healthy workload stays.
    app.check = r#"exec = { command = ["false"], timeout = "1s" }"#;
    app.min_healthy_time = "1s";
    workspace.main(&hcl(&app))?;
    workspace.apply_fails_with("exec-g1")?;
    let left = expect_serving(&observer, "exec", 1, VERSION_1)?;
    ensure!(left[0].name == healthy.name, "{left:#?}");
    workspace.destroy()?.succeeded().map(drop)
}

fn shared_reads(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let proxy = context.proxy("app-reads", &lab)?;
    let workspace = context.workspace_via(&proxy, "app-reads", "validate-reads")?;
    let apps: String = ["one", "two", "three"]
        .map(|name| App::new(&format!("reads-{name}"), 1, VERSION_1).hcl())
        .concat();
    workspace.deploy(&apps)?;
    proxy.clear();
    workspace.expect_empty_plan()?;
    let seen = proxy.seen();
    let lists = seen
        .iter()
        .filter(|seen| {
            seen.target.starts_with("/1.0/instances?") && seen.target.contains("recursion")
        })
        .count();
    ensure!(lists == 1, "{lists} lists of instances: {seen:#?}");
    ensure!(
        !seen
            .iter()
            .any(|seen| seen.target.contains("recursion=2") || seen.target.ends_with("/state")),
        "{seen:#?}"
    );
    ensure!(
        proxy.mutations().is_empty(),
        "a plan changes something: {seen:#?}"
    );
    workspace.destroy()?.succeeded().map(drop)
}

fn destroy(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let fleet = "validate-destroy";
    let workspace = context.workspace_on(&lab, "app-destroy", fleet)?;
    let (gone, stays) = (
        App::new("gone", 2, VERSION_1),
        App::new("stays", 1, VERSION_1),
    );
    workspace.deploy(&format!("{}{}", gone.hcl(), stays.hcl()))?;
    let before = expect_serving(&observer, "stays", 1, VERSION_1)?;
    workspace.deploy(&stays.hcl())?;
    ensure!(
        observer.workloads("gone")?.is_empty(),
        "{:#?}",
        observer.workloads("gone")?
    );
    ensure!(
        expect_serving(&observer, "stays", 1, VERSION_1)? == before,
        "the other app was touched"
    );
    let (_, entry) = observer.latest_entry(fleet, "app.gone")?;
    ensure!(entry["user.homelab-ops.deleted"].is_string(), "{entry}");
    workspace.destroy()?.succeeded()?;
    let profiles = observer.profile_names(fleet)?;
    let works: Vec<&String> = profiles
        .iter()
        .filter(|name| name.starts_with("work."))
        .collect();
    ensure!(works.is_empty(), "rollout records remain: {works:?}");
    ensure!(observer.workloads("stays")?.is_empty(), "workloads remain");
    // The app can be created again after its destroy.
    workspace.deploy(&gone.hcl())?;
    expect_serving(&observer, "gone", 2, VERSION_1)?;
    workspace.destroy()?.succeeded().map(drop)
}

fn unreachable(context: &Context) -> Result<()> {
    let workspace = context.workspace("app-unreachable")?;
    let nowhere = context.file("nowhere.socket");
    let app = App::new("nowhere", 1, VERSION_1);
    workspace.main(&format!(
        "{}{}",
        provider(&[endpoint(&nowhere)], "validate-nowhere"),
        app.hcl()
    ))?;
    workspace.expect_changes()?;
    workspace.apply_fails_with("nowhere.socket")?;
    ensure!(
        workspace.state_of(&app.address())?.is_none(),
        "the state has an app that was never created"
    );
    Ok(())
}
