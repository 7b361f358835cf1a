//! `homelab-device` runs the apps of one device with Podman. `homelabctl device install` sets it up as a service.

mod agent;
mod check;
mod download;
mod election;
mod exec;
mod files;
mod link;
mod network;
mod podman;
mod preflight;
mod updater;
mod worker;

use std::env::consts::ARCH;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use domain_devices::config::CONFIG_FILE;
use domain_devices::upgrade::probe_line;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Runs the apps of one device with Podman. `homelabctl device install` sets it up as a service
#[derive(Parser)]
#[command(version)]
struct Cli {
    /// The settings of the device
    #[arg(long, value_name = "FILE", default_value = CONFIG_FILE, global = true)]
    config: PathBuf,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Keep the apps as declared, until SIGTERM
    Run,
    /// Check that this program can read the settings, and print its version. It changes nothing
    Probe,
    /// Carry out the upgrade that the agent has requested, or take an interrupted one back. It needs root
    Update,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    // The journal adds the time. The events of libraries may hold secrets.
    let format = tracing_subscriber::fmt::layer()
        .without_time()
        .with_target(false)
        .with_writer(io::stderr)
        .log_internal_errors(false);
    let ours = Targets::new().with_target("homelab_device", LevelFilter::INFO);
    tracing_subscriber::registry()
        .with(format)
        .with(ours)
        .init();
    match run(cli).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("{error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(cli: Cli) -> Result<(), String> {
    match cli.command {
        Command::Run => agent::run(files::read_config(&cli.config)?).await,
        Command::Probe => {
            files::read_config(&cli.config)?;
            writeln!(io::stdout(), "{}", probe_line(VERSION, ARCH))
                .map_err(|error| error.to_string())
        }
        Command::Update => updater::run(&cli.config).await,
    }
}
