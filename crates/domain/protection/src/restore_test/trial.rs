//! Judges the health of one app in a restore test, which runs a copy of the app on the data of a backup. All times
//! count from the app's first start.

use core::time::Duration;
use std::net::Ipv4Addr;

use domain_spec::app::{CHECK_TIMEOUT, Check, Health};

/// The lower bound for `min_healthy_time`, because a program needs a moment to notice that its data is damaged.
const MIN_HEALTHY_TIME: Duration = Duration::from_secs(5);
const RESTART_PAUSE: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sighting {
    Healthy,
    Unhealthy(String),
    Exited,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The test passes once all its apps have this verdict at the same time.
    Passed,
    Waiting,
    /// Start the app again. It may have exited because another app was not ready.
    Restart,
    Failed,
}

#[derive(Debug, Default)]
pub struct Trial {
    healthy_since: Option<Duration>,
    started_at: Duration,
    /// The last time at which an earlier app of the stack was not ready.
    excused_at: Duration,
}

impl Trial {
    pub fn has_restarted(&self) -> bool {
        !self.started_at.is_zero()
    }

    /// Lets the app exit and restart while an `earlier` one, such as its database, is still starting.
    pub fn wait_for(&mut self, earlier: &[Sighting], now: Duration) {
        if earlier
            .iter()
            .any(|one| matches!(one, Sighting::Unhealthy(_)))
        {
            self.excused_at = now;
        }
    }

    pub fn judge(&mut self, health: &Health, sighting: &Sighting, now: Duration) -> Verdict {
        self.healthy_since =
            (*sighting == Sighting::Healthy).then(|| self.healthy_since.unwrap_or(now));
        match (self.healthy_since, sighting) {
            (Some(since), _) if now >= since + health.min_healthy_time.max(MIN_HEALTHY_TIME) => {
                Verdict::Passed
            }
            (None, Sighting::Exited) if now >= self.excused_at + health.restart_time() => {
                Verdict::Failed
            }
            (None, Sighting::Exited) if now >= self.started_at + RESTART_PAUSE => {
                self.started_at = now;
                Verdict::Restart
            }
            (None, _) if now >= self.excused_at + health.healthy_deadline => Verdict::Failed,
            _ => Verdict::Waiting,
        }
    }
}

/// Returns the BusyBox command that runs an HTTP or a TCP check. It must run in a container on the test's bridge,
/// because nothing else can reach the tested app.
pub fn network_check(check: &Check, address: Ipv4Addr) -> Option<Vec<String>> {
    let (port, limit) = (check.port()?, CHECK_TIMEOUT.as_secs().to_string());
    let words: &[&str] = match check {
        Check::Http { path, .. } => &[
            "wget",
            "-S",
            "-Y",
            "off",
            "-O",
            "/dev/null",
            &format!("http://{address}:{port}{path}"),
        ],
        _ => &["nc", &address.to_string(), &port.to_string(), "-e", "true"],
    };
    Some(
        ["timeout", &limit]
            .iter()
            .chain(words)
            .map(|word| (*word).to_owned())
            .collect(),
    )
}

/// Judges the result of a [`network_check`]. Only the first response counts, because `wget` follows redirects.
pub fn judge_network_check(check: &Check, code: i64, stderr: &str) -> Sighting {
    let port = check.port().unwrap_or_default();
    let status = stderr.lines().find_map(|line| {
        line.trim()
            .strip_prefix("HTTP/")?
            .split(' ')
            .nth(1)?
            .parse::<u16>()
            .ok()
    });
    Sighting::Unhealthy(match (check, status, code) {
        (_, Some(200..400), _) | (Check::Tcp { .. }, _, 0) => return Sighting::Healthy,
        (Check::Http { path, .. }, Some(status), _) => {
            format!("GET {path} on port {port} has the status {status}")
        }
        (_, _, 127) => "its check can't run, because `backup.image` lacks wget or nc".to_owned(),
        _ => format!("nothing answers on port {port}"),
    })
}

#[cfg(test)]
mod tests {
    use super::Sighting::{Exited, Healthy};
    use super::Verdict::{Failed, Passed, Restart, Waiting};
    use super::*;

    #[test]
    fn only_an_app_that_stays_healthy_passes() {
        let sick = || Sighting::Unhealthy(String::new());
        for story in [
            vec![
                (1, Exited, Waiting),
                (5, Exited, Restart),
                (6, Healthy, Waiting),
                (36, Healthy, Passed),
            ],
            vec![
                (0, Healthy, Waiting),
                (29, Exited, Restart),
                (31, Healthy, Waiting),
                (120, Exited, Failed),
            ],
            vec![(599, sick(), Waiting), (600, sick(), Failed)],
        ] {
            let mut trial = Trial::default();
            for (second, sighting, verdict) in story {
                assert_eq!(
                    trial.judge(&Health::default(), &sighting, Duration::from_secs(second)),
                    verdict,
                    "{second}"
                );
            }
        }
    }

    #[test]
    fn an_app_may_exit_while_its_database_recovers() {
        let mut trial = Trial::default();
        let verdicts = [
            (300, Sighting::Unhealthy(String::new())),
            (419, Healthy),
            (420, Healthy),
        ]
        .map(|(second, database)| {
            let now = Duration::from_secs(second);
            trial.wait_for(&[database], now);
            trial.judge(&Health::default(), &Exited, now)
        });
        assert_eq!(verdicts, [Restart, Restart, Failed]);
    }

    #[test]
    fn a_redirect_is_healthy_wherever_it_leads() {
        let check = Check::Http {
            port: 80,
            path: "/".to_owned(),
        };
        assert_eq!(
            judge_network_check(
                &check,
                1,
                "Connecting\n  HTTP/1.1 302 Found\n  HTTP/1.1 500 Oops\n"
            ),
            Healthy
        );
        assert_ne!(
            judge_network_check(&check, 1, "  HTTP/1.1 500 Oops\n"),
            Healthy
        );
        assert_ne!(judge_network_check(&check, 0, ""), Healthy);
    }
}
