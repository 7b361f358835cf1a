//! `homelabctl sync`: its flags, and the loop that runs one round per interval.

mod git;
mod journal;
mod round;

use std::env;
use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::path::{self, Component, Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use domain_automation::sync::{Approval, Source};
use domain_fleet::store::sync::SyncRecord;
use domain_spec::value::name;
use domain_spec::value::url::redact_logins;
use reconcile::cluster::Cluster;
use reconcile::{context, store};
use tokio::time::sleep;

use super::Result;
use super::connection::{Connection, connect, credentials};
use super::status::interval;
use super::tofu::{self, Tofu};
use crate::shutdown::Shutdown;
use git::{Repository, Signers};
use journal::Journal;
use round::Syncer;

/// Replaces the argument `URL`, which other users of the computer can see.
pub(super) const URL_VARIABLE: &str = "HOMELAB_SYNC_URL";

#[derive(Args)]
pub(crate) struct SyncArgs {
    /// The git repository. Put a URL with a password into the variable instead, because other users of this computer
    /// can see arguments [env: HOMELAB_SYNC_URL]
    url: Option<String>,
    /// The branch to follow [default: the repository's default branch]
    #[arg(long, value_name = "NAME")]
    branch: Option<String>,
    /// The folder of the repository that has the root module
    #[arg(long, value_name = "FOLDER", default_value = ".")]
    path: PathBuf,
    /// The name of this sync in `status` and in notifications [default: the name of the repository]
    #[arg(long)]
    name: Option<String>,
    /// The pause between two fetches
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = interval)]
    interval: Duration,
    /// Run one round and exit: with 0 if the newest commit is applied, 2 if it waits for a person, and 1 otherwise
    #[arg(long, conflicts_with = "interval")]
    once: bool,
    /// Also apply plans that are not routine, even if they destroy data. An app on hold still makes a commit wait
    #[arg(long)]
    auto_approve: bool,
    /// Refuse a commit unless `git verify-commit` accepts its signature, before any of its code runs
    #[arg(long)]
    require_signed: bool,
    /// Accept only the SSH keys in this file, which has the format of git's `gpg.ssh.allowedSignersFile`
    #[arg(long, value_name = "FILE", requires = "require_signed")]
    allowed_signers: Option<PathBuf>,
    /// The folder for the clone [default: ~/.local/state/homelabctl/sync/NAME]
    #[arg(long, value_name = "FOLDER")]
    dir: Option<PathBuf>,
    /// The OpenTofu program
    #[arg(long, value_name = "PROGRAM", default_value = "tofu")]
    tofu: PathBuf,
    /// Remove the sync with this name from `status`, after you have ended it for good
    #[arg(long, value_name = "NAME", conflicts_with_all = ["url", "once", "name"])]
    forget: Option<String>,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: SyncArgs) -> Result<ExitCode> {
    if let Some(name) = &args.forget {
        return forget(&args.connection.cluster()?, name).await;
    }
    let url = args.url.clone().or_else(|| env::var(URL_VARIABLE).ok());
    let source = Source::parse(&url.ok_or(
        "the URL of the repository is missing. Pass it as an argument, or set HOMELAB_SYNC_URL",
    )?)?;
    let name = args
        .name
        .clone()
        .or_else(|| source.name())
        .unwrap_or_default();
    let problems = args.problems(&name).await;
    if !problems.is_empty() {
        return Err(redact_logins(&problems.join("\n")).into());
    }
    let folder = match args.dir {
        Some(folder) => path::absolute(folder)?,
        None => crate::state_dir::find()
            .ok_or("this user has no home folder. Pass a folder with --dir")?
            .join("sync")
            .join(&name),
    };
    let _lock = lock(&folder)?;
    let signers = match args.allowed_signers {
        Some(file) => Some(Signers::SshKeys(path::absolute(file)?)),
        None => args.require_signed.then_some(Signers::OfGit),
    };
    let settings = SyncRecord {
        source: source.url.clone(),
        branch: args.branch.clone(),
        by: context::person(),
        interval_seconds: (!args.once).then_some(args.interval.as_secs()),
        ..SyncRecord::default()
    };
    let repository = Repository::new(&folder, &source, args.branch.as_deref(), signers);
    let shutdown = Shutdown::listen()?;
    let config = args.connection.config()?;
    let [_, client_key] = credentials(&config)?;
    let syncer = Syncer {
        tofu: Tofu::new(&args.tofu, repository.work_tree().join(args.path))?
            .for_sync(&source, client_key),
        repository,
        journal: Journal::new(connect(config)?, name, settings),
        approval: if args.auto_approve {
            Approval::All
        } else {
            Approval::Routine
        },
        shutdown: &shutdown,
    };
    let journal = &syncer.journal;
    let round = async |is_first| {
        tokio::select! {
            result = syncer.round(is_first) => result,
            never = journal.keep_alive(args.interval) => match never {},
        }
    };
    if args.once {
        let has_result = round(true).await?;
        return Ok(if has_result {
            journal.exit_code().await
        } else {
            ExitCode::FAILURE
        });
    }
    // The first round plans even an applied commit, because the flags or the variables may have changed.
    let mut is_first = true;
    while !shutdown.is_requested() {
        match round(is_first).await {
            Ok(has_result) => is_first &= !has_result,
            Err(error) => crate::print_error(&*error),
        }
        shutdown.cancels(sleep(args.interval)).await;
    }
    Ok(ExitCode::SUCCESS)
}

impl SyncArgs {
    /// Returns all that is wrong with the flags, and the programs that are missing.
    async fn problems(&self, name: &str) -> Vec<String> {
        let mut problems = Vec::new();
        if let Err(error) = name::check_name(name) {
            problems.push(format!(
                "{name:?} can't be the name of a sync ({error}). Pass a name such as `--name home`"
            ));
        }
        let is_inside = |part| matches!(part, Component::Normal(_) | Component::CurDir);
        if !self.path.components().all(is_inside) {
            problems.push(
                "--path must be a folder inside the repository, such as `--path clusters/home`"
                    .to_owned(),
            );
        }
        if let Some(file) = &self.allowed_signers
            && let Err(error) = fs::read(file)
        {
            problems.push(format!(
                "can't read --allowed-signers {}: {error}",
                file.display()
            ));
        }
        problems.extend(git::check(self.branch.as_deref()).await.err());
        problems.extend(tofu::check(&self.tofu).await.err());
        problems
    }
}

/// Creates the folder of the clone, and keeps other syncs out of it while the returned file is open.
fn lock(folder: &Path) -> Result<File> {
    let shown = folder.display();
    let file = crate::state_dir::create(folder)
        .and_then(|()| File::create(folder.join("lock")))
        .map_err(|error| {
            format!("can't write to {shown}: {error}. Pass another folder with --dir")
        })?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(format!(
            "another sync is running in {shown}. End it, or pass another --name and --dir"
        )
        .into()),
        Err(TryLockError::Error(error)) => Err(format!("can't lock {shown}: {error}").into()),
    }
}

async fn forget(cluster: &Cluster, name: &str) -> Result<ExitCode> {
    let fleet = store::read_fleet(cluster).await?;
    if !fleet.syncs.contains_key(name) {
        return Err(format!(
            "the fleet has no sync {:?}. `homelabctl status` lists its syncs",
            redact_logins(name)
        )
        .into());
    }
    store::sync::delete(cluster, name).await?;
    writeln!(io::stdout(), "The fleet has forgotten sync {name}.")?;
    Ok(ExitCode::SUCCESS)
}
