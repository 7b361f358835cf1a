//! Delivers notifications and the heartbeat, and stores what was sent. `domain_automation::notify` makes the decisions.

use core::time::Duration;

use domain_automation::notify::{Message, NOTIFY_TEST, Payload};
use domain_fleet::store::notify::NotifyRecord;
use domain_spec::agent::receiver::{Format, Receiver};
use domain_spec::app::secret::Secret;
use incus::exec::exec_recorded;
use incus::instance::Command;
use incus::webhook;
use tokio::time::timeout;

use crate::cluster::Cluster;
use crate::error::{Error, describe};
use crate::snapshot;
use crate::store::note;

/// Longer than the time limit of a request to the receiver.
const TEST_TIMEOUT: Duration = Duration::from_secs(90);

/// The exit code of Incus for a program that doesn't exist.
const NOT_FOUND: i64 = 127;

/// Why a message was not delivered.
#[derive(Debug)]
pub struct SendError {
    /// A sentence that contains no secret.
    pub reason: String,
    /// Whether the receiver has rejected the message with a 4xx status.
    pub is_refusal: bool,
}

pub async fn send(receiver: &Receiver, message: &Message) -> Result<(), SendError> {
    let url = receiver.url.as_ref().ok_or_else(|| SendError {
        reason: "`notify_wo` has no `url`".to_owned(),
        is_refusal: false,
    })?;
    let Payload { mut headers, body } = message.payload(receiver.format);
    headers.extend(
        receiver
            .token
            .iter()
            .map(|token| ("authorization", format!("Bearer {}", token.expose()))),
    );
    Box::pin(webhook::post(url.expose(), &headers, body)).await.map_err(|error| SendError { reason: describe(&error), is_refusal: matches!(error, webhook::Error::Refused(status) if status.is_client_error()) })
}

pub async fn heartbeat(url: &Secret) -> Result<(), String> {
    Box::pin(webhook::get(url.expose()))
        .await
        .map_err(|error| describe(&error))
}

pub async fn store(cluster: &Cluster, record: &NotifyRecord) -> Result<(), Error> {
    note::write(cluster, &(), record).await
}

/// Makes the acting agent send a test message, so that the test takes the same path as real messages. Returns the
/// agent's name and the format of the message.
pub async fn request_test(cluster: &Cluster) -> Result<(String, Format), Error> {
    let snapshot = snapshot::read_basic(cluster).await?;
    let receiver = snapshot
        .fleet
        .agent_settings()
        .and_then(|settings| settings.receiver());
    let format = receiver.as_ref().map_or(Format::Json, |one| one.format);
    let agent = match snapshot.acting(&cluster.project).filter(|_| receiver.is_some_and(|receiver| receiver.url.is_some())) {
        Some(Ok(agent)) => agent,
        Some(Err(finding)) => return Err(Error::refused(format!("{}. {}", finding.summary, finding.help))),
        None => return Err(Error::refused("the fleet has no receiver. Set `notify_wo = { url = \"…\" }` on the agent app, and run `tofu apply`".to_owned())),
    };
    let command = Command {
        command: vec![NOTIFY_TEST.to_owned()],
        ..Command::default()
    };
    let running = exec_recorded(&cluster.client, &cluster.project, &agent.name, &command);
    let reason = match timeout(TEST_TIMEOUT, running).await.ok().transpose()? {
        Some(outcome) if outcome.return_code == 0 => return Ok((agent.name_and_member(), format)),
        Some(outcome) if outcome.return_code == NOT_FOUND => {
            "it is too old. Upgrade the agents".to_owned()
        }
        Some(outcome) => outcome.stderr.trim().to_owned(),
        None => "it doesn't answer".to_owned(),
    };
    Err(Error::refused(format!(
        "agent {} could not send the message: {reason}",
        agent.name_and_member()
    )))
}
