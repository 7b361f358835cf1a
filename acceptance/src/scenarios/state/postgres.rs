//! Runs the machine's PostgreSQL with TLS and a password, in the network namespace of the lab's operator. The lab's
//! teardown ends it, like every process in that namespace.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::lab::Lab;
use crate::pair::ClientCertificate;
use crate::process::{run, run_with_input, tool};

pub(super) const ADDRESS: &str = "127.0.0.1";

/// The password of the user `tofu`.
pub(crate) const PASSWORD: &str = "password-of-the-backend";

/// With `mmap`, a killed server leaves no file in `/dev/shm`.
const SETTINGS: &str = "
listen_addresses = '*'
unix_socket_directories = '.'
ssl = on
fsync = off
dynamic_shared_memory_type = mmap
";

const ACCESS: &str = "local all all trust\nhostssl tofu tofu 0.0.0.0/0 scram-sha-256\n";

#[derive(Debug)]
pub(crate) struct Postgres {
    programs: PathBuf,
    data: PathBuf,
    namespace: String,
}

/// Returns the folder with the programs of any version, where Debian installs them.
pub(crate) fn programs() -> Option<PathBuf> {
    let versions = fs::read_dir("/usr/lib/postgresql").ok()?.flatten();
    let folders = versions.map(|version| version.path().join("bin"));
    folders.filter(|bin| bin.join("initdb").exists()).max()
}

impl Postgres {
    /// Starts a server with the user and the database of the guide.
    pub(crate) fn start(lab: &Lab) -> Result<Postgres> {
        let server = Postgres {
            programs: programs().context("PostgreSQL is not installed")?,
            data: lab.directory().join("postgres"),
            namespace: lab.operator()?.to_owned(),
        };
        let data = &server.data;
        run(tool("install", &["-d", "-o", "nobody"]).arg(data))?;
        run(server.command("initdb").args(["--no-sync", "--no-locale"]))?;
        // The guide's `sslmode` accepts any certificate.
        let tls = ClientCertificate::new(2100)?;
        let settings = SETTINGS.replace("'.'", &format!("'{}'", data.display()));
        for (name, text) in [
            ("server.crt", tls.certificate.as_str()),
            ("server.key", &tls.key),
            ("postgresql.conf", &settings),
            ("pg_hba.conf", ACCESS),
        ] {
            write_private(&data.join(name), text)?;
        }
        let started = run(server.command("pg_ctl").args(["start", "--log", "log"]));
        started.with_context(|| fs::read_to_string(data.join("log")).unwrap_or_default())?;
        let create =
            format!("CREATE USER tofu PASSWORD '{PASSWORD}';\nCREATE DATABASE tofu OWNER tofu;");
        server.query("postgres", &create)?;
        Ok(server)
    }

    /// Runs SQL as the administrator, and returns the values of the result.
    pub(super) fn query(&self, database: &str, sql: &str) -> Result<String> {
        let mut psql = self.command("psql");
        psql.args(["--no-align", "--tuples-only", "--set", "ON_ERROR_STOP=1"]);
        run_with_input(psql.arg(database).env("PGHOST", &self.data), sql)
    }

    /// PostgreSQL refuses to run as root. An IPC namespace frees its shared memory when it is killed.
    fn command(&self, program: &str) -> Command {
        let network = format!("--net=/run/netns/{}", self.namespace);
        let mut command = tool("nsenter", &[&network, "unshare", "--ipc", "setpriv"]);
        command
            .args(["--reuid=nobody", "--regid=nogroup", "--clear-groups"])
            .arg(self.programs.join(program))
            .current_dir(&self.data)
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("PGDATA", &self.data);
        command
    }
}

fn write_private(path: &Path, text: &str) -> Result<()> {
    let mut install = tool("install", &["-m", "600", "-o", "nobody", "/dev/stdin"]);
    run_with_input(install.arg(path), text).map(drop)
}
