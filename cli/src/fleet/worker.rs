//! Runs a command for the console. The agent's program contains only these commands of `homelabctl`.

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::Parser;

use super::{
    CONSOLE, Result, data, device, df, exec, failure, logs, moves, outdated, power, run, status,
};

#[derive(Parser)]
#[command(no_binary_name = true)]
enum Command {
    Df(df::Df),
    Outdated(outdated::Outdated),
    Snapshots(data::Snapshots),
    Status(status::Status),
    Logs(logs::Logs),
    Restart(power::Restart),
    Stop(power::Stop),
    Start(power::Power),
    Run(run::Run),
    Backup(data::Backup),
    Move(moves::Move),
    FenceConfirm(failure::FenceConfirm),
    Exec(exec::Exec),
    #[command(subcommand)]
    Device(device::Command),
}

/// The arguments come on stdin, because a user's command may have a password.
pub(crate) fn work(member: Option<String>) -> Result<ExitCode> {
    CONSOLE.get_or_init(|| member);
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    let command = Command::try_parse_from(serde_json::from_str::<Vec<String>>(&line)?)?;
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build()?.block_on(async {
        let text = match command {
            Command::Status(args) => return Box::pin(status::run(args)).await,
            Command::Outdated(args) => return Box::pin(outdated::run(args)).await,
            Command::Logs(args) => return logs::run(args).await,
            Command::Run(args) => return Box::pin(run::run(args)).await,
            Command::Exec(args) => return exec::run(args).await,
            Command::Device(command) => return Box::pin(device::run(command)).await,
            Command::Df(args) => Box::pin(df::run(args)).await?,
            Command::Snapshots(args) => Box::pin(data::snapshots(args)).await?,
            Command::Restart(args) => Box::pin(power::restart(args)).await?,
            Command::Stop(args) => Box::pin(power::stop(args)).await?,
            Command::Start(args) => Box::pin(power::start(args)).await?,
            Command::Backup(args) => Box::pin(data::backup(args)).await?,
            Command::Move(args) => Box::pin(moves::run(args)).await?,
            Command::FenceConfirm(args) => failure::confirm(args).await?,
        };
        writeln!(io::stdout(), "{text}")?;
        Ok(ExitCode::SUCCESS)
    })
}

#[cfg(test)]
mod tests {
    use domain_automation::console::{self, Action};
    use domain_fleet::unit::Unit;

    use super::*;

    #[test]
    fn each_action_of_the_console_is_a_valid_command() {
        let (name, stack) = (|| "a".to_owned(), || Unit::Stack("a".to_owned()));
        let command = || console::Command {
            target: name(),
            line: "--help -l".to_owned(),
            timeout_seconds: 600,
        };
        for action in [
            Action::Space,
            Action::Devices,
            Action::Outdated,
            Action::Destroyed,
            Action::Snapshots(stack()),
            Action::Crash(name()),
            Action::JobOutput {
                job: name(),
                run: 1,
            },
            Action::Restart(stack()),
            Action::Stop(stack()),
            Action::Start(Unit::App(name())),
            Action::RunJob(name()),
            Action::Backup(stack()),
            Action::Move {
                unit: stack(),
                member: name(),
            },
            Action::MoveHome,
            Action::Fence(name()),
            Action::Exec(command()),
            Action::DeviceExec(command()),
        ] {
            for typed in [None, action.name_to_type()] {
                let words = action.arguments(typed).expect("arguments");
                assert!(Command::try_parse_from(&words).is_ok(), "{words:?}");
            }
        }
    }
}
