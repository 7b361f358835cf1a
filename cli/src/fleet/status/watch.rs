//! `homelabctl status --watch`: redraws the status on a terminal, and prints its changes everywhere else.

use std::io::{self, Write as _};
use std::time::Duration;

use console::Term;
use domain_fleet::report::in_seconds;
use domain_spec::value::duration;
use domain_spec::value::moment::Moment;
use reconcile::clock;
use reconcile::cluster::Cluster;
use status::FleetStatus;
use tokio::time::{sleep, timeout};

use super::{Reading, Scope, waits};
use crate::fleet::Result;
use crate::output::{self, Palette};

/// The time limit of one read. Without a database leader, Incus lets requests hang.
const READ_TIMEOUT: Duration = Duration::from_secs(15);

/// How often a stream gets a status in which only the progress of a wait has changed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

type Outcome = Result<Reading, NoStatus>;

#[derive(Clone, PartialEq)]
enum NoStatus {
    /// The cluster has given no answer, for this reason.
    Unreadable(String),
    /// The fleet lacks the app or the stack, or is empty. An apply may be about to change that.
    Undeclared(String),
}

/// Runs until Ctrl-C, or until the reader closes stdout.
pub(super) async fn run(
    cluster: &Cluster,
    scope: &Scope,
    is_json: bool,
    interval: Duration,
) -> Result<()> {
    let ended = tokio::select! {
        ended = repeat(cluster, scope, is_json, interval) => ended,
        pressed = tokio::signal::ctrl_c() => pressed.map_err(Into::into),
        () = pipe_closed() => Ok(()),
    };
    ended.or_else(|error| match error.downcast_ref().map(io::Error::kind) {
        Some(io::ErrorKind::BrokenPipe) => Ok(()),
        _ => Err(error),
    })
}

async fn repeat(cluster: &Cluster, scope: &Scope, is_json: bool, interval: Duration) -> Result<()> {
    let term = Term::buffered_stdout();
    let redraws = !is_json && term.is_term() && !console::is_dumb();
    let (mut screen, mut log) = (
        Screen { term, last: None },
        Log {
            is_json,
            last: None,
        },
    );
    loop {
        let mut outcome = match timeout(READ_TIMEOUT, reconcile::status::read(cluster)).await {
            Ok(Ok(snapshot)) => scope
                .select(cluster, &snapshot)
                .await
                .map_err(|error| NoStatus::Undeclared(output::plain(&error.to_string()))),
            Ok(Err(error)) => Err(NoStatus::Unreadable(output::plain(&error.describe()))),
            Err(_) => Err(NoStatus::Unreadable(format!(
                "no answer within {} seconds",
                READ_TIMEOUT.as_secs()
            ))),
        };
        if let Ok(reading) = &mut outcome {
            waits::merge_changes(&mut reading.report.problems, &waits::apps(&reading.status));
        }
        if redraws {
            screen.draw(outcome)?;
        } else {
            log.print(outcome)?;
        }
        sleep(interval).await;
    }
}

/// Returns when the reader of a pipe has ended. Otherwise only the next change would reveal that.
async fn pipe_closed() {
    #[cfg(target_os = "linux")]
    {
        use std::os::fd::AsFd as _;
        use tokio::{io::Interest, net::unix::pipe::Sender};
        // The checked constructor would make stdout non-blocking.
        let stdout = io::stdout().as_fd().try_clone_to_owned();
        if let Ok(pipe) = stdout.and_then(Sender::from_owned_fd_unchecked)
            && pipe.ready(Interest::ERROR).await.is_ok()
        {
            return;
        }
    }
    std::future::pending().await
}

/// A terminal that shows the latest status.
struct Screen {
    term: Term,
    last: Option<Reading>,
}

impl Screen {
    fn draw(&mut self, outcome: Outcome) -> io::Result<()> {
        let mut parts = vec![format!("{}  Ctrl-C ends the watch.", time(clock::now()))];
        match outcome {
            Ok(reading) => self.last = Some(reading),
            Err(NoStatus::Undeclared(reason)) => {
                self.last = None;
                parts.push(format!("Waiting for an apply: {reason}"));
            }
            Err(NoStatus::Unreadable(error)) => {
                let label = Palette::stdout().bad.apply_to("Can't read the cluster:");
                parts.push(format!("{label} {error}"));
                let age = self
                    .last
                    .as_ref()
                    .map(|last| in_seconds(clock::now(), last.at));
                parts.extend(age.map(|age| format!("This was the status {age} ago:")));
            }
        }
        parts.extend(self.last.as_ref().map(Reading::text));
        let (rows, columns) = self.term.size();
        self.term.clear_screen()?;
        self.term
            .write_line(&fit(&parts.join("\n\n"), rows.into(), columns.into()))?;
        self.term.flush()
    }
}

