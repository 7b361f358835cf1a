//! Reads Incus events from the member's socket. The stream carries the events of all members, and is reopened when the
//! member's daemon restarts.

use std::sync::Arc;
use std::time::Duration;

use domain_automation::agent::event::AgentEvent;
use domain_fleet::store::access::Access;
use domain_fleet::store::entry::{Kind, RevisionName};
use domain_fleet::store::fence::FenceRecord;
use domain_fleet::store::hold::Hold;
use domain_fleet::store::network_lease::LeaseMember;
use domain_fleet::store::record::Record as _;
use incus::event::{Event, EventFilter, EventPayload};
use incus::operation::Progress;
use reconcile::cluster::Settings;
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::Config;
use crate::address::Lan;

/// The pause before the stream is opened again.
const PAUSE: Duration = Duration::from_secs(1);

/// The capacity of the event queue. While the queue is full, the agent stops reading the stream.
const BACKLOG: usize = 1024;

/// The stream of Incus events. Dropping it closes the connection.
pub(crate) struct Events {
    receiver: Receiver<AgentEvent>,
    _reader: JoinSet<Option<()>>,
}

impl Events {
    pub(crate) fn listen(config: Config, lan: Arc<Lan>) -> Self {
        let (sender, receiver) = mpsc::channel(BACKLOG);
        let mut reader = JoinSet::new();
        reader.spawn(read(config, lan, sender));
        Self {
            receiver,
            _reader: reader,
        }
    }

    pub(crate) async fn next(&mut self) -> Option<AgentEvent> {
        self.receiver.recv().await
    }
}

async fn read(config: Config, lan: Arc<Lan>, sender: Sender<AgentEvent>) -> Option<()> {
    let filter = EventFilter {
        project: None,
        lifecycle: true,
        operations: true,
    };
    loop {
        // Don't log a failed connection here. The agent's passes use the same socket and log the failure.
        if let Ok(mut stream) = config.client().events(filter.clone()).await {
            sender.send(AgentEvent::Gap).await.ok()?;
            lan.migrations.notify_one();
            while let Some(event) = stream.next().await {
                let Ok(event) = event else { continue };
                prepare_handover(&lan, &event, &config.settings);
                if let Some(agent_event) = classify(&event, &config.settings) {
                    sender.send(agent_event).await.ok()?;
                }
            }
        }
        sleep(PAUSE).await;
    }
}

/// Starts the handover of addresses when Incus begins a stop, an evacuation or a migration. A workload stops within milliseconds,
/// so there is no time to wait for a pass.
fn prepare_handover(lan: &Lan, event: &Event, settings: &Settings) {
    if let EventPayload::Operation(operation) = &event.payload
        && operation.progress() == Progress::Running
    {
        if operation.evacuates() {
            lan.evacuating(&event.location);
        } else if operation.interrupts_instances() && event.project == settings.project {
            operation.instances().for_each(|name| lan.stopping(name));
        } else if operation.instance_verb() == Some("create") && operation.progress_text().is_none()
        {
            lan.migrations.notify_one();
        }
    }
}

fn classify(event: &Event, settings: &Settings) -> Option<AgentEvent> {
    let EventPayload::Lifecycle(lifecycle) = &event.payload else {
        return None;
    };
    let (name, member) = (lifecycle.object().to_owned(), event.location.clone());
    Some(match lifecycle.action.split_once('-')? {
        ("instance", action) if event.project == settings.project => match action {
            "stopped" | "shutdown" => AgentEvent::Stopped {
                instance: name,
                by: lifecycle.requestor.as_ref().map(ToString::to_string),
            },
            "started" | "restarted" => AgentEvent::Started {
                instance: name,
                member,
            },
            "deleted" => AgentEvent::Deleted(name),
            "paused" | "resumed" => AgentEvent::Frozen { member },
            "updated" => AgentEvent::Updated {
                instance: name,
                member,
            },
            "renamed" | "restored" | "migrated" => AgentEvent::Changed,
            _ => return None,
        },
        ("profile", action) if event.project == settings.fleet_project => {
            match (action, RevisionName::parse(&name).map(|name| name.kind)) {
                ("created", Some(Kind::Lead)) => AgentEvent::Role,
                ("created", Some(Kind::Data)) => AgentEvent::Data(RevisionName::parse(&name)?.name),
                ("created", Some(Kind::App)) => {
                    AgentEvent::Published(RevisionName::parse(&name)?.name)
                }
                (
                    "created",
                    Some(
                        Kind::Member
                        | Kind::Reboot
                        | Kind::Stack
                        | Kind::Holder
                        | Kind::Job
                        | Kind::Runs,
                    ),
                )
                | ("deleted", Some(Kind::Move)) => AgentEvent::Changed,
                ("created" | "updated", _)
                    if FenceRecord::subject_of(&name)
                        .or(LeaseMember::subject_of(&name))
                        .is_some() =>
                {
                    AgentEvent::Changed
                }
                ("deleted", _) if Access::subject_of(&name).is_some() => AgentEvent::Changed,
                _ => Hold::subject_of(&name).map(|_| AgentEvent::Hold)?,
            }
        }
        ("network", action) if action.starts_with("forward-") => AgentEvent::Forward { member },
        ("network", "created" | "updated" | "renamed" | "deleted") => AgentEvent::NetworkChanged,
        ("cluster", "enabled") => AgentEvent::Gap,
        // The services of a single server listen on its `core.https_address`, which the agent has cached.
        ("config", "updated") if member == "none" => AgentEvent::Gap,
        ("cluster", action) if action.starts_with("member-") => AgentEvent::Role,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use incus::event::Lifecycle;

    use super::*;

    #[test]
    fn the_agent_reads_a_single_server_again_after_a_change_of_its_settings() {
        for (location, is_gap) in [("none", true), ("m1", false)] {
            let event = Event {
                timestamp: String::new(),
                project: "default".to_owned(),
                location: location.to_owned(),
                payload: EventPayload::Lifecycle(Lifecycle {
                    action: "config-updated".to_owned(),
                    ..Lifecycle::default()
                }),
            };
            let found = classify(&event, &Settings::default());
            assert_eq!(matches!(found, Some(AgentEvent::Gap)), is_gap);
        }
    }
}
