//! `homelabctl`: what an operator does by hand, beside the desired state that OpenTofu keeps.
//!
//! ```text
//! main.rs ──┬─> cert.rs    two pairs of keys for a new deployment, made offline
//!           ├─> fleet.rs   status, logs, exec, holds and agents, on a cluster
//!           └─> image.rs   install media: a seed into an image, onto a file or a stick
//! ```
//!
//! `main` prints each error once, with its causes. Exit codes: 0 done, 1 failed, 2 not as
//! declared, 64 used wrongly; `exec` returns that of its command. Not here: anything that a configuration declares.

mod cert;
mod fleet;
mod image;
mod progress;

use std::error::Error;
use std::io::{self, Write};
use std::process::ExitCode;

use clap::{Parser, Subcommand};

/// What sysexits.h calls EX_USAGE.
const USED_WRONGLY: u8 = 64;

/// Shows the state of your apps, and creates certificates and install media for your machines
#[derive(Parser)]
#[command(name = "homelabctl", version)]
struct Cli {
    #[command(subcommand)]
    act: Act,
}

#[derive(Subcommand)]
enum Act {
    #[command(flatten)]
    Fleet(fleet::Command),
    /// Creates client certificates for Incus
    #[command(subcommand)]
    Cert(Cert),
    /// Creates install media for machines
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
        Err(told) => {
            // Help and version come this way too, and are no mistakes.
            let is_mistake = told.use_stderr();
            let _ = told.print();
            return ExitCode::from(if is_mistake { USED_WRONGLY } else { 0 });
        }
    };
    match perform(cli.act) {
        Ok(code) => code,
        Err(error) => {
            tell(&*error);
            ExitCode::FAILURE
        }
    }
}

fn perform(act: Act) -> Result<ExitCode, Box<dyn Error>> {
    let report = match act {
        Act::Fleet(command) => return fleet::run(command),
        Act::Cert(Cert::New(new)) => cert::new(&new)?,
        Act::Image(Image::Write(write)) => image::write(&write)?,
    };
    writeln!(io::stdout(), "{report}")?;
    Ok(ExitCode::SUCCESS)
}

fn tell(error: &dyn Error) {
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
    fn the_command_line_is_sound() {
        Cli::command().debug_assert();
    }

    #[test]
    fn an_image_needs_to_be_told_where_from_and_where_to() {
        for (line, is_understood) in [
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
            assert_eq!(Cli::try_parse_from(words).is_ok(), is_understood, "{line}");
        }
    }
}
