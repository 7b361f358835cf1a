//! One stream of events from the member's socket. It shows all members, and it ends when the member's daemon restarts.

use std::sync::Arc;
use std::time::Duration;

use domain::store::entry::{Kind, RevisionName};
use domain::store::hold;
use incus::event::{Event, EventFilter, Happening};
use incus::operation::Progress;
use reconcile::cluster::Settings;
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::Home;
use crate::address::Lan;

/// The pause before the stream is opened again.
const PAUSE: Duration = Duration::from_secs(1);

/// How many events can wait for the end of a pass. After that the stream waits.
const BACKLOG: usize = 1024;

/// What the agent cares about. Work records, counters and status entries are none of it, so its own writes start no pass.
#[derive(Debug)]
pub(crate) enum News {
    /// An instance has stopped, and which client has asked for that.
    Stopped {
        instance: String,
        by: Option<String>,
    },
    Started(String),
    Deleted(String),
    Updated(String),
    /// A declaration or a hold has changed, or an instance was renamed or restored.
    Changed,
    /// A member or the record of the acting agent has changed.
    Role,
    /// A network forward has changed.
    Forward,
    /// Events may have been lost, or the server has become a cluster.
    Gap,
}

/// The stream. Dropping it closes the connection.
pub(crate) struct Events {
    news: Receiver<News>,
    _reader: JoinSet<Option<()>>,
}

impl Events {
    pub(crate) fn listen(home: Home, lan: Arc<Lan>) -> Self {
        let (sender, news) = mpsc::channel(BACKLOG);
        let mut reader = JoinSet::new();
        reader.spawn(read(home, lan, sender));
        Self {
            news,
            _reader: reader,
        }
    }

    pub(crate) async fn next(&mut self) -> Option<News> {
        self.news.recv().await
    }
}

async fn read(home: Home, lan: Arc<Lan>, sender: Sender<News>) -> Option<()> {
    let filter = EventFilter {
        project: None,
        lifecycle: true,
        operations: true,
    };
    loop {
        // The passes report why the socket does not answer.
        if let Ok(mut stream) = home.client().events(filter.clone()).await {
            sender.send(News::Gap).await.ok()?;
            while let Some(event) = stream.next().await {
                let Ok(event) = event else { continue };
                warn(&lan, &event, &home.settings);
                if let Some(news) = news(&event, &home.settings) {
                    sender.send(news).await.ok()?;
                }
            }
        }
        sleep(PAUSE).await;
    }
}

/// Incus announces a stop only some milliseconds before it, so the addresses move without waiting for a pass.
fn warn(lan: &Lan, event: &Event, settings: &Settings) {
    if let Happening::Operation(operation) = &event.happening
        && operation.progress() == Progress::Running
    {
        if operation.evacuates() {
            lan.evacuating(&event.location);
        } else if operation.interrupts_instances() && event.project == settings.project {
            operation.instances().for_each(|name| lan.stopping(name));
        }
    }
}

fn news(event: &Event, settings: &Settings) -> Option<News> {
    let Happening::Lifecycle(lifecycle) = &event.happening else {
        return None;
    };
    let name = lifecycle.object().to_owned();
    Some(match lifecycle.action.split_once('-')? {
        ("instance", action) if event.project == settings.project => match action {
            "stopped" | "shutdown" => News::Stopped {
                instance: name,
                by: lifecycle.requestor.as_ref().map(ToString::to_string),
            },
            "started" | "restarted" => News::Started(name),
            "deleted" => News::Deleted(name),
            "updated" => News::Updated(name),
            "renamed" | "restored" => News::Changed,
            _ => return None,
        },
        ("profile", action) if event.project == settings.fleet_project => {
            match (action, RevisionName::parse(&name).map(|name| name.kind)) {
                ("created", Some(Kind::Lead)) => News::Role,
                ("created", Some(Kind::App | Kind::Member)) => News::Changed,
                _ => hold::id(&name).map(|_| News::Changed)?,
            }
        }
        ("network", action) if action.starts_with("forward-") => News::Forward,
        ("cluster", "enabled") => News::Gap,
        ("cluster", action) if action.starts_with("member-") => News::Role,
        _ => return None,
    })
}
