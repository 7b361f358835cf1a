//! `homelabctl`, the operator's command line: status, logs, holds, the git sync, the tunnel, certificates and install media.
//! Anything that a configuration declares belongs to the provider instead.

mod arguments;
mod cert;
mod completion;
mod convert;
mod fleet;
mod gitignore;
mod help;
mod image;
mod key;
mod new_files;
mod output;
mod progress;
mod project;
#[cfg(test)]
mod reference;
mod secret;
mod shutdown;
mod state_dir;
mod tunnel;

use std::error::Error;
use std::io::{self, Write};
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use clap_complete::Shell;
use domain_spec::value::url::redact_logins;

use output::Palette;

/// `EX_USAGE` of sysexits.h.
const USAGE_ERROR: u8 = 64;

/// Shows the state of your apps, and creates certificates and install media for your machines
#[derive(Parser)]
#[command(name = "homelabctl", version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    #[command(flatten)]
    Fleet(fleet::Command),
    /// Convert Compose projects or a fleet repository to HCL
    ///
    /// The report on stderr lists what was guessed and what you must still do. A project with an error is left out,
    /// and the exit code is then 1. The command never changes the file of an app, and keeps the secrets that it
    /// recognises out of the HCL. In a project of `init`, it reads from Incus and from the registries of the images.
    Convert(convert::Convert),
    /// Edit the encrypted secrets file of the project in this folder
    ///
    /// The file `secrets.json` is safe in git. Its key is that of the state. The command takes it from
    /// TF_VAR_state_key, or asks for the passphrase. The first secret also writes `secrets.tf`, which reads the file.
    #[command(subcommand)]
    Secret(secret::Command),
    /// Print the key of the state and the secrets, for TF_VAR_state_key
    ///
    /// Run `export TF_VAR_state_key=$(homelabctl key)` once in each shell. The file `state-key.age` has the key behind
    /// your passphrase. The command asks for the passphrase, or takes it from HOMELAB_PASSPHRASE.
    Key(key::Key),
    /// Reach the machines of remote sites through WireGuard, without root
    ///
    /// The command reads a wg-quick file, and runs until Ctrl-C or SIGTERM. It creates no network device, and never runs
    /// the file's commands, such as `PostUp`.
    ///
    /// Each single IPv4 address in `AllowedIPs` is a machine, unless its peer has the line `# Operator: NAME` below
    /// `[Peer]`. Each machine gets a local port that leads to its Incus, on port 8443. The command prints one line for
    /// each machine when all ports are open.
    ///
    /// With the hub's file, the command is the hub. It then also passes the operators' TCP connections on to the
    /// machines, from its own address. Machines can reach neither each other nor the operators. Never run two hubs with
    /// the same key.
    Tunnel(tunnel::Arguments),
    /// Create client certificates for Incus
    #[command(subcommand)]
    Cert(Cert),
    /// Create install media for machines
    #[command(subcommand)]
    Image(Image),
    /// Print the script that completes commands, options and the names of apps in your shell
    ///
    /// For bash, add `source <(homelabctl completion bash)` to `~/.bashrc`. For zsh, add the same line with `zsh` to
    /// `~/.zshrc`, after `compinit`. For fish, add `homelabctl completion fish | source` to `config.fish`.
    Completion {
        /// The shell that reads the script
        shell: Shell,
    },
}

#[derive(Subcommand)]
enum Cert {
    /// Create the two certificates that your machines trust: break-glass and joiner
    New(cert::New),
}

#[derive(Subcommand)]
enum Image {
    /// Write a machine's seed into an IncusOS image, or to a separate volume
    Write(image::Write),
}

pub fn main() -> ExitCode {
    completion::answer();
    output::detect_colors();
    let (cli, intent) = match arguments::parse(std::env::args_os()) {
        Ok(parsed) => parsed,
        Err(error) => {
            // clap also returns `--help` and `--version` as errors.
            print_usage(&error);
            return ExitCode::from(if error.use_stderr() { USAGE_ERROR } else { 0 });
        }
    };
    exit_code(run(cli.command, intent))
}

/// Runs one command for the console of the agent on `member`. The first line of stdin has its arguments, as JSON.
#[cfg(target_os = "linux")]
pub fn work_for_console(member: Option<String>) -> ExitCode {
    exit_code(fleet::worker::work(member))
}

