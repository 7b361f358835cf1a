//! `homelabctl device`: the status of devices, and commands on them. Both go through the NATS server.

mod install;
mod system;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use clap::Subcommand;
use domain_devices::exec::{End, MAX_OUTPUT_BYTES, MAX_TIMEOUT, Reply};
use domain_devices::report;
use domain_fleet::report::Report;
use domain_spec::value::{duration, name};
use nats::Error;
use reconcile::clock;

use super::status::{NOT_AS_DECLARED, format};
use super::{Result, nats_server};
use crate::output::{self, Palette};

/// The exit code of the program `timeout`.
const TIMED_OUT: u8 = 124;

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Set this machine up as a device; run it there as root
    ///
    /// The command reads the device's password from stdin, and checks the login before it changes anything. It creates
    /// the user `homelab-device`, turns that user's Podman socket on, and starts the service. systemd encrypts the
    /// password. Run it again to change a setting or the password.
    Install(install::Install),
    /// Show whether the apps of all devices run as declared (exit code 0), or list the problems (exit code 2)
    ///
    /// Unlike `status`, it needs no Incus. Set HOMELAB_NATS_URL and HOMELAB_NATS_PASSWORD, and if needed
    /// HOMELAB_NATS_CA_CERTIFICATE and HOMELAB_NATS_USER, to the values of `nats` in the provider block.
    Status {
        /// Print a JSON list of the devices
        #[arg(long)]
        json: bool,
    },
    /// Run one command on a device, and exit with the command's exit code
    ///
    /// The device must allow it, and you need the variables of `device status` with an administrator's login. The command
    /// runs as the user of the device's agent, without stdin, and can read all secrets of the device. You get the first
    /// 64 KiB of its stdout and stderr when it has ended. If the device is offline or busy, the command never runs.
    Exec {
        /// The name of the device
        name: String,
        /// Kill the command and its children after this time, which is at most 10m
        #[arg(long, value_name = "TIME", default_value = "30s", value_parser = time_limit)]
        timeout: Duration,
        /// The program and its arguments
        #[arg(trailing_var_arg = true, required = true)]
        command: Vec<String>,
    },
}

fn time_limit(text: &str) -> Result<Duration, String> {
    match super::status::interval(text) {
        Ok(time) if time <= MAX_TIMEOUT => Ok(time),
        _ => Err("expected a time from 1s to 10m".to_owned()),
    }
}

pub(super) async fn run(command: Command) -> Result<ExitCode> {
    match command {
        Command::Install(arguments) => install::run(arguments).await.map(|()| ExitCode::SUCCESS),
        Command::Status { json } => status(json).await,
        Command::Exec {
            name,
            timeout,
            command,
        } => exec(&name, command, timeout).await,
    }
}

async fn status(is_json: bool) -> Result<ExitCode> {
    let (devices, mut report) = (nats_server::devices().await?, Report::default());
    if devices.is_empty() {
        return Err(
            "the NATS server has no devices. Declare a `homelab_device`, and run `tofu apply`"
                .into(),
        );
    }
    let documents = Vec::from_iter(devices.iter().map(status::Device::from));
    report::add(&mut report, &Ok(devices));
    let text = if is_json {
        output::json(&documents)?
    } else {
        format::text(
            &report,
            &report.summary(None),
            clock::now(),
            &Palette::stdout(),
        )
    };
    writeln!(io::stdout(), "{text}")?;
    Ok(if report.problems.is_empty() {
        ExitCode::SUCCESS
    } else {
        NOT_AS_DECLARED.into()
    })
}

async fn exec(device: &str, command: Vec<String>, timeout: Duration) -> Result<ExitCode> {
    name::check_name(device).map_err(|error| format!("the device name {device:?} {error}"))?;
    let reply = nats_server::connect()
        .await?
        .exec(device, command, timeout)
        .await
        .map_err(|error| match error {
            Error::Forbidden { user, .. } => format!(
                "the user {user} may not run commands on devices. Log in as an administrator"
            ),
            Error::TimedOut(_) => {
                format!("device {device} has stopped answering. The command may have run")
            }
            error => error.to_string(),
        })?;
    let (stdout, stderr, end) =
        match reply {
            None => return Err(format!(
                "device {device} is offline or unknown, so the command has not run and never will"
            )
            .into()),
            Some(Reply::Refused(why)) => {
                return Err(format!("device {device} has refused the command: {why}").into());
            }
            Some(Reply::Ran {
                stdout,
                stderr,
                end,
            }) => (stdout, stderr, end),
        };
    io::stdout()
        .write_all(&stdout.bytes)
        .and_then(|()| io::stdout().flush())?;
    io::stderr().write_all(&stderr.bytes)?;
    for (stream, _) in [("stdout", stdout), ("stderr", stderr)]
        .iter()
        .filter(|(_, output)| output.is_truncated)
    {
        writeln!(
            io::stderr(),
            "\nhomelabctl: {stream} was cut after {} KiB",
            MAX_OUTPUT_BYTES >> 10
        )?;
    }
    match end {
        End::Exited(code) => Ok(code.into()),
        End::TimedOut => {
            writeln!(
                io::stderr(),
                "homelabctl: the device has killed the command after {}. Raise --timeout",
                duration::format(timeout)
            )?;
            Ok(TIMED_OUT.into())
        }
    }
}
