//! Changes the machine for `homelabctl device install`. Every step can run twice.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use domain_devices::config::{
    AGENT_FOLDER, CONFIG_FILE, CURRENT_LINK, Config, INSTALLED_PROGRAM, SERVICE, UPDATER_FOLDER,
};
use rustix::fs::Mode;

use crate::fleet::Result;

const USER: &str = "homelab-device";

const ROOT_SOCKET: &str = "/run/podman/podman.sock";

const UPDATER: &str = "homelab-device-updater.service";
const TRIGGER: &str = "homelab-device-updater.path";

/// Moves Podman's own DNS server off port 53, which an app such as Pi-hole needs on all addresses.
const DNS_SETTINGS: (&str, &str) = (
    "/etc/containers/containers.conf.d/homelab-device.conf",
    include_str!("../../../../packaging/containers.conf"),
);
const DNS_SERVER_PID: &str = "/run/containers/networks/aardvark-dns/aardvark.pid";

/// The script that keeps Podman's service running between the agent's checks.
const PODMAN_SERVICE: &str = include_str!("../../../../packaging/podman-service");

/// The units. `@USER@` and `@PODMAN@` stand for the agent's user and for the unit that provides its Podman.
const UNITS: [(&str, &str); 3] = [
    (
        SERVICE,
        include_str!("../../../../packaging/systemd/homelab-device.service"),
    ),
    (
        UPDATER,
        include_str!("../../../../packaging/systemd/homelab-device-updater.service"),
    ),
    (
        TRIGGER,
        include_str!("../../../../packaging/systemd/homelab-device-updater.path"),
    ),
];

/// The user of the agent and of Podman.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Account {
    Rootless,
    Root,
}

impl Account {
    pub(super) fn of(config: &Config) -> Self {
        if config.podman_socket == Path::new(ROOT_SOCKET) {
            Self::Root
        } else {
            Self::Rootless
        }
    }

    /// Returns the programs that the installation needs, each with its Debian package.
    pub(super) fn programs(self) -> &'static [(&'static str, &'static str)] {
        const ALL: [(&str, &str); 3] = [
            ("podman", "podman"),
            ("systemd-creds", "systemd"),
            ("newuidmap", "uidmap"),
        ];
        match self {
            Self::Rootless => &ALL,
            Self::Root => &ALL[..2],
        }
    }

    fn user(self) -> &'static str {
        match self {
            Self::Rootless => USER,
            Self::Root => "root",
        }
    }

    /// Creates the user, turns Podman's socket on, and returns its path.
    pub(super) fn prepare(self) -> Result<PathBuf> {
        // The agent's user must be able to read the settings, whatever mask root has.
        rustix::process::umask(Mode::from_raw_mode(0o022));
        if self == Self::Rootless && uid().is_err() {
            run(&format!(
                "useradd --system --add-subids-for-system --user-group --shell /usr/sbin/nologin --home-dir {AGENT_FOLDER} {USER}"
            ))?;
        }
        run(&format!(
            "install -d -m 700 -o {0} -g {0} {AGENT_FOLDER}",
            self.user()
        ))?;
        if self == Self::Root {
            free_dns_port()?;
            return run("systemctl enable --now podman.socket").map(|_| ROOT_SOCKET.into());
        }
        let uid = uid()?;
        // The user's services then run from the boot on, without a login.
        run(&format!("loginctl enable-linger {USER}"))?;
        run(&format!("systemctl start user@{uid}.service"))?;
        run(&format!(
            "runuser -u {USER} -- env XDG_RUNTIME_DIR=/run/user/{uid} systemctl --user enable --now podman.socket"
        ))?;
        Ok(format!("/run/user/{uid}/podman/podman.sock").into())
    }
}

/// Writes the settings, the encrypted password and the units, and starts the service.
pub(super) fn start(account: Account, config: &Config, password: &str) -> Result<()> {
    write(
        Path::new(CONFIG_FILE),
        &serde_json::to_string_pretty(config)?,
    )?;
    let encrypted = Path::new(CONFIG_FILE).with_file_name("password.cred");
    run_with(
        &format!(
            "systemd-creds encrypt --name=password - {}",
            encrypted.display()
        ),
        password,
    )?;
    fs::create_dir_all(UPDATER_FOLDER)?;
    // After an upgrade the link exists, and leads to the newer program.
    match symlink(
        INSTALLED_PROGRAM,
        Path::new(UPDATER_FOLDER).join(CURRENT_LINK),
    ) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
            return Err(format!("can't write to {UPDATER_FOLDER}: {error}").into());
        }
        _ => {}
    }
    let podman = match account {
        Account::Rootless => format!("user@{}.service", uid()?),
        Account::Root => "podman.socket".to_owned(),
    };
    for (name, text) in UNITS {
        write(
            &Path::new("/etc/systemd/system").join(name),
            &text
                .replace("@USER@", account.user())
                .replace("@PODMAN@", &podman),
        )?;
    }
    run_with(&format!("sh -s keep {}", account.user()), PODMAN_SERVICE)?;
    run("systemctl daemon-reload")?;
    run(&format!("systemctl enable {SERVICE} {UPDATER} {TRIGGER}"))?;
    run(&format!("systemctl restart {SERVICE} {TRIGGER}"))?;
    // Users often unplug a device right after its installation, so the files must reach the disk now.
    rustix::fs::sync();
    Ok(())
}

fn free_dns_port() -> Result<()> {
    let (path, text) = (Path::new(DNS_SETTINGS.0), DNS_SETTINGS.1);
    if !path.exists() && Path::new(DNS_SERVER_PID).exists() {
        writeln!(
            io::stdout(),
            "Podman's DNS server gets another port. Reboot this machine afterwards, or new containers resolve no names."
        )?;
    }
    write(path, text)
}

fn uid() -> Result<String> {
    Ok(run(&format!("id -u {USER}"))?.trim().to_owned())
}

fn write(path: &Path, text: &str) -> Result<()> {
    let written =
        fs::create_dir_all(path.parent().unwrap_or(path)).and_then(|()| fs::write(path, text));
    Ok(written.map_err(|error| format!("can't write {}: {error}", path.display()))?)
}

fn run(line: &str) -> Result<String> {
    run_with(line, "")
}

/// Runs a command line without a shell. No line has a word from the user.
fn run_with(line: &str, input: &str) -> Result<String> {
    let mut words = line.split(' ');
    let mut command = Command::new(words.next().unwrap_or_default());
    command
        .args(words)
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let output = command.spawn().and_then(|mut child| {
        // A program that doesn't read explains that in its own output.
        let _ = child
            .stdin
            .take()
            .map(|mut stdin| stdin.write_all(input.as_bytes()));
        child.wait_with_output()
    });
    let cause = match output {
        Ok(output) if output.status.success() => {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };
    Err(
        format!("`{line}` has failed: {cause}\nCorrect that, and run the installation again")
            .into(),
    )
}
