//! Starts the two halves of the agent: the link to the server, and the worker that changes Podman.

use domain_devices::config::{AGENT_FOLDER, Config};
use domain_devices::desired::Desired;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::worker::Worker;
use crate::{VERSION, files, link};

pub(crate) async fn run(config: Config) -> Result<(), String> {
    let _lock = files::lock(AGENT_FOLDER)?;
    let password = files::read_password()?;
    let mut terminate = signal(SignalKind::terminate()).map_err(|error| error.to_string())?;
    tracing::info!(
        "homelab-device {VERSION} has started for device {}",
        config.name
    );
    let desired = watch::Sender::new(Desired::default());
    let status = watch::Sender::new(None);
    let is_stopping = watch::Sender::new(false);
    let worker = Worker::new(&config, desired.subscribe(), is_stopping.subscribe());
    let stop = async {
        terminate.recv().await;
        is_stopping.send_replace(true);
        std::future::pending::<()>().await;
    };
    tokio::select! {
        () = worker.run(&status) => Ok(()),
        error = link::run(&config, &password, &desired, status.subscribe()) => Err(error),
        () = stop => Ok(()),
    }
}
