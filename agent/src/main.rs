//! The agent as the init of its container: settings from the environment, the log on the console, and the signals of Incus.

use std::io::{self, Write as _};
use std::path::Path;
use std::process::ExitCode;

use domain::address::HAND_OVER;
use domain::app::spec::agent::{INSTANCE_VARIABLE, OWN_SOCKETS, VERSION};
use homelab_agent::Config;
use log::{LevelFilter, Log, Metadata, Record};
use reconcile::cluster::Settings;
use reconcile::context::clock;
use rustix::process::Signal;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main(flavor = "current_thread")]
async fn main() -> io::Result<ExitCode> {
    let variable = |name: &str| std::env::var(format!("HOMELAB_{}", name.to_uppercase())).ok();
    if log::set_logger(&Console).is_ok() {
        let level = variable("log").and_then(|level| level.parse().ok());
        log::set_max_level(level.unwrap_or(LevelFilter::Info));
    }
    let mut arguments = std::env::args();
    if arguments
        .next()
        .is_some_and(|program| Path::new(HAND_OVER).ends_with(program))
    {
        return Ok(hand_over(arguments.next()).await);
    }
    let Ok(instance) = std::env::var(INSTANCE_VARIABLE) else {
        log::error!(
            "homelab-agent {VERSION} runs in a container. Declare a homelab_app with type = \"agent\" and run `tofu apply`."
        );
        return Ok(ExitCode::FAILURE);
    };
    log::info!("homelab-agent {VERSION} has started in {instance}");
    let home = Config {
        instance,
        sockets: OWN_SOCKETS.map(Into::into).into(),
        settings: Settings::read(variable),
    };
    // `incus stop` sends SIGPWR.
    let mut power = signal(SignalKind::from_raw(Signal::POWER.as_raw()))?;
    let mut terminate = signal(SignalKind::terminate())?;
    let stop = async {
        tokio::select! {
            _ = power.recv() => {}
            _ = terminate.recv() => {}
        }
    };
    homelab_agent::run(home, stop).await;
    Ok(ExitCode::SUCCESS)
}

/// The command `hand-over [ADDRESS]`.
async fn hand_over(address: Option<String>) -> ExitCode {
    let Ok(address) = address.map(|address| address.parse()).transpose() else {
        log::error!(
            "Type `hand-over` for all addresses of this member, or `hand-over 192.168.1.220` for one."
        );
        return ExitCode::FAILURE;
    };
    match homelab_agent::hand_over(address).await {
        Ok(kept) if kept.is_empty() => return ExitCode::SUCCESS,
        Ok(kept) => log::error!(
            "No other member has taken {kept:?}. Run `homelabctl status` to see whether one has a replica."
        ),
        Err(error) => log::error!(
            "The agent does not answer: {error}. Read its log with `incus console --show-log`."
        ),
    }
    ExitCode::FAILURE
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