/// Drops the lines that would push the first one off the screen.
fn fit(text: &str, rows: usize, columns: usize) -> String {
    let height = |line: &str| {
        console::measure_text_width(line)
            .div_ceil(columns.max(1))
            .max(1)
    };
    // The cursor needs the last row.
    if text.lines().map(height).sum::<usize>() < rows {
        return text.to_owned();
    }
    let mut used = 0;
    let kept = text.lines().take_while(|line| {
        used += height(line);
        used + 1 < rows
    });
    Vec::from_iter(kept.chain(["(`homelabctl status` shows the rest)"])).join("\n")
}

/// A stream that gets each status once.
struct Log {
    is_json: bool,
    last: Option<Printed>,
}

/// What a stream has got, and when.
struct Printed {
    /// The [`Reading::state`], or why there is none.
    state: Result<String, NoStatus>,
    /// The waits with their progress, but without ages.
    progress: String,
    at: Moment,
}

impl Printed {
    fn repeats(&self, last: &Self) -> bool {
        self.state == last.state
            && (self.progress == last.progress || self.at.since(last.at) < PROGRESS_INTERVAL)
    }
}

impl Log {
    fn print(&mut self, outcome: Outcome) -> Result<()> {
        let lines = outcome
            .iter()
            .flat_map(|reading| waits::lines(&reading.status));
        let next = Printed {
            state: match &outcome {
                Ok(reading) => Ok(reading.clone().state(self.is_json)?),
                Err(error) => Err(error.clone()),
            },
            progress: without_ages(&String::from_iter(lines)),
            at: clock::now(),
        };
        if self.last.as_ref().is_some_and(|last| next.repeats(last)) {
            return Ok(());
        }
        self.last = Some(next);
        match outcome {
            Ok(reading) if self.is_json => {
                writeln!(io::stdout(), "{}", output::json_line(&reading.status)?)?
            }
            Ok(reading) => writeln!(io::stdout(), "{}\n{}\n", time(reading.at), reading.text())?,
            Err(NoStatus::Undeclared(reason)) => writeln!(
                io::stderr(),
                "{} Waiting for an apply: {reason}",
                time(clock::now())
            )?,
            Err(NoStatus::Unreadable(error)) => writeln!(
                io::stderr(),
                "{} Can't read the cluster, and will try again: {error}",
                time(clock::now())
            )?,
        }
        Ok(())
    }
}

impl Reading {
    /// Returns what the output says, without progress and the parts that change only because time passes.
    fn state(mut self, is_json: bool) -> serde_json::Result<String> {
        for change in &mut self.status.changes {
            change.wait_detail = None;
        }
        let text = if is_json {
            output::json_line(&FleetStatus {
                read_at: jiff::Timestamp::UNIX_EPOCH,
                ..self.status
            })?
        } else {
            self.text()
        };
        Ok(without_ages(&text))
    }
}

/// Removes durations such as `1m20s`.
fn without_ages(text: &str) -> String {
    let is_age = |word: &str| {
        let word = word.trim_end_matches(|letter: char| !letter.is_alphanumeric());
        word.ends_with(['s', 'm', 'h', 'd']) && duration::parse(word).is_ok()
    };
    let words = text.split_inclusive(|letter: char| !letter.is_alphanumeric());
    words.filter(|word| !is_age(word)).collect()
}

fn time(moment: Moment) -> String {
    clock::rfc3339(Moment(moment.0 / 1000 * 1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_gets_a_new_step_at_once_and_progress_every_ten_seconds() {
        let printed = |state: &str, progress: &str, millis| Printed {
            state: Ok(state.to_owned()),
            progress: progress.to_owned(),
            at: Moment(millis),
        };
        let last = printed("image", "1%", 0);
        assert!(!printed("start", "1%", 2_000).repeats(&last));
        assert!(printed("image", "2%", 2_000).repeats(&last));
        assert!(!printed("image", "2%", 10_000).repeats(&last));
        assert!(printed("image", "1%", 60_000).repeats(&last));
    }

    #[test]
    fn a_growing_age_is_no_change() {
        let line = |count, millis| {
            let age = in_seconds(Moment(millis), Moment(0));
            without_ages(&format!("{count} problems. No agent has acted for {age}."))
        };
        for millis in [0, 95_000, 7_200_000, 300_001_000] {
            assert_eq!(line(2, millis), line(2, 5_000));
        }
        assert_ne!(line(2, 5_000), line(3, 5_000));
    }

    #[test]
    fn a_long_status_keeps_its_first_lines_on_the_screen() {
        let text = format!("one\n{}\nthree\nfour", "w".repeat(41));
        assert_eq!(fit(&text, 6, 40), text);
        let shortened = format!(
            "one\n{}\n(`homelabctl status` shows the rest)",
            "w".repeat(41)
        );
        assert_eq!(fit(&text, 5, 40), shortened);
    }
}
