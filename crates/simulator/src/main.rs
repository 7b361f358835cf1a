//! The simulator's command line: serves an in-memory Incus on a unix socket.
#![allow(clippy::print_stdout, reason = "the program prints its socket address")]

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use simulator::server::{Driver, Options, Server};
use tokio::runtime::Runtime;
use tokio::signal::unix::{SignalKind, signal};

const USAGE: &str = "usage:
  simulator serve --socket PATH           serves the Incus API until SIGTERM or SIGINT
    [--members N]                         default 3; 1 is a standalone server
    [--latency MILLISECONDSms]            how long every change takes, default 0ms
    [--instances-of-others N]             instances that belong to no app, default 0
    [--shared-pool NAME]                  a pool that all members share
    [--driver dir|btrfs|zfs]              the driver of the pool local, default dir
";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let asked = match words.as_slice() {
        ["serve", options @ ..] => read(options),
        _ => None,
    };
    match asked {
        Some((socket, options)) => serve(&socket, &options),
        None => {
            eprint!("{USAGE}");
            ExitCode::from(64)
        }
    }
}

/// Parses the socket path and the options. Returns `None` for invalid arguments.
fn read(words: &[&str]) -> Option<(PathBuf, Options)> {
    let (mut socket, mut options) = (None, Options::default());
    for pair in words.chunks(2) {
        match *pair {
            ["--socket", path] => socket = Some(PathBuf::from(path)),
            ["--members", number] => options.members = number.parse().ok()?,
            ["--latency", time] => {
                let milliseconds = time.strip_suffix("ms")?.parse().ok()?;
                options.latency = Duration::from_millis(milliseconds);
            }
            ["--instances-of-others", number] => {
                options.instances_of_others = number.parse().ok()?;
            }
            ["--shared-pool", name] => options.shared_pool = Some(name.to_owned()),
            ["--driver", "dir"] => options.driver = Driver::Dir,
            ["--driver", "btrfs"] => options.driver = Driver::Btrfs,
            ["--driver", "zfs"] => options.driver = Driver::Zfs,
            _ => return None,
        }
    }
    Some((socket?, options))
}

fn serve(socket: &Path, options: &Options) -> ExitCode {
    let served = Runtime::new().and_then(|runtime| runtime.block_on(run(socket, options)));
    match served {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("serving at {}: {error}", socket.display());
            ExitCode::FAILURE
        }
    }
}

/// Serves until SIGTERM or SIGINT. Installs the handlers first, so that an early signal also removes the socket.
async fn run(socket: &Path, options: &Options) -> io::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let _server = Server::start(socket, options)?;
    println!("unix://{}", socket.display());
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    Ok(())
}
