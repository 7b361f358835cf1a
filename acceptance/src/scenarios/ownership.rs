//! Tests the ownership of apps: import, two states with the same app, and concurrent applies.

mod limits;
mod races;

use anyhow::{Result, ensure};

use super::{App, expect_serving, provider, provider_for, quick_app};
use crate::lab::{VERSION_1, VERSION_2};
use crate::proxy::Proxy;
use crate::scenario::{Context, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "an_imported_app_plans_nothing",
        proves: "After its state was lost, an app is imported by name, and the next plan is empty.",
        group: "ownership",
        needs: &[],
        seconds: 8,
        tier: Tier::Test,
        run: import,
    },
    Scenario {
        name: "a_second_state_with_the_same_app_is_refused",
        proves: "Creating an app that another state owns fails, suggests an import, and changes nothing.",
        group: "ownership",
        needs: &[],
        seconds: 8,
        tier: Tier::Test,
        run: two_states,
    },
    Scenario {
        name: "parallel_applies_lose_no_revision",
        proves: "Five concurrent applies of two apps each send their first writes to three members at the same \
                 moment. All succeed, both for the create and for an update.",
        group: "ownership",
        needs: &[],
        seconds: 40,
        tier: Tier::Scenarios,
        run: parallel,
    },
    Scenario {
        name: "an_apply_undoes_an_interrupted_destroy",
        proves: "The provider is killed after each write of a destroy in turn. The next apply of the same state \
                 restores the app.",
        group: "ownership",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: races::taken_back,
    },
    Scenario {
        name: "a_destroy_deletes_a_workload_that_arrives_late",
        proves: "A create request that was sent before a destroy reaches Incus during the destroy. No workload \
                 remains.",
        group: "ownership",
        needs: &[],
        seconds: 15,
        tier: Tier::Scenarios,
        run: races::destroyed_under_way,
    },
    Scenario {
        name: "one_of_two_concurrent_applies_succeeds",
        proves: "When two applies of the same state race, at least one succeeds. The other reports that another \
                 change was published.",
        group: "ownership",
        needs: &[],
        seconds: 50,
        tier: Tier::Scenarios,
        run: races::two_at_once,
    },
    Scenario {
        name: "a_copy_made_by_hand_is_never_taken_for_a_workload",
        proves: "A manual copy of a workload has the app's keys. The provider neither deletes nor adopts it, even \
                 when the original and the rollout record are gone.",
        group: "ownership",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: races::copies_are_theirs,
    },
    Scenario {
        name: "the_status_of_an_app_tells_how_it_is",
        proves: "A failed rollout leaves a status with its reason. The next success or a destroy deletes it.",
        group: "ownership",
        needs: &[],
        seconds: 30,
        tier: Tier::Scenarios,
        run: races::status,
    },
    Scenario {
        name: "workloads_of_another_fleet_are_not_taken_over",
        proves: "If an app's workloads exist but its fleet project has no entry, the apply names them and leaves them \
                 alone. The import that the error suggests works.",
        group: "ownership",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: limits::strays,
    },
    Scenario {
        name: "an_entry_that_is_not_understood_is_left_alone",
        proves: "The provider neither changes nor destroys an app whose entry comes from a later version or is \
                 managed by agents, and says why.",
        group: "ownership",
        needs: &[],
        seconds: 25,
        tier: Tier::Test,
        run: limits::not_understood,
    },
    Scenario {
        name: "an_app_stays_in_its_project",
        proves: "With another `project` in the provider block an app is neither changed nor forgotten, until it is destroyed.",
        group: "ownership",
        needs: &[],
        seconds: 25,
        tier: Tier::Scenarios,
        run: limits::other_project,
    },
];

fn import(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let workspace = context.workspace_on(&lab, "ownership-import", "validate-known")?;
    let mut app = App::new("known", 2, VERSION_1);
    app.more =
        "  workload = { environment = { A = \"1\" }, config = { \"limits.cpu\" = \"1\" } }\n"
            .to_owned();
    workspace.deploy(&app.hcl())?;
    let before = expect_serving(&lab.observer(), "known", 2, VERSION_1)?;
    workspace.forget(&app.address())?;
    workspace
        .import(&app.address(), "unheard-of")?
        .failed()?
        .says("has no app of this name")?;
    workspace.import(&app.address(), "known")?.succeeded()?;
    workspace.expect_empty_plan()?;
    ensure!(
        expect_serving(&lab.observer(), "known", 2, VERSION_1)? == before,
        "the import changed something"
    );
    workspace.destroy()?.succeeded().map(drop)
}

