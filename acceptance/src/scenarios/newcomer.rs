//! Tests that the first plan reveals the typical mistakes of a new user.

use anyhow::{Result, ensure};

use super::preflight::nothing_changed;
use super::{App, endpoint, provider};
use crate::lab::VERSION_1;
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "the_first_plan_checks_the_cluster",
        proves: "The plan of a new app warns about a missing image, network and pool and about an unknown key. It only reads, and \
                 twelve apps need as many requests as one.",
        group: "newcomer",
        needs: &[],
        seconds: 3,
        tier: Tier::Test,
        run: checked,
    },
    Scenario {
        name: "a_plan_without_a_cluster_warns_once_and_finds_typos",
        proves: "A plan works without Incus. It shows one warning for all apps, and one for a misspelled nested setting.",
        group: "newcomer",
        needs: &[],
        seconds: 1,
        tier: Tier::Test,
        run: |context| offline(&context.workspace("newcomer-offline")?),
    },
    Scenario {
        name: "terraform_shows_the_warnings_of_a_first_plan",
        proves: "Terraform shows the same warnings.",
        group: "newcomer",
        needs: &[Need::Terraform],
        seconds: 1,
        tier: Tier::Test,
        run: terraform,
    },
    Scenario {
        name: "a_health_command_works_without_the_program_timeout",
        proves: "An `exec` check passes in a workload that has no `timeout`.",
        group: "newcomer",
        needs: &[],
        seconds: 5,
        tier: Tier::Test,
        run: without_timeout,
    },
];

const MISTAKES: &str = r#"workload = {
  config = { "limits.memoryy" = "1GiB" }
  environment = { MOTD = "" }
  devices = {
    eth0 = { type = "nic", network = "nonet" }
    root = { type = "disk", path = "/", pool = "nopool" }
  }
}
"#;

fn checked(context: &Context) -> Result<()> {
    let proxy = context.proxy("newcomer", &*context.single()?)?;
    let workspace = context.workspace_via(&proxy, "newcomer-checked", "validate-newcomer")?;
    let mut wrong = App::new("wrong", 1, "docker.io/nginx:latest");
    wrong.more = MISTAKES.to_owned();
    workspace.main(&wrong.hcl())?;
    workspace
        .expect_changes()?
        .says(r#"image = { reference = "docker.io/nginx:latest" }"#)?
        .says("Workloads don't get MOTD")?
        .says("Did you mean `limits.memory`?")?
        .says("The network \"nonet\" does not exist")?
        .says("The storage pool \"nopool\" does not exist")?;
    nothing_changed(&proxy)?;
    let for_one = proxy.seen().len();

    proxy.clear();
    let apps: String = (0..12)
        .map(|n| App::new(&format!("right{n}"), 1, VERSION_1).hcl())
        .collect();
    workspace.main(&apps)?;
    workspace.expect_changes()?.says_not("with homelab_app")?;
    let for_twelve = proxy.seen().len();
    ensure!(
        for_twelve == for_one,
        "{for_twelve} requests instead of {for_one}"
    );
    Ok(())
}

fn offline(workspace: &Workspace) -> Result<()> {
    let block = provider(&[endpoint(&workspace.folder().join("none"))], "homelab");
    let mut web = App::new("web", 1, VERSION_1);
    web.more = "on_destroy = { delete_volume = true }\n".to_owned();
    workspace.main(&format!(
        "{block}{}{}",
        web.hcl(),
        App::new("blog", 1, VERSION_1).hcl()
    ))?;
    let run = workspace
        .expect_changes()?
        .says("Did you mean `delete_volumes`?")?;
    for warning in ["could not check new apps", "stops the apply"] {
        ensure!(run.output.matches(warning).count() == 1, "{}", run.output);
    }
    let run = workspace.run(&["plan", "-json"])?.succeeded()?;
    // Without `-json`, OpenTofu merges equal warnings.
    let count = run
        .output
        .lines()
        .filter(|line| line.contains("could not check"))
        .count();
    ensure!(count == 1, "{}", run.output);
    Ok(())
}

fn without_timeout(context: &Context) -> Result<()> {
    let proxy = context.proxy("newcomer-timeout", &*context.single()?)?;
    let workspace = context.workspace_via(&proxy, "newcomer-timeout", "validate-notimeout")?;
    let mut app = App::new("notimeout", 1, VERSION_1);
    // The first health check deletes `/bin/timeout` in the workload. Later checks must pass without that program.
    app.check = r#"exec = { command = ["busybox", "rm", "-f", "/bin/timeout"] }"#;
    workspace.deploy(&app.hcl())?;
    workspace.destroy()?.succeeded().map(drop)
}

fn terraform(context: &Context) -> Result<()> {
    let programs = context.with_terraform()?;
    offline(&Workspace::new(&programs, "newcomer")?)
}
