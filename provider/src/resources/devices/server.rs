//! The provider's connection to the NATS server. It opens on first use, and all resources share it.

use core::time::Duration;
use std::sync::{Arc, Mutex, PoisonError};

use domain_devices::config::{Login, Server};
use domain_devices::report::Snapshot;
use nats::{DeviceLink, Error, Operator};
use tfplugin::Diagnostic;
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep};

/// How long a change tries to connect. The same apply may just have started the server.
const PATIENCE: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(crate) struct NatsServer {
    settings: Mutex<Option<Result<(Server, Login), Diagnostic>>>,
    operator: OnceCell<Operator>,
    /// All refreshes of a plan share one read, also a failed one.
    snapshot: tokio::sync::Mutex<Option<Result<Arc<Snapshot>, Diagnostic>>>,
    /// Two changes of one apply must not both pass the check for conflicts before either is stored.
    pub(super) admission: tokio::sync::Mutex<()>,
    /// Wakes the refused changes when another one is stored.
    pub(super) written: tokio::sync::Notify,
}

impl NatsServer {
    pub(crate) fn configure(&self, settings: Result<(Server, Login), Diagnostic>) {
        *self.settings.lock().unwrap_or_else(PoisonError::into_inner) = Some(settings);
    }

    fn settings(&self) -> Result<(Server, Login), Diagnostic> {
        let settings = self
            .settings
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        settings.unwrap_or_else(|| Err(crate::session::NoCluster::NotConfigured.diagnostic()))
    }

    async fn connect(&self, patience: Duration) -> Result<&Operator, Diagnostic> {
        let ((server, login), started) = (self.settings()?, Instant::now());
        loop {
            match self
                .operator
                .get_or_try_init(|| Operator::open(&server, &login))
                .await
            {
                Err(Error::Connect { .. }) if started.elapsed() < patience => {
                    sleep(Duration::from_secs(1)).await
                }
                result => return result.map_err(failed),
            }
        }
    }

    pub(super) async fn snapshot(&self) -> Result<Arc<Snapshot>, Diagnostic> {
        let mut cache = self.snapshot.lock().await;
        if let Some(cached) = &*cache {
            return cached.clone();
        }
        let read = async {
            self.connect(Duration::ZERO)
                .await?
                .snapshot()
                .await
                .map(Arc::new)
                .map_err(failed)
        };
        cache.insert(read.await).clone()
    }

    /// Returns the read of the refresh, if there was one.
    pub(super) async fn refreshed(&self) -> Option<Arc<Snapshot>> {
        self.snapshot.lock().await.clone()?.ok()
    }

    pub(super) async fn to_write(&self) -> Result<&Operator, Diagnostic> {
        *self.snapshot.lock().await = None;
        self.connect(PATIENCE).await
    }

    /// Logs in as a device, and checks that it has the right rights.
    pub(super) async fn check_login(&self, device: &str, password: &str) -> Result<(), Diagnostic> {
        let (server, _) = self.settings()?;
        let checked = async {
            DeviceLink::open(&server, device, password)
                .await?
                .check_rights()
                .await
        };
        checked.await.map_err(|error| {
            Diagnostic::error(format!("The login of device {device} is not in order")).at("password_wo").detail(format!(
                "The problem: {error}. Add the device to `devices` and `device_passwords` of the module `nats`, and write \
                 `depends_on = [module.nats]` here."
            ))
        })
    }
}

pub(super) fn failed(error: Error) -> Diagnostic {
    let advice = match error {
        Error::NoResponders(_) => "Turn JetStream on in the server's configuration.",
        Error::Conflict(_) => "Wait until the other apply has ended, and apply again.",
        _ => {
            "Check `nats` in the provider block, and that the server runs. The devices keep running their apps."
        }
    };
    Diagnostic::error("The provider can't use the NATS server")
        .detail(format!("The problem: {error}. {advice}"))
}
