//! The agent as the init of its container: settings from the environment, the log on the console, and the signals of Incus.

use std::io::{self, Write as _};
use std::process::ExitCode;

use domain::app::agent::{INSTANCE_VARIABLE, OWN_SOCKETS, VERSION};
use homelab_agent::Home;
use log::{LevelFilter, Log, Metadata, Record};
use reconcile::clock;
use reconcile::cluster::Settings;
use rustix::process::Signal;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main(flavor = "current_thread")]
async fn main() -> io::Result<ExitCode> {
    let variable = |name: &str| std::env::var(format!("HOMELAB_{}", name.to_uppercase())).ok();
    if log::set_logger(&Console).is_ok() {
        let level = variable("log").and_then(|level| level.parse().ok());
        log::set_max_level(level.unwrap_or(LevelFilter::Info));
    }
    let Ok(instance) = std::env::var(INSTANCE_VARIABLE) else {
        log::error!(
            "homelab-agent {VERSION} runs in a container. Declare a homelab_app with type = \"agent\" and run `tofu apply`."
        );
        return Ok(ExitCode::FAILURE);
    };
    log::info!("homelab-agent {VERSION} has started in {instance}");
    let home = Home {
        instance,
        sockets: OWN_SOCKETS.map(Into::into).into(),
        settings: Settings::read(variable),
    };
    // `incus stop` sends SIGPWR. The agent can end at any moment, because it records each decision first.
    let mut power = signal(SignalKind::from_raw(Signal::POWER.as_raw()))?;
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        () = homelab_agent::run(home) => {}
        _ = power.recv() => {}
        _ = terminate.recv() => {}
    }
    Ok(ExitCode::SUCCESS)
}

/// The log that `incus console --show-log` shows.
struct Console;

impl Log for Console {
    /// What libraries log may hold secrets.
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        ["homelab_agent", "reconcile"]
            .iter()
            .any(|ours| metadata.target().starts_with(ours))
    }

    fn log(&self, record: &Record<'_>) {
        if self.enabled(record.metadata()) {
            let (time, level) = (clock::rfc3339(clock::now()), record.level());
            let _ = writeln!(io::stderr(), "{time} {level} {}", record.args());
        }
    }

    fn flush(&self) {}
}
