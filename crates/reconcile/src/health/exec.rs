//! Runs a command inside a workload with a timeout: a health check, or a reload.

mod supervised;

use core::time::Duration;

use domain_fleet::observation::Probe;
use domain_spec::app::secret::{Secrets, redact};
use incus::exec::{ExecOutcome, exec_recorded};
use incus::instance;

use super::{ProbeTarget, quoted};
use crate::cluster::Cluster;

/// The exit code of `timeout` when the command timed out.
const TIMED_OUT: i64 = 124;

/// The exit code of a command that BusyBox's `timeout` has ended with SIGTERM.
const TERMINATED: i64 = 143;

/// The exit code that both Incus and the `timeout` program return if the program to run does not exist.
const NOT_FOUND: i64 = 127;

/// Extra time that a health check waits after the command's timeout. The check then fails, and the command keeps
/// running in the workload.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Command<'a> {
    /// What messages call the command, as in "the health command".
    pub(crate) noun: &'static str,
    pub(crate) words: &'a [String],
    pub(crate) timeout: Duration,
}

impl<'a> Command<'a> {
    pub(super) fn health(words: &'a [String], timeout: Duration) -> Self {
        Self {
            noun: "health",
            words,
            timeout,
        }
    }
}

/// Runs the command and interprets its exit code. Fails if Incus can't run the command.
pub(crate) async fn command(
    cluster: &Cluster,
    target: &ProbeTarget,
    asked: Command<'_>,
    secrets: &Secrets,
) -> Result<Probe, incus::Error> {
    let (noun, command, timeout) = (asked.noun, asked.words, asked.timeout);
    // BusyBox's `timeout` leaves an orphan, so each check would add a zombie. Let Incus end the command instead.
    if target.exec.lacks_reaper {
        let command = in_workload(target, command.to_vec());
        let outcome = Box::pin(supervised::run(cluster, &target.name, command, timeout)).await?;
        return Ok(answer(&outcome, asked, secrets));
    }
    let result = match run(cluster, target, bound(command, timeout), timeout).await {
        // The workload lacks either the command or `timeout`. Retry without `timeout`, although nothing can then stop a
        // command that hangs.
        Some(Ok(outcome)) if outcome.return_code == NOT_FOUND => {
            run(cluster, target, command.to_vec(), timeout).await
        }
        result => result,
    };
    Ok(match result.transpose()? {
        Some(outcome) => answer(&outcome, asked, secrets),
        None => Probe::Unhealthy(format!(
            "the {noun} command did not end within {}, and could not be stopped",
            domain_spec::value::duration::format(timeout)
        )),
    })
}

async fn run(
    cluster: &Cluster,
    target: &ProbeTarget,
    command: Vec<String>,
    timeout: Duration,
) -> Option<Result<ExecOutcome, incus::Error>> {
    let command = in_workload(target, command);
    let running = exec_recorded(&cluster.client, &cluster.project, &target.name, &command);
    within(timeout + TIMEOUT_MARGIN, running).await
}

fn in_workload(target: &ProbeTarget, command: Vec<String>) -> instance::Command {
    let (command, (user, group)) = target.exec.run_as.command(command);
    instance::Command {
        command,
        folder: target.exec.working_dir.clone(),
        user,
        group,
        ..instance::Command::default()
    }
}

async fn within<T>(limit: Duration, running: impl Future<Output = T>) -> Option<T> {
    tokio::time::timeout(limit, running).await.ok()
}

/// Wraps the command in `timeout`, because Incus cannot cancel an exec.
fn bound(command: &[String], timeout: Duration) -> Vec<String> {
    let mut bounded = vec!["timeout".to_owned(), timeout.as_secs().max(1).to_string()];
    bounded.extend_from_slice(command);
    bounded
}

