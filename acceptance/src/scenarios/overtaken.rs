//! Tests an apply that is paused, as by a closed laptop, and resumes after another apply has changed the same app.

use std::io;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use rustix::process::Signal;

use super::{App, exclusive, expect_serving, provider_for};
use crate::lab::{VERSION_1, VERSION_2};
use crate::scenario::{Context, Scenario, Tier};
use crate::watch::watch;
use crate::workspace::{RunningCommand, Workspace};
use crate::{http, process};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "a_create_that_was_paused_does_no_harm",
        proves: "An apply is paused after it has written its revision or its rollout record, and another state \
                 creates the same app. The paused apply then fails. The app never runs twice, and only one \
                 state owns the app.",
        group: "overtaken",
        needs: &[],
        seconds: 60,
        tier: Tier::Scenarios,
        run: creates,
    },
    Scenario {
        name: "an_update_that_was_paused_within_a_stop_does_no_harm",
        proves: "An apply is paused after it has stopped an exclusive workload, and another apply restarts that \
                 workload. The paused apply then fails without stopping it again.",
        group: "overtaken",
        needs: &[],
        seconds: 40,
        tier: Tier::Scenarios,
        run: within_a_stop,
    },
];

/// A fragment of the error that a paused apply prints if a second apply has changed the app during the pause.
const FASTER: &str = "The other apply stored its change first";

/// How often the test checks whether to pause the provider. The interval is short, so that the provider is paused
/// before it sends its next request.
const SHORT: Duration = Duration::from_millis(1);

const LONGEST: Duration = Duration::from_secs(60);

#[derive(Clone, Copy)]
enum Kind {
    Stateless,
    Exclusive,
}

fn creates(context: &Context) -> Result<()> {
    let observer = context.single()?.observer();
    for (kind, name, after) in [
        (Kind::Stateless, "late-a", "app.late-a.r1"),
        (Kind::Stateless, "late-b", "work.late-b.r1"),
        (Kind::Exclusive, "late-c", "app.late-c.r1"),
        // Pause at the rollout record's second revision, because the first one is written for the app's volume.
        (Kind::Exclusive, "late-d", "work.late-d.r2"),
    ] {
        let fleet = format!("validate-{name}");
        let [slow, fast] = two_states(context, kind, name, VERSION_1)?;
        let is_there = || {
            // The fleet project doesn't exist before the first write.
            let names = observer.profile_names(&fleet).unwrap_or_default();
            Ok(names.iter().any(|one| one == after))
        };
        let ((), seen) = watch(&observer, name, || {
            let paused = Paused::when(slow.start_apply()?, observer.socket(), is_there)?;
            fast.apply()?.succeeded()?;
            paused.resume()?.wait()?.failed()?.says(FASTER)?;
            Ok(())
        })?;
        seen.expect_most(1)?;
        expect_serving(&observer, name, 1, VERSION_1)?;
        let address = format!("homelab_app.{name}");
        ensure!(
            slow.state_of(&address)?.is_none(),
            "{name} is in both states"
        );
        fast.destroy_after_empty_plan()?;
    }
    Ok(())
}

fn within_a_stop(context: &Context) -> Result<()> {
    let observer = context.single()?.observer();
    let name = "late-e";
    let [slow, fast] = two_states(context, Kind::Exclusive, name, VERSION_1)?;
    slow.apply()?.succeeded()?;
    let state = "terraform.tfstate";
    std::fs::copy(slow.folder().join(state), fast.folder().join(state))?;
    declare(context, &slow, Kind::Exclusive, name, VERSION_2)?;
    let is_down = || Ok(!observer.workloads(name)?.iter().any(|one| one.is_running()));
    let ((), seen) = watch(&observer, name, || {
        let paused = Paused::when(slow.start_apply()?, observer.socket(), is_down)?;
        fast.apply()?.succeeded()?;
        let before = expect_serving(&observer, name, 1, VERSION_1)?;
        paused.resume()?.wait()?.failed()?.says(FASTER)?;
        let after = expect_serving(&observer, name, 1, VERSION_1)?;
        ensure!(before == after, "{after:#?}");
        Ok(())
    })?;
    seen.expect_most(1)?;
    fast.destroy_after_empty_plan()
}

/// Creates two workspaces that declare the same app.
fn two_states(
    context: &Context,
    kind: Kind,
    name: &str,
    image: &'static str,
) -> Result<[Workspace; 2]> {
    let both = [
        context.workspace(&format!("{name}-slow"))?,
        context.workspace(&format!("{name}-fast"))?,
    ];
    for workspace in &both {
        declare(context, workspace, kind, name, image)?;
    }
    Ok(both)
}

fn declare(
    context: &Context,
    workspace: &Workspace,
    kind: Kind,
    name: &str,
    image: &'static str,
) -> Result<()> {
    let lab = context.single()?;
    let app = match kind {
        Kind::Stateless => App::new(name, 1, image).hcl(),
        Kind::Exclusive => exclusive::app(name, 1, image, ""),
    };
    let block = provider_for(&lab, &format!("validate-{name}"));
    workspace.main(&format!("{block}{app}"))
}

/// An apply whose provider is paused.
pub(super) struct Paused {
    pub(super) apply: RunningCommand,
    provider: Vec<u32>,
}

impl Paused {
    /// Stops the apply's provider with SIGSTOP as soon as `is_so` returns true.
    pub(super) fn when(
        mut apply: RunningCommand,
        socket: &Path,
        mut is_so: impl FnMut() -> Result<bool>,
    ) -> Result<Paused> {
        let give_up_at = Instant::now() + LONGEST;
        while !is_so()? {
            if apply.has_ended()? || Instant::now() >= give_up_at {
                bail!(
                    "the apply never reached the pause point:\n{}",
                    apply.printed()
                );
            }
            std::thread::sleep(SHORT);
        }
        let mut provider = process::with_descendants(&[apply.pid()]);
        provider.retain(|pid| *pid != apply.pid());
        let paused = Paused { apply, provider };
        paused.signal(Signal::STOP);
        // A provider that is paused between a connect and its request keeps Incus from accepting others on the socket.
        while let Err(error) = ask_incus(socket) {
            paused.signal(Signal::CONT);
            ensure!(Instant::now() < give_up_at, "Incus doesn't answer: {error}");
            std::thread::sleep(SHORT);
            paused.signal(Signal::STOP);
        }
        Ok(paused)
    }

    pub(super) fn resume(self) -> Result<RunningCommand> {
        self.signal(Signal::CONT);
        Ok(self.apply)
    }

    fn signal(&self, signal: Signal) {
        for pid in &self.provider {
            process::signal(*pid, signal);
        }
    }
}

fn ask_incus(socket: &Path) -> io::Result<()> {
    let stream = UnixStream::connect(socket)?;
    stream.set_read_timeout(Some(Duration::from_secs(3)))?;
    http::ask(stream, ("GET", "/"), &[], &[]).map(drop)
}