fn two_states(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let observer = lab.observer();
    let (first, second) = (
        context.workspace("ownership-first")?,
        context.workspace("ownership-second")?,
    );
    let block = provider_for(&lab, "validate-twice");
    first.deploy(&format!("{block}{}", App::new("twice", 1, VERSION_1).hcl()))?;
    let before = expect_serving(&observer, "twice", 1, VERSION_1)?;
    second.main(&format!("{block}{}", App::new("twice", 1, VERSION_2).hcl()))?;
    second.apply_fails_with("import")?;
    ensure!(
        second.state_of("homelab_app.twice")?.is_none(),
        "the refused app is in the second state"
    );
    ensure!(
        expect_serving(&observer, "twice", 1, VERSION_1)? == before,
        "the refused apply changed something"
    );
    first.expect_empty_plan()?;
    // After an import, the second state can change and destroy the app.
    second.import("homelab_app.twice", "twice")?.succeeded()?;
    second.apply()?.succeeded()?;
    expect_serving(&observer, "twice", 1, VERSION_2)?;
    second.destroy_after_empty_plan()?;
    first.destroy()?.succeeded().map(drop)
}

fn parallel(context: &Context) -> Result<()> {
    let lab = context.cluster()?;
    let observer = lab.observer();
    let fleet = "validate-parallel";
    let names: Vec<[String; 2]> = (1..=5)
        .map(|number| [format!("par{number}a"), format!("par{number}b")])
        .collect();
    let workspaces: Vec<Workspace> = (1..=5)
        .map(|number| context.workspace(&format!("ownership-parallel-{number}")))
        .collect::<Result<_>>()?;
    let proxies: Vec<Proxy> = (0..5)
        .map(|index| {
            let member = &lab.members()[index % lab.members().len()];
            let socket = context.file(&format!("ownership-parallel-{index}.socket"));
            Proxy::start(&socket, &member.socket())
        })
        .collect::<Result<_>>()?;
    for image in [VERSION_1, VERSION_2] {
        for (index, workspace) in workspaces.iter().enumerate() {
            let apps = names[index]
                .each_ref()
                .map(|name| quick_app(name, 1, image));
            workspace.main(&format!(
                "{}{}",
                provider(&[proxies[index].endpoint()], fleet),
                apps.concat()
            ))?;
        }
        for proxy in &proxies {
            proxy.arm(races::hold_at(races::PROFILES));
        }
        let mut started: Vec<_> = workspaces
            .iter()
            .map(Workspace::start_apply)
            .collect::<Result<_>>()?;
        for (proxy, apply) in proxies.iter().zip(&mut started) {
            races::expect_caught(proxy, apply)?;
        }
        proxies.iter().for_each(Proxy::clear);
        let ended: Vec<_> = started
            .into_iter()
            .map(|apply| apply.wait()?.succeeded())
            .collect();
        ended.into_iter().collect::<Result<Vec<_>>>()?;
        for (index, name) in names
            .iter()
            .enumerate()
            .flat_map(|(index, pair)| pair.iter().map(move |name| (index, name)))
        {
            expect_serving(&observer, name, 1, image)?;
            let (revision, entry) = observer.latest_entry(fleet, &format!("app.{name}"))?;
            let state = workspaces[index].attributes(&format!("homelab_app.{name}"))?;
            ensure!(
                state["revision"] == revision,
                "{name}: state {} and store {revision}",
                state["revision"]
            );
            ensure!(
                entry["user.homelab-ops.spec"].to_string().contains(image),
                "{name}: {entry}"
            );
            ensure!(
                entry["user.homelab-ops.applied"]
                    .to_string()
                    .contains(image),
                "{name}: {entry}"
            );
        }
        for workspace in &workspaces {
            workspace.expect_empty_plan()?;
        }
    }
    for workspace in &workspaces {
        workspace.destroy()?.succeeded()?;
    }
    Ok(())
}