fn exit_code(result: Result<ExitCode, Box<dyn Error>>) -> ExitCode {
    match result {
        Ok(code) => code,
        Err(error) => {
            if !is_closed_stdout(&*error) {
                print_error(&*error);
            }
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command, intent: Option<fleet::Intent>) -> Result<ExitCode, Box<dyn Error>> {
    let report = match command {
        Command::Fleet(command) => return fleet::run(command, intent),
        Command::Convert(arguments) => return convert::run(arguments),
        Command::Tunnel(arguments) => return tunnel::run(&arguments),
        Command::Secret(command) => secret::run(command)?,
        Command::Key(arguments) => key::run(arguments)?,
        Command::Completion { shell } => completion::script(shell)?,
        Command::Cert(Cert::New(new)) => cert::new(&new)?,
        Command::Image(Image::Write(write)) => image::write(&write)?,
    };
    writeln!(io::stdout(), "{report}")?;
    Ok(ExitCode::SUCCESS)
}

/// Prints a message of clap, which may quote a misplaced URL with its password.
fn print_usage(error: &clap::Error) {
    let text = error.to_string();
    let _ = match redact_logins(&text) {
        redacted if error.use_stderr() && redacted != text => write!(io::stderr(), "{redacted}"),
        _ => error.print(),
    };
}

/// Formats an error, followed by its causes.
fn describe(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(&format!(": {error}"));
        cause = error.source();
    }
    text
}

/// Whether a reader such as `head` has gone. A broken connection gives the same error, so this tries stdout once more.
fn is_closed_stdout(error: &(dyn Error + 'static)) -> bool {
    let is_broken = |error: &io::Error| error.kind() == io::ErrorKind::BrokenPipe;
    error.downcast_ref().is_some_and(is_broken)
        && writeln!(io::stdout()).is_err_and(|error| is_broken(&error))
}

fn print_error(error: &dyn Error) {
    let text = Vec::from_iter(describe(error).lines().map(output::plain)).join("\n");
    let name = Palette::stderr().bad.apply_to("homelabctl:");
    // If this write fails, the program has no way left to report it.
    let _ = writeln!(io::stderr(), "{name} {text}");
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_clap_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn accepts_only_valid_command_lines() {
        for (line, is_valid) in [
            ("image write --seed s.tar --base i.img --output o.img", true),
            (
                "image write --seed - --base i.img.gz --output /dev/sdb --yes sdb --verify full",
                true,
            ),
            (
                "image write --seed s.tar --seed-data --format seed-data-iso --output o.iso",
                true,
            ),
            ("image write --seed s.tar --output o.img", false),
            (
                "image write --seed s.tar --base i.img --seed-data --output o.img",
                false,
            ),
            (
                "image write --seed s.tar --base i.img --format seed-data-iso --output o",
                false,
            ),
            (
                "image write --seed s.tar --seed-data --format tar --output o",
                false,
            ),
            ("image write --base i.img --output o.img", false),
            ("image write --seed s.tar --base i.img", false),
            ("cert new --name home", true),
            ("cert new", false),
            ("status web --remote home", true),
            ("status --remote home --endpoint unix:///s", false),
            ("status --watch --json --interval 10s", true),
            ("status --interval 10s", false),
            ("status --watch --interval 0s", false),
            ("move db m2 --dry-run --json", true),
            ("move db m2 --yes --json", false),
            ("restore db --dry-run --json", true),
            ("restore db --yes --json", false),
            ("reboot --all --dry-run --json", true),
            ("reboot --all --yes --json", false),
            ("backup db --json", true),
            (
                "convert a.yaml b.yaml --profile a --profile b --skip c --env-file d --out e",
                true,
            ),
            ("convert --out e", false),
            (
                "sync https://host/infra --branch main --require-signed --allowed-signers f",
                true,
            ),
            ("sync --allowed-signers f", false),
            ("sync --once --interval 1m", false),
            ("sync --forget infra", true),
            ("sync https://host/infra --forget infra", false),
            ("tunnel hub.conf --key-file k --state-file s", true),
            ("tunnel me.conf --base-port 20000 --listen ::1", true),
            ("tunnel me.conf --base-port 70000", false),
            ("tunnel --key-file k", false),
            ("doctor --try --image mirror.lan/busybox -y --json", true),
            ("doctor --image busybox", false),
            ("doctor --try --clean-up", false),
            ("completion zsh", true),
            ("completion dos", false),
            ("hold web --for 2h --reason backup", true),
            ("hold web --for soon", false),
            ("hold web --all", false),
            ("unhold", false),
            ("agent deploy", true),
            ("console link phone --role operate,fence --for 30d", true),
            ("console link phone --role admin", false),
            ("logs web -f --replica 1", true),
            ("logs", false),
            ("exec web --user 0 --remote home -- ls --user", true),
            ("exec web --user root -- ls", false),
            ("exec web --", false),
            ("device exec pi --timeout 5s -- ls --all", true),
            ("device exec pi --timeout 11m -- ls", false),
            ("device exec pi", false),
            ("device install pi --url tls://nats:4222 --allow-exec", true),
            ("device install pi", false),
        ] {
            let words = ["homelabctl"].into_iter().chain(line.split(' '));
            assert_eq!(arguments::parse(words).is_ok(), is_valid, "{line}");
        }
    }
}
