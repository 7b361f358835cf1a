//! Tests the daily chores with shell commands, as a user types them.

mod copy;
mod exec;
mod first_start;
mod guide;
mod habits;
mod hard_links;
mod logs;
mod memory;
mod power;
mod profile_volume;

use anyhow::{Context as _, Result, ensure};

use super::agent::site::Site;
use super::endpoint;
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::workspace::Run;

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "the_daily_chores_work_as_their_guide_says",
        proves: "Each command of the guide works on PostgreSQL, and no row is lost.",
        group: "chores",
        needs: &[Need::Images, Need::S3, Need::Postgres],
        seconds: 105,
        tier: Tier::Scenarios,
        run: guide::run,
    },
    Scenario {
        name: "homelabctl_accepts_the_habits_of_other_tools",
        proves: "`exec` needs no `--`, `restart` takes two apps, a subfolder finds its project, a closed pipe is no message, bash completes an app, and the agent takes a restart with `--no-wait`.",
        group: "chores",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: habits::run,
    },
    Scenario {
        name: "exec_explains_a_workload_that_has_just_stopped",
        proves: "If a workload stops before its command starts, `exec` names the workload and the next step.",
        group: "chores",
        needs: &[],
        seconds: 20,
        tier: Tier::Scenarios,
        run: exec::run,
    },
    Scenario {
        name: "convert_reads_stdin_and_prints_json",
        proves: "`-f` and `-` give the same HCL as a path. `--json` has that HCL, or the errors with their lines.",
        group: "chores",
        needs: &[],
        seconds: 1,
        tier: Tier::Test,
        run: habits::convert,
    },
    Scenario {
        name: "logs_stay_across_reads_crashes_and_upgrades",
        proves: "A burst reads twice through another member. Endless output is bounded. Logs block no evacuation and no removal.",
        group: "chores",
        needs: &[Need::Images],
        seconds: 120,
        tier: Tier::Scenarios,
        run: logs::run,
    },
    Scenario {
        name: "a_restart_loses_no_connection_and_a_stopped_app_stays_off",
        proves: "A restart answers every request. A stop lasts through an apply and a power cut, and a start rolls the changes out.",
        group: "chores",
        needs: &[Need::Incus7],
        seconds: 150,
        tier: Tier::Scenarios,
        run: power::run,
    },
    Scenario {
        name: "cp_keeps_owners_and_replaces_a_volume",
        proves: "A tree survives a round trip, also while the app is stopped. Data on which the app fails is taken back. A volume that fills up causes a message.",
        group: "chores",
        needs: &[Need::Images, Need::Ntfy],
        seconds: 180,
        tier: Tier::Scenarios,
        run: copy::run,
    },
    Scenario {
        name: "cp_keeps_hard_links",
        proves: "An upload keeps hard links within each volume, and needs their space once. It changes no other name of a file that it replaces. `cp` reports links that it can't keep.",
        group: "chores",
        needs: &[Need::Images],
        seconds: 60,
        tier: Tier::Scenarios,
        run: hard_links::run,
    },
    Scenario {
        name: "cp_fills_a_volume_of_the_default_profile",
        proves: "`cp` into a stopped app writes into a volume that the profile `default` attaches.",
        group: "chores",
        needs: &[Need::Images],
        seconds: 15,
        tier: Tier::Test,
        run: profile_volume::run,
    },
    Scenario {
        name: "data_arrives_before_the_first_start",
        proves: "Under `strict`, a new stack stays off until its own, shared and `subpath` volumes have the old files and owners. Empty volumes leave no problem. `delete-rescue` asks, and refuses the last holder of data.",
        group: "chores",
        needs: &[Need::Images],
        seconds: 120,
        tier: Tier::Scenarios,
        run: first_start::run,
    },
    Scenario {
        name: "an_apply_finishes_the_switch_of_cp",
        proves: "An apply that takes over `cp --replace` succeeds, and so does the command.",
        group: "chores",
        needs: &[Need::Images],
        seconds: 70,
        tier: Tier::Scenarios,
        run: copy::during_apply,
    },
    Scenario {
        name: "a_kill_for_lack_of_memory_is_named",
        proves: "On an emulated Debian 13, `ps` has the memory, and `status` names the kill of a process and of a whole app.",
        group: "chores",
        needs: &[Need::Images, Need::X86],
        seconds: 400,
        tier: Tier::Soak,
        run: memory::run,
    },
];

/// A shell in the workspace of a site, with `tofu` and `homelabctl`.
pub(crate) struct Shell<'a> {
    site: &'a Site,
    prelude: String,
}

impl<'a> Shell<'a> {
    pub(crate) fn new(context: &Context, site: &'a Site) -> Self {
        let (programs, tofu) = (
            context.programs.folder.path().display(),
            context.programs.tofu.display(),
        );
        let (socket, endpoint) = (
            site.observer.socket().display(),
            endpoint(site.observer.socket()),
        );
        let prelude = format!(
            "mkdir -p incus; touch incus/config.yml; export PATH={programs}:$PATH HOMELAB_ENDPOINTS={endpoint} INCUS_SOCKET={socket} INCUS_CONF=$PWD/incus
             tofu() {{ {tofu} \"$@\" -auto-approve -no-color; }}; sudo() {{ test \"$1\" = ~/.local/bin/homelabctl && shift && homelabctl \"$@\"; }}"
        );
        Self { site, prelude }
    }

    pub(crate) fn run(&self, script: &str) -> Result<Run> {
        self.site
            .workspace
            .shell(&format!("{}\n{script}", self.prelude))?
            .succeeded()
            .with_context(|| script.to_owned())
    }

    fn expect(&self, script: &str, expected: &str) -> Result<()> {
        let output = self.run(script)?.output;
        ensure!(
            output.trim() == expected,
            "`{script}` prints {output:?}, and not {expected:?}"
        );
        Ok(())
    }

    fn wait_for(&self, script: &str) -> Result<()> {
        self.site.until(script, || self.run(script).map(|_| true))
    }
}

/// Returns the HCL of an OCI app that runs each script that [`order`] hands it. `workload` has further attributes.
fn puppet(tag: &str, workload: &str) -> String {
    format!(
        r#"
resource "homelab_app" "talk" {{
  name     = "talk"
  replicas = 1
  image    = {{ reference = "ghcr.io/miniflux/miniflux:{tag}" }}
  health   = {{ min_healthy_time = "2s", healthy_deadline = "1m" }}
  files    = {{ "/main" = {{ content = "trap exit TERM; echo hello {tag}; while sleep 0.3; do mv /order /script 2>/dev/null && . /script; done" }} }}
  workload = {{
    entrypoint = ["/bin/sh", "/main"]
    user       = "0"
    {workload}
  }}
}}
"#
    )
}

fn order(script: &str) -> String {
    format!("echo '{script}' >order; homelabctl cp order talk:/ >/dev/null")
}
