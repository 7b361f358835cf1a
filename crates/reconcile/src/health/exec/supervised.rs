//! Enforces the timeout of a health command from outside the workload, without the program `timeout`.

use core::pin::pin;
use core::time::Duration;

use incus::exec::{ExecOutcome, exec_captured};
use incus::instance::Command;

use super::{TIMED_OUT, TIMEOUT_MARGIN, within};
use crate::clock;
use crate::cluster::Cluster;

/// The time that Incus gets to start a command, or to report its end.
const LATENCY: Duration = Duration::from_secs(2);

/// The environment variable that marks all processes of one check.
const MARK: &str = "HOMELAB_CHECK";

/// Kills the processes whose environment has `$0`. It spares the command itself, which then reaps its children.
const KILL_CHILDREN: &str = r#"cd /proc && for file in $(grep -ls "$0" [0-9]*/environ); do
    grep -qs '^PPid:.0$' "${file%/*}/status" || kill -KILL "${file%/*}"
done"#;

pub(super) async fn run(
    cluster: &Cluster,
    name: &str,
    mut command: Command,
    timeout: Duration,
) -> Result<ExecOutcome, incus::Error> {
    let (client, project) = (&cluster.client, &cluster.project);
    let id = clock::unique().0.to_string();
    let kill_children = Command {
        command: ["/bin/sh", "-c", KILL_CHILDREN, &format!("{MARK}={id}")]
            .map(str::to_owned)
            .into(),
        ..command.clone()
    };
    command.environment.insert(MARK.to_owned(), id);
    let mut running = pin!(exec_captured(client, project, name, &command));
    if let Some(outcome) = within(timeout + LATENCY, &mut running).await {
        return outcome;
    }
    // This fails in an image without a shell. Incus still kills the command itself when `running` is dropped.
    within(
        TIMEOUT_MARGIN,
        exec_captured(client, project, name, &kill_children),
    )
    .await;
    within(LATENCY, running).await;
    Ok(ExecOutcome {
        return_code: TIMED_OUT,
        stdout: String::new(),
        stderr: String::new(),
    })
}
