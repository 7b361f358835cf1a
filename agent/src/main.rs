//! Runs the agent as the init process of its container. Reads the settings from the environment, logs to the console,
//! and exits on the stop signal of Incus.

use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use domain_automation::notify::NOTIFY_TEST;
use domain_machines::member::raft::REMOVE_RAFT_NODE;
use domain_spec::app::agent::{INSTANCE_VARIABLE, OWN_SOCKETS, VERSION};
use domain_workloads::address::HAND_OVER;
use homelab_agent::{Config, LinuxHost, STATUS_PAGE, console};
use reconcile::cluster::Settings;
use reconcile::member::raft;
use rustix::process::Signal;
use tokio::signal::unix::{SignalKind, signal};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;

fn main() -> io::Result<ExitCode> {
    let mut arguments = std::env::args();
    if arguments.next().as_deref() != Some(console::WORKER) {
        return run();
    }
    console::prepare_worker()?;
    incus::roots::add_bundled(webpki_root_certs::TLS_SERVER_ROOT_CERTS);
    Ok(homelabctl::work_for_console(arguments.next()))
}

#[tokio::main(flavor = "current_thread")]
async fn run() -> io::Result<ExitCode> {
    let variable = |name: &str| std::env::var(format!("HOMELAB_{}", name.to_uppercase())).ok();
    let level = variable("log").and_then(|level| level.parse().ok());
    init_log(level.unwrap_or(LevelFilter::INFO));
    let mut arguments = std::env::args();
    let program = arguments.next().unwrap_or_default();
    if Path::new(HAND_OVER).ends_with(&program) {
        return Ok(hand_over(arguments.next()).await);
    }
    if program == STATUS_PAGE {
        return homelab_agent::serve_page()
            .await
            .map(|()| ExitCode::SUCCESS);
    }
    if program == console::FRONT {
        return console::serve_front().await.map(|()| ExitCode::SUCCESS);
    }
    let Ok(instance) = std::env::var(INSTANCE_VARIABLE) else {
        tracing::error!(
            "homelab-agent {VERSION} can't be started by hand. Declare a homelab_app with type = \"agent\" and run `tofu apply`."
        );
        return Ok(ExitCode::FAILURE);
    };
    incus::roots::add_bundled(webpki_root_certs::TLS_SERVER_ROOT_CERTS);
    let config = Config {
        instance,
        sockets: OWN_SOCKETS.map(Into::into).into(),
        settings: Settings::read(variable),
    };
    if program == console::GATE {
        return console::serve_gate(config)
            .await
            .map(|()| ExitCode::SUCCESS);
    }
    if Path::new(NOTIFY_TEST).ends_with(&program) {
        return Ok(exit_code(homelab_agent::send_test(&config).await));
    }
    if Path::new(REMOVE_RAFT_NODE).ends_with(&program) {
        let removed =
            raft::remove_node(&config.cluster(), &arguments.next().unwrap_or_default()).await;
        return Ok(exit_code(removed.map_err(|error| error.describe())));
    }
    tracing::info!("homelab-agent {VERSION} has started in {}", config.instance);
    // `incus stop` sends SIGPWR.
    let mut power = signal(SignalKind::from_raw(Signal::POWER.as_raw()))?;
    let mut terminate = signal(SignalKind::terminate())?;
    let stop = async {
        tokio::select! {
            _ = power.recv() => {}
            _ = terminate.recv() => {}
        }
    };
    homelab_agent::run(config, Arc::new(LinuxHost::default()), stop).await;
    Ok(ExitCode::SUCCESS)
}

/// Prints the error of a command, which its caller shows.
fn exit_code(result: Result<(), String>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// The command `hand-over [ADDRESS]`.
async fn hand_over(address: Option<String>) -> ExitCode {
    let Ok(address) = address.map(|address| address.parse()).transpose() else {
        tracing::error!(
            "Type `hand-over` to move all app addresses off this member, or `hand-over 192.168.1.220` to move one."
        );
        return ExitCode::FAILURE;
    };
    match homelab_agent::hand_over(address).await {
        Ok(kept) if kept.is_empty() => return ExitCode::SUCCESS,
        Ok(kept) => tracing::error!(
            "No other member has taken over the addresses {kept:?}. Run `homelabctl status` to see whether another member runs their apps."
        ),
        Err(error) => tracing::error!(
            "The agent does not answer: {error}. Read its log with `incus console --show-log`."
        ),
    }
    ExitCode::FAILURE
}

/// Logs to the console, which `incus console --show-log` shows. Drops the events of libraries, which may hold secrets.
fn init_log(level: LevelFilter) {
    let format = tracing_subscriber::fmt::layer()
        .with_target(false)
        .with_writer(io::stderr)
        .log_internal_errors(false);
    let ours = Targets::new().with_targets([("homelab_agent", level), ("reconcile", level)]);
    tracing_subscriber::registry()
        .with(format)
        .with(ours)
        .init();
}