fn answer(outcome: &ExecOutcome, asked: Command<'_>, secrets: &Secrets) -> Probe {
    let Command { noun, timeout, .. } = asked;
    let output = match outcome.stderr.trim() {
        "" => outcome.stdout.trim(),
        stderr => stderr,
    };
    // Redact before truncating: `redact` would miss a secret that is cut in half.
    let quoted = quoted(&redact(output, secrets));
    match outcome.return_code {
        0 => Probe::Healthy,
        TIMED_OUT | TERMINATED => Probe::Unhealthy(format!(
            "the {noun} command did not end within {}{quoted}",
            domain_spec::value::duration::format(timeout)
        )),
        NOT_FOUND if quoted.is_empty() => Probe::Unhealthy(format!(
            "the {noun} command ended with 127, which means that the workload has no such program"
        )),
        code => Probe::Unhealthy(format!("the {noun} command ended with {code}{quoted}")),
    }
}

#[cfg(test)]
mod tests {
    use domain_spec::app::secret::Secret;

    use super::*;

    #[tokio::test]
    async fn a_command_that_never_ends_is_not_waited_for() {
        let limit = Duration::from_millis(1);
        assert_eq!(within(limit, core::future::pending::<()>()).await, None);
        assert_eq!(within(limit, async { 5 }).await, Some(5));
    }

    #[test]
    fn the_status_page_and_notifications_can_remove_each_quote() {
        let (secrets, check) = (
            Secrets::default(),
            Command::health(&[], Duration::from_secs(1)),
        );
        let of_command = |return_code| {
            answer(
                &ExecOutcome {
                    return_code,
                    stdout: "private".to_owned(),
                    stderr: String::new(),
                },
                check,
                &secrets,
            )
        };
        let page = incus::service::Answer {
            status: 500.try_into().expect("a status"),
            body: "private".to_owned(),
        };
        let restic = crate::error::RolloutError::Restic {
            command: "backup".to_owned(),
            code: 1,
            output: "private".to_owned(),
        };
        for probe in [
            of_command(1),
            of_command(TIMED_OUT),
            of_command(NOT_FOUND),
            crate::health::network::judge("GET http://web/", &page, &secrets),
            Probe::Unhealthy(restic.to_string()),
        ] {
            let Probe::Unhealthy(reason) = probe else {
                panic!("{probe:?}")
            };
            assert!(
                reason.contains("private")
                    && !domain_spec::value::output::without_output(&reason).contains("private"),
                "{reason}"
            );
        }
    }

    #[test]
    fn exit_code_decides_and_output_is_quoted() {
        let outcome = |return_code, stdout: &str, stderr: &str| ExecOutcome {
            return_code,
            stdout: stdout.to_owned(),
            stderr: stderr.to_owned(),
        };
        let check = Command::health(&[], Duration::from_secs(1));
        let secrets = Secrets {
            shared: [("K".to_owned(), Secret::new("hunter2"))].into(),
            ..Secrets::default()
        };
        assert_eq!(
            answer(&outcome(0, "x", "y"), check, &secrets),
            Probe::Healthy
        );
        for (outcome, why) in [
            (
                outcome(1, "out", ""),
                "the health command ended with 1: out",
            ),
            (
                outcome(2, "out", "err"),
                "the health command ended with 2: err",
            ),
            (
                outcome(1, &format!("{}hunter2", "x".repeat(495)), ""),
                &format!("the health command ended with 1: {}(secr", "x".repeat(495)),
            ),
            (
                outcome(143, "", ""),
                "the health command did not end within 1s",
            ),
            (outcome(1, "", ""), "the health command ended with 1"),
            (
                outcome(124, "", ""),
                "the health command did not end within 1s",
            ),
        ] {
            assert_eq!(
                answer(&outcome, check, &secrets),
                Probe::Unhealthy(why.to_owned())
            );
        }
    }

    #[test]
    fn a_health_command_is_bounded_inside_the_workload() {
        let command = ["check".to_owned(), "-v".to_owned()];
        assert_eq!(
            bound(&command, Duration::from_secs(3)),
            ["timeout", "3", "check", "-v"]
        );
    }
}
