//! Sends notifications and the heartbeat. Each has a task of its own that sees only the latest pass, so a slow
//! receiver delays nothing, and no backlog grows.

use core::time::Duration;
use std::sync::Arc;

use domain_automation::notify::{Backoff, Message, News, Tracker};
use domain_fleet::report::Report;
use domain_fleet::store::notify::NotifyRecord;
use domain_fleet::view::{FleetView, RESYNC_INTERVAL};
use domain_spec::agent::receiver::Receiver;
use reconcile::cluster::Cluster;
use reconcile::context::nic::Nic;
use reconcile::{clock, notify, store};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use crate::Config;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(60);

const STORE_TIMEOUT: Duration = Duration::from_secs(30);

/// The result of the last pass, in a fleet that has a receiver.
#[derive(Clone)]
struct Observed {
    cluster: Cluster,
    version: u64,
    receiver: Receiver,
    record: Option<NotifyRecord>,
    /// `None` unless this agent acts.
    news: Option<Arc<News>>,
    /// Why the pass has failed.
    error: Option<String>,
    at: Instant,
}

/// Dropping this stops the tasks.
pub(crate) struct Notifier {
    observed: watch::Sender<Option<Observed>>,
    _tasks: JoinSet<Option<()>>,
}

impl Notifier {
    pub(crate) fn start(agent: String, nic: Arc<Nic>) -> Self {
        let (observed, updates) = watch::channel(None);
        let mut tasks = JoinSet::new();
        tasks.spawn(send_heartbeats(Arc::clone(&nic), updates.clone()));
        tasks.spawn(send_messages(agent, nic, updates));
        Self {
            observed,
            _tasks: tasks,
        }
    }

    /// `report` is `None` unless this agent acts.
    pub(crate) fn update(&self, cluster: &Cluster, view: &FleetView<'_>, report: Option<&Report>) {
        let notify = view
            .fleet
            .agent_settings()
            .and_then(|settings| settings.notify.clone());
        self.observed.send_replace(notify.and_then(|notify| {
            Some(Observed {
                cluster: cluster.clone(),
                version: notify.version,
                receiver: notify.receiver?,
                record: view.fleet.notifications.clone(),
                news: report.map(|report| Arc::new(News::of(view, report))),
                error: None,
                at: Instant::now(),
            })
        }));
    }

    pub(crate) fn on_failure(&self, error: &str) {
        self.observed.send_modify(|observed| {
            if let Some(observed) = observed {
                (observed.news, observed.error) = (None, Some(error.to_owned()));
            }
        });
    }
}

/// One series of messages.
struct Channel {
    tracker: Tracker,
    /// The last record of this agent, which the fleet project may not have yet.
    record: Option<NotifyRecord>,
    started_at: Instant,
    backoff: Backoff,
}

impl Channel {
    fn new(tracker: Tracker) -> Self {
        Self {
            tracker,
            record: None,
            started_at: Instant::now(),
            backoff: Backoff::default(),
        }
    }

    /// Sends the messages that are due, and returns the new record.
    async fn send(
        &mut self,
        observed: &Observed,
        stored: Option<&NotifyRecord>,
        news: &News,
        nic: &Nic,
    ) -> &NotifyRecord {
        let mut record = NotifyRecord::newest(
            stored.into_iter().chain(&self.record),
            observed.version,
            clock::now(),
        );
        loop {
            let (message, next) =
                self.tracker
                    .next(&record, news, self.started_at.elapsed(), clock::now());
            let Some(message) = message else {
                return self.record.insert(next);
            };
            if self
                .backoff
                .is_paused(observed.version, self.started_at.elapsed())
            {
                return self.record.insert(record);
            }
            nic.wait_for_dns().await;
            if let Err(error) = notify::send(&observed.receiver, &message).await {
                let failed = record.clone().with_failure(&error.reason, clock::now());
                if failed != record {
                    tracing::warn!("could not send a notification, retrying: {}", error.reason);
                }
                self.backoff.record_failure(
                    observed.version,
                    error.is_refusal,
                    self.started_at.elapsed(),
                );
                return self.record.insert(failed);
            }
            tracing::info!("sent the notification {:?}", message.title);
            (record, self.backoff) = (next, Backoff::default());
        }
    }
}

async fn send_messages(
    agent: String,
    nic: Arc<Nic>,
    mut updates: watch::Receiver<Option<Observed>>,
) -> Option<()> {
    // Every agent reports that it can't read the cluster, because none of them can act or store anything then.
    let channels = || {
        (
            Channel::new(Tracker::default()),
            Channel::new(Tracker::of_agent(&agent)),
        )
    };
    let (mut of_fleet, mut of_agent) = channels();
    loop {
        updates.changed().await.ok()?;
        let observed = updates
            .borrow_and_update()
            .clone()
            .filter(|observed| observed.receiver.url.is_some());
        let Some(observed) = observed else {
            (of_fleet, of_agent) = channels();
            continue;
        };
        match &observed.news {
            Some(news) => {
                let record = of_fleet
                    .send(&observed, observed.record.as_ref(), news, &nic)
                    .await;
                if Some(record) != observed.record.as_ref()
                    && let Ok(Err(error)) = timeout(
                        STORE_TIMEOUT,
                        Box::pin(notify::store(&observed.cluster, record)),
                    )
                    .await
                {
                    tracing::warn!(
                        "could not store the sent notifications, retrying: {}",
                        error.describe()
                    );
                }
            }
            None if observed.error.is_none() => of_fleet.tracker = Tracker::default(),
            None => {}
        }
        let news = observed
            .error
            .as_ref()
            .map(|error| News::without_cluster(&agent, error))
            .unwrap_or_default();
        of_agent.send(&observed, None, &news, &nic).await;
    }
}

async fn send_heartbeats(
    nic: Arc<Nic>,
    mut updates: watch::Receiver<Option<Observed>>,
) -> Option<()> {
    // An agent whose passes hang must fall silent too.
    let is_due = |observed: &Option<Observed>| {
        observed.as_ref().is_some_and(|one| {
            one.news.is_some()
                && one.receiver.heartbeat_url.is_some()
                && one.at.elapsed() < 2 * RESYNC_INTERVAL
        })
    };
    let (mut ticks, mut has_failed) = (interval(HEARTBEAT_INTERVAL), false);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let url = updates
            .wait_for(is_due)
            .await
            .ok()?
            .as_ref()?
            .receiver
            .heartbeat_url
            .clone()?;
        ticks.reset();
        nic.wait_for_dns().await;
        let error = notify::heartbeat(&url).await.err();
        if !core::mem::replace(&mut has_failed, error.is_some())
            && let Some(error) = error
        {
            tracing::warn!("could not call `heartbeat_url`: {error}");
        }
    }
}

/// Sends one test message to the fleet's receiver.
pub async fn send_test(config: &Config) -> Result<(), String> {
    let fleet = store::read_fleet(&config.cluster())
        .await
        .map_err(|error| error.describe())?;
    let receiver = fleet
        .agent_settings()
        .and_then(|settings| settings.receiver())
        .ok_or("the fleet has no receiver")?;
    notify::send(receiver, &Message::test(&config.instance))
        .await
        .map_err(|error| error.reason)
}
