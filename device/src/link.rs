//! The agent's side of the server: it reads the document, writes the status, and answers pings.

use core::time::Duration;

use domain_devices::config::Config;
use domain_devices::desired::{Cause, Desired};
use domain_devices::status::Status;
use domain_spec::value::moment::Moment;
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use nats::DeviceLink;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use crate::election::Election;
use crate::exec;
use crate::podman::Podman;

/// The first pause after a failure. Each further one doubles, up to the resync interval.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// Runs for ever, unless the client has closed its subscriptions.
pub(crate) async fn run(
    config: &Config,
    password: &str,
    desired: &watch::Sender<Desired>,
    status: watch::Receiver<Option<Status>>,
) -> String {
    let mut failures = Failures::new(config);
    let link = loop {
        match DeviceLink::open(&config.server, &config.name, password).await {
            Ok(link) => break link,
            Err(error) => sleep(failures.record(error.to_string())).await,
        }
    };
    let election = match getrandom::u64() {
        Ok(id) => Election::new(&link, config, id),
        Err(error) => return format!("the device has no random numbers: {error}"),
    };
    loop {
        election.win().await;
        tracing::info!("the device has connected to {}", config.server.url);
        let (changes, pings, commands) =
            match tokio::try_join!(link.changes(), link.pings(), link.commands()) {
                Ok(subscriptions) => subscriptions,
                Err(error) => return error.to_string(),
            };
        tokio::select! {
            () = election.defend(pings) => continue,
            () = read(&link, config, changes, desired) => {}
            () = write(&link, config, status.clone(), election.has_rival.subscribe()) => {}
            () = exec::serve(config, commands) => {}
        }
        return "the NATS client has closed".to_owned();
    }
}

pub(crate) fn wall_clock() -> Moment {
    Moment(jiff::Timestamp::now().as_millisecond())
}

/// Waits until Podman has answered, because the device can't judge a document without its checkpoint.
async fn load_checkpoint(config: &Config, desired: &watch::Sender<Desired>) {
    let (podman, mut failures) = (Podman::new(config), Failures::new(config));
    let checkpoint = loop {
        match podman.load().await {
            Ok(checkpoint) => break checkpoint,
            Err(error) => sleep(failures.record(error)).await,
        }
    };
    // The worker keeps waiting for the first document.
    desired.send_if_modified(|desired| {
        desired.checkpoint = checkpoint;
        false
    });
}

/// Reads the document after each change, and once in each interval in case the device has missed a change.
async fn read(
    link: &DeviceLink,
    config: &Config,
    mut changes: impl Stream<Item = ()> + Unpin,
    desired: &watch::Sender<Desired>,
) {
    if desired.borrow().revision.is_none() {
        load_checkpoint(config, desired).await;
    }
    let (mut failures, mut next_snapshot, mut retry) =
        (Failures::new(config), Instant::now(), None);
    loop {
        let cause = tokio::select! {
            biased;
            () = sleep_until(next_snapshot) => Cause::Snapshot,
            () = sleep(retry.unwrap_or_default()), if retry.is_some() => Cause::Event,
            change = changes.next() => match change {
                Some(()) => Cause::Event,
                None => return,
            },
        };
        // One read answers all announcements so far.
        while changes.next().now_or_never().flatten().is_some() {}
        let stored = if link.is_connected() {
            link.read().await.map_err(|error| error.to_string())
        } else {
            Err("the connection to the NATS server is lost".to_owned())
        };
        if cause == Cause::Snapshot {
            next_snapshot = Instant::now() + config.resync_interval;
        }
        desired.send_if_modified(|desired| {
            let before = desired.clone();
            match &stored {
                Ok(stored) => desired.update(&config.name, stored.as_ref(), cause),
                Err(_) => desired.record_failed_read(),
            }
            *desired != before
        });
        retry = failures.pause_after(stored.map(drop));
    }
}

/// Writes each new status until the server has acknowledged it, and repeats it once in each interval as a heartbeat.
async fn write(
    link: &DeviceLink,
    config: &Config,
    mut status: watch::Receiver<Option<Status>>,
    mut has_rival: watch::Receiver<bool>,
) {
    let mut failures = Failures::new(config);
    loop {
        let rival = *has_rival.borrow_and_update();
        let latest = status.borrow_and_update().clone().map(|status| Status {
            has_rival: rival,
            ..status
        });
        let pause = match latest {
            Some(_) if !link.is_connected() => Some(FIRST_PAUSE),
            Some(latest) => {
                failures.pause_after(link.write(&latest).await.map_err(|error| error.to_string()))
            }
            None => None,
        };
        tokio::select! {
            () = sleep(pause.unwrap_or(config.resync_interval)) => {}
            Ok(()) = status.changed() => {}
            Ok(()) = has_rival.changed() => {}
        }
    }
}

/// Logs each new error once, and lengthens the pause between attempts.
struct Failures {
    longest: Duration,
    last: Option<(String, Duration)>,
}

impl Failures {
    fn new(config: &Config) -> Self {
        Self {
            longest: config.resync_interval,
            last: None,
        }
    }

    fn record(&mut self, error: String) -> Duration {
        if self.last.as_ref().is_none_or(|(last, _)| *last != error) {
            tracing::warn!("{error}");
        }
        let pause = self
            .last
            .take()
            .map_or(FIRST_PAUSE, |(_, pause)| pause * 2)
            .min(self.longest);
        self.last.insert((error, pause)).1
    }

    fn pause_after(&mut self, result: Result<(), String>) -> Option<Duration> {
        self.last.take_if(|_| result.is_ok());
        result.err().map(|error| self.record(error))
    }
}
