//! `homelabctl device install`: its flags, and the checks before it changes the machine.

use std::io::{self, IsTerminal as _, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs};

use clap::Args;
use console::Term;
use domain_devices::config::{self, CONFIG_FILE, Config, INSTALLED_PROGRAM, Server};
use domain_spec::value::name;
use nats::DeviceLink;

use super::system::{self, Account};
use crate::fleet::Result;
use crate::fleet::status::interval;

const MAX_PASSWORD_BYTES: u64 = 4096;

#[derive(Args)]
pub(crate) struct Install {
    /// The `name` of the `homelab_device`
    name: String,
    /// The NATS server, such as tls://nats.example.net:4222
    #[arg(long)]
    url: String,
    /// The certificate that has signed the server's, or the server's own [default: this machine's trust store]
    #[arg(long, value_name = "FILE")]
    ca_certificate: Option<PathBuf>,
    /// Let administrators run commands with `homelabctl device exec`
    #[arg(long)]
    allow_exec: bool,
    /// Run the agent and the containers as root. Everyone who can apply is then root on this machine
    #[arg(long)]
    rootful: bool,
    /// The time between two complete reads, and between two heartbeats. Changes arrive at once in any case
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = interval)]
    resync_interval: Duration,
}

pub(super) async fn run(args: Install) -> Result<()> {
    let account = if args.rootful {
        Account::Root
    } else {
        Account::Rootless
    };
    let mut problems = args.problems(account);
    let authority = args
        .ca_certificate
        .as_deref()
        .map(read_authority)
        .transpose();
    problems.extend(authority.clone().err());
    if !problems.is_empty() {
        return Err(problems.join("\n").into());
    }
    let (server, password) = (
        Server {
            url: args.url,
            ca_certificate: authority?,
        },
        read_password(&args.name)?,
    );
    let checked = async {
        DeviceLink::open(&server, &args.name, &password)
            .await?
            .check_rights()
            .await
    };
    checked
        .await
        .map_err(|error| format!("{error}. Nothing was changed"))?;
    let config = Config {
        name: args.name,
        server,
        podman_socket: account.prepare()?,
        allow_exec: args.allow_exec,
        resync_interval: args.resync_interval,
    };
    system::start(account, &config, &password)?;
    writeln!(
        io::stdout(),
        "Device {} is installed. `journalctl -u homelab-device` shows its log.",
        config.name
    )?;
    Ok(())
}

impl Install {
    fn problems(&self, account: Account) -> Vec<String> {
        let mut problems = Vec::new();
        problems.extend(
            name::check_name(&self.name)
                .err()
                .map(|error| format!("the device name {:?} {error}", self.name)),
        );
        problems.extend(
            config::check_url(&self.url)
                .err()
                .map(|error| format!("--url is not valid. {error}")),
        );
        if !rustix::process::geteuid().is_root() {
            problems.push("this command needs root. Run it with sudo".to_owned());
        }
        if !Path::new("/run/systemd/system").is_dir() {
            problems.push("this machine doesn't run systemd, which a device needs".to_owned());
        }
        if !Path::new(INSTALLED_PROGRAM).is_file() {
            problems.push(format!("{INSTALLED_PROGRAM} is missing. Install the package: `sudo apt install ./homelab-device_*.deb`"));
        }
        let path = env::var_os("PATH").unwrap_or_default();
        for (program, package) in account.programs() {
            if !env::split_paths(&path).any(|folder| folder.join(program).is_file()) {
                problems.push(format!(
                    "{program} is missing. Install it: `sudo apt install {package}`"
                ));
            }
        }
        let installed = fs::read(CONFIG_FILE)
            .ok()
            .and_then(|bytes| serde_json::from_slice::<Config>(&bytes).ok());
        if let Some(old) =
            installed.filter(|old| old.name != self.name || Account::of(old) != account)
        {
            problems.push(format!(
                "this machine is device {}, and another name or another choice of --rootful would leave its containers behind. Destroy \
                 its apps, and remove {CONFIG_FILE}",
                old.name
            ));
        }
        problems
    }
}

fn read_authority(file: &Path) -> Result<String, String> {
    let read = fs::read_to_string(file).map_err(|error| error.to_string());
    let checked = read.and_then(|pem| config::parse_authorities(&pem).map(|_| pem));
    checked.map_err(|error| format!("--ca-certificate {} is not valid. {error}", file.display()))
}

fn read_password(device: &str) -> io::Result<String> {
    let mut password = String::new();
    if io::stdin().is_terminal() {
        Term::stderr().write_str(&format!("The password of device {device}: "))?;
        password = Term::stderr().read_secure_line()?;
    } else {
        io::stdin()
            .take(MAX_PASSWORD_BYTES)
            .read_to_string(&mut password)?;
    }
    Ok(password)
}
