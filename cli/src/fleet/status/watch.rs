//! `homelabctl status --watch`: redraws the status on a terminal, and prints its changes everywhere else.

use std::io::{self, Write as _};
use std::time::Duration;

use console::Term;
use domain_fleet::report::in_seconds;
use domain_spec::value::duration;
use domain_spec::value::moment::Moment;
use reconcile::cluster::Cluster;
use reconcile::context::clock;
use reconcile::observe::snapshot;
use status::FleetStatus;
use tokio::time::{sleep, timeout};

use super::{Reading, Scope};
use crate::fleet::Result;
use crate::output::{self, Palette};

/// The time limit of one read. Without a database leader, Incus lets requests hang.
const READ_TIMEOUT: Duration = Duration::from_secs(15);

/// The result of a read, or why the cluster has given none.
type Outcome = Result<Reading, String>;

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
        let outcome = match timeout(READ_TIMEOUT, snapshot::read_for_status(cluster)).await {
            Ok(Ok(look)) => Ok(scope.select(cluster, &look).await?),
            Ok(Err(error)) => Err(output::plain(&error.describe())),
            Err(_) => Err(format!(
                "no answer within {} seconds",
                READ_TIMEOUT.as_secs()
            )),
        };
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
            Err(error) => {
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
    /// The [`Reading::state`] that was printed last, or the error.
    last: Option<Result<String, String>>,
}

impl Log {
    fn print(&mut self, outcome: Outcome) -> Result<()> {
        let state = match &outcome {
            Ok(reading) => Ok(reading.state(self.is_json)?),
            Err(error) => Err(error.clone()),
        };
        if self.last.replace(state.clone()) == Some(state) {
            return Ok(());
        }
        match outcome {
            Ok(reading) if self.is_json => {
                writeln!(io::stdout(), "{}", output::json_line(&reading.status)?)?
            }
            Ok(reading) => writeln!(io::stdout(), "{}\n{}\n", time(reading.at), reading.text())?,
            Err(error) => writeln!(
                io::stderr(),
                "{} Can't read the cluster, and will try again: {error}",
                time(clock::now())
            )?,
        }
        Ok(())
    }
}

impl Reading {
    /// Returns what the output says, without the parts that change only because time passes.
    fn state(&self, is_json: bool) -> serde_json::Result<String> {
        let text = if is_json {
            output::json_line(&FleetStatus {
                read_at: jiff::Timestamp::UNIX_EPOCH,
                ..self.status.clone()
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
