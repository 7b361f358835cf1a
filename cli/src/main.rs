//! `homelabctl`, the operator's command line: status, logs, holds, certificates and install media.
//! Anything that a configuration declares belongs to the provider instead.

mod cert;
mod fleet;
mod image;
mod progress;
#[cfg(test)]
mod reference;

use std::error::Error;
use std::io::{self, Write};
use std::process::ExitCode;

use clap::{Parser, Subcommand};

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
    /// Create client certificates for Incus
    #[command(subcommand)]
    Cert(Cert),
    /// Create install media for machines
    #[command(subcommand)]
    Image(Image),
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

fn main() -> ExitCode {
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) => {
            // clap also returns `--help` and `--version` as errors.
            let _ = error.print();
            return ExitCode::from(if error.use_stderr() { USAGE_ERROR } else { 0 });
        }
    };
    match run(cli.command) {
        Ok(code) => code,
        Err(error) => {
            print_error(&*error);
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> Result<ExitCode, Box<dyn Error>> {
    let report = match command {
        Command::Fleet(command) => return fleet::run(command),
        Command::Cert(Cert::New(new)) => cert::new(&new)?,
        Command::Image(Image::Write(write)) => image::write(&write)?,
    };
    writeln!(io::stdout(), "{report}")?;
    Ok(ExitCode::SUCCESS)
}

/// Prints an error and its causes on one line.
fn print_error(error: &dyn Error) {
    let mut text = format!("homelabctl: {error}");
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(&format!(": {error}"));
        cause = error.source();
    }
    // If this write fails, the program has no way left to report it.
    let _ = writeln!(io::stderr(), "{text}");
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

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
            ("hold web --for 2h --reason backup", true),
            ("hold web --for soon", false),
            ("hold web --all", false),
            ("unhold", false),
            ("agent deploy", true),
            ("logs web -f --replica 1", true),
            ("logs", false),
            ("exec web --user 0 --remote home -- ls --user", true),
            ("exec web --user root -- ls", false),
            ("exec web --", false),
        ] {
            let words = ["homelabctl"].into_iter().chain(line.split(' '));
            assert_eq!(Cli::try_parse_from(words).is_ok(), is_valid, "{line}");
        }
    }
}
