//! The commands that talk to a cluster or to devices. They need no running agent, because all data is in Incus or NATS.

mod apps;
mod audit;
mod connection;
mod console;
mod cp;
mod data;
#[cfg(unix)]
mod device;
mod df;
mod doctor;
mod evacuate;
mod exec;
mod failure;
mod files;
mod history;
mod imports;
mod init;
mod logs;
mod migrate;
mod moves;
mod names;
#[cfg(unix)]
mod nats_server;
mod notify;
mod outdated;
mod port_forward;
mod power;
mod process;
mod ps;
mod reboot;
mod recovery_keys;
mod release;
mod replica;
mod rescue;
mod restore;
mod run;
mod shutdown;
mod stack;
mod status;
mod steps;
mod sync;
mod terminal;
mod text;
mod tofu;
mod uninstall;
#[cfg(target_os = "linux")]
pub(crate) mod worker;

use std::error::Error;
use std::io::{self, Write as _};
use std::process::ExitCode;
use std::sync::OnceLock;
use std::time::Duration;

use clap::{Args, Subcommand};
use domain_fleet::store::hold::Hold;
use domain_fleet::store::{Fleet, Progress};
use domain_spec::value::duration;
use reconcile::cluster::Cluster;
use reconcile::context::deadline::Deadline;
use reconcile::context::{self, Context};
use reconcile::store::hold;
use reconcile::{agent, clock, store};

use apps::Apps;
pub(crate) use audit::Intent;
use connection::Connection;
pub(crate) use connection::cluster_of;
pub(crate) use names::Names;

type Result<T, E = Box<dyn Error>> = std::result::Result<T, E>;

/// Set while the command runs for the console of an agent, to the member of that agent.
static CONSOLE: OnceLock<Option<String>> = OnceLock::new();

#[derive(Subcommand)]
pub(crate) enum Command {
    /// Write a project into this folder: the provider block, the agent, the encryption of the state and modules
    ///
    /// Without a flag or a variable, the command takes the default remote of your Incus client, or else the Incus of this
    /// machine. Without --upgrade it replaces no file, and it changes nothing in Incus. Other commands that you run in this folder find the
    /// cluster in `homelab.json`; flags and variables win. In a subfolder, the Incus of this machine wins too, with a warning.
    Init(init::Init),
    /// Move the Compose projects of a running Docker into this project, with their data
    ///
    /// The command first prints what moves, and what stays and why. It copies the data while the old containers serve, and
    /// stops them only for the last changes. A project that doesn't become healthy runs under Docker again, and the exit code
    /// is 1. The command deletes nothing of Docker's. After an interruption, run it again.
    Migrate(migrate::Migrate),
    /// Write `imports.tf`, with which a project without its state takes over what runs
    ///
    /// The command runs `tofu plan` in this folder. It writes an `import` block for each app, stack, job, private network
    /// and member that the plan would create, although the fleet has it. It changes nothing else.
    Imports(imports::Imports),
    /// Check for faults that would fail later (exit code 2), and print a remedy for each
    ///
    /// The command checks versions, pools and their space, bridges, the firewall, clocks, certificates, backups and the
    /// recovery keys of IncusOS. Without --try it changes nothing.
    Doctor(doctor::Doctor),
    /// Show whether all apps run as declared (exit code 0), or list the problems (exit code 2)
    ///
    /// On Linux it also lists the devices, if HOMELAB_NATS_URL is set.
    Status(status::Status),
    /// List the apps with their state, image, member, endpoint, uptime, restarts, CPU, memory and disk
    ///
    /// CPU is in percent of one core. Memory leaves the file cache out. Disk is the size of the app's own volumes. A dash means
    /// that Incus has no figure. A second table lists the jobs.
    Ps(ps::Ps),
    /// Show the free space of each pool, and the volumes that use it
    ///
    /// On btrfs and dir the command adds up the files of each volume, for at most 20 seconds. Images, root disks and snapshots
    /// count only in the pool's figures. A dash means that a volume is empty, or that its size is unknown.
    Df(df::Df),
    /// List the apps that have a newer image: under the same tag, or as a higher version
    ///
    /// MINOR is the highest tag of the same form with the same first number, and MAJOR the highest with a higher one. The
    /// command changes nothing and pulls nothing. The exit code is 1 if it can't check an image.
    Outdated(outdated::Outdated),
    /// Print the output of an app, a stack or a job
    ///
    /// A kept log stays across reads, crashes and upgrades. The marks of restarts, upgrades and gaps go to stderr. Incus
    /// clears a console, which has up to 128 KiB, at each read. `workload.logs` chooses between the two. Of a job, the command prints
    /// the last 64 KiB of the running or last run, without times.
    Logs(logs::Logs),
    /// Restart an app or a stack, and wait until it is healthy
    ///
    /// Each replica of a stateless app gets a new instance, which takes over when it is healthy. The replicas of an exclusive
    /// app stop and start, one at a time.
    Restart(power::Restart),
    /// Stop an app or a stack, and keep it off through applies, reboots and failovers
    ///
    /// Its data stays, and its copies and backups go on. With the name of a job, the command ends its current run.
    Stop(power::Stop),
    /// Start an app or a stack, roll out the changes since its stop, and wait until it is healthy
    Start(power::Power),
    /// Copy a file or a folder into an app, or out of it
    ///
    /// If the destination is a folder, the source goes into it. A source that ends with /. stands for the content of that
    /// folder. Files keep their modes, times and numeric owners; on this computer only root can keep the owners.
    Cp(cp::Cp),
    /// Open TCP ports of an app on this computer's loopback address, until Ctrl-C
    PortForward(port_forward::PortForward),
    /// Run a command in an app as the app's user, and exit with the command's exit code
    ///
    /// The command gets a terminal if both stdin and stdout are terminals. Without --replica it runs in the first
    /// running replica.
    Exec(exec::Exec),
    /// Run a job now, print its output, and exit with its exit code
    ///
    /// The command refuses while the job is running. After Ctrl-C the run goes on. The schedule stays as it is.
    Run(run::Run),
    /// Put an app on hold, so that the agent does not change it. For a job, this pauses its schedule
    Hold {
        #[command(flatten)]
        target: Target,
        /// End the hold after this time, such as 2h. Without this flag the hold lasts until `homelabctl unhold`
        #[arg(long = "for", value_name = "TIME", value_parser = duration::parse)]
        time: Option<Duration>,
        /// The reason for the hold, which `status` and plans show
        #[arg(long)]
        reason: Option<String>,
        #[command(flatten)]
        connection: Connection,
    },
    /// End a hold, so that the agent can change the app again
    Unhold {
        #[command(flatten)]
        target: Target,
        #[command(flatten)]
        connection: Connection,
    },
    /// List the last 200 changes, with their time, reason and author, or the last runs of jobs and backups
    History(history::History),
    /// Move an app or a stack to another member, with its volumes
    ///
    /// The command first prints what it will do, and every reason why the move can't work. It copies the data while
    /// the app runs, and stops the app only for the last changes. With --home it asks once for all moves, and goes on
    /// with the others if one fails.
    Move(moves::Move),
    /// List the snapshots, copies, rescue volumes and backups of an app or a stack, also of a destroyed one
    Snapshots(data::Snapshots),
    /// Let the agent make a backup now, and wait for it
    Backup(data::Backup),
    /// Bring back earlier data of an app or a stack, with the images of that time
    ///
    /// The command first prints what it will do. The data that it replaces stays as rescue volumes, so a second restore
    /// undoes it.
    Restore(restore::Restore),
    /// List or fetch the files of a backup, a snapshot, a copy or a rescue volume
    ///
    /// The command lists a folder, and prints a file. The app keeps running, and its data stays as it is.
    Files(files::Files),
    /// Delete rescue volumes, which have the data from before a restore, a failover or `cp --replace`
    ///
    /// The command first prints what it will delete. It refuses a volume that is in use, and without --force one that may
    /// have the last data of its app.
    DeleteRescue(rescue::DeleteRescue),
    /// Allow the images again that a restore has left, or whose automatic update has failed
    AllowImage(data::AllowImage),
    /// Show what happens to each app and to the quorum if a member fails now
    WhatIf(failure::WhatIf),
    /// Confirm that a failed member is switched off, so that its apps can start from their copies or on shared storage
    ///
    /// If the machine is in fact running, an app may run twice and damage its data.
    FenceConfirm(failure::FenceConfirm),
    /// Let the apps of a member use the network again, after more than half of the members have died
    ///
    /// An app with `failover = "auto"` is cut off while its member hears no majority. The command needs no quorum, but it
    /// must run on the members' LAN. If the other members are in fact running, an app may run twice.
    ReleaseLeases(release::ReleaseLeases),
    /// Empty a member before you work on it, or end that with --end
    ///
    /// Stacks and apps with local volumes move to other members if they have `allow_stop` or an automatic failover. Otherwise
    /// they stop. Incus moves the other instances if it can. The command first prints what it will interrupt. It refuses a member
    /// that is declared with another `state`. After --end, `homelabctl move --home` brings the moved apps back.
    Evacuate(evacuate::Evacuate),
    /// Reboot members one at a time
    ///
    /// Before each reboot, all members must be online and all apps healthy. The command first moves the addresses of apps,
    /// and the apps with an automatic failover, off the member. The first failure stops it. On other systems than IncusOS it
    /// waits while you reboot the member.
    Reboot(reboot::Reboot),
    /// Stop all apps until the next boot, and power off the members that run IncusOS
    ///
    /// Run it before you shut the whole site down, for example from a UPS. Otherwise the last member has no quorum, and kills
    /// its apps. The agent repairs nothing and fails nothing over until a member boots. Ctrl-C cancels the shutdown.
    Shutdown(shutdown::Shutdown),
    /// Save the recovery keys of each IncusOS member's disks, encrypted with age
    ///
    /// A machine asks for its key after a firmware reset, and in a new board. Run the command again after you add or
    /// reinstall a machine, or add a pool. It never replaces an earlier file.
    RecoveryKeys(recovery_keys::RecoveryKeys),
    /// Follow a git branch of HCL: fetch it, plan each new commit, and apply the plan if it is routine
    ///
    /// A routine plan changes only the image tag, environment, files or replicas of apps that are not on hold, and not
    /// the agent. Any other commit waits for a person, and `homelabctl status` says so. Even a plan runs the commit's
    /// code. So push access to the branch is root access to every member.
    Sync(sync::SyncArgs),
    /// Let the acting agent send one message to the receiver in `notify_wo`
    NotifyTest(Connection),
    /// Delete what `tofu destroy` leaves in Incus: the fleet project, images, bridges and caches
    ///
    /// The command refuses while the fleet has an app or a stack. It first prints what it will delete.
    Uninstall(uninstall::Uninstall),
    /// Manage the keys of the console, and read the audit trail
    #[command(subcommand)]
    Console(console::Command),
    /// Manage the agents
    #[command(subcommand)]
    Agent(Agent),
    /// Set up and look into devices, which run apps with Podman; Linux only
    #[cfg(unix)]
    #[command(subcommand)]
    Device(device::Command),
}

#[derive(Subcommand)]
pub(crate) enum Agent {
    /// Create and start the missing agents, without OpenTofu and its state
    Deploy(Connection),
}

#[derive(Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Target {
    /// The name of the app
    app: Option<String>,
    /// All apps that currently belong to this stack
    #[arg(long, value_name = "NAME")]
    stack: Option<String>,
    /// All apps
    #[arg(long)]
    all: bool,
}

/// Runs a command, prints its result, and returns the exit code.
pub(crate) fn run(command: Command, intent: Option<Intent>) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let result = runtime.block_on(audit::record(intent, async {
        let text = match command {
            Command::Status(args) => return Box::pin(status::run(args)).await,
            Command::Migrate(args) => return Box::pin(migrate::run(args)).await,
            Command::Sync(args) => return Box::pin(sync::run(args)).await,
            #[cfg(unix)]
            Command::Device(command) => return Box::pin(device::run(command)).await,
            Command::Files(args) => return Box::pin(files::run(args)).await,
            Command::Outdated(args) => return Box::pin(outdated::run(args)).await,
            Command::Logs(logs) => return logs::run(logs).await,
            Command::Run(args) => return Box::pin(run::run(args)).await,
            Command::Exec(exec) => return exec::run(exec).await,
            Command::Hold {
                target,
                time,
                reason,
                connection,
            } => {
                let hold = Hold::new(
                    target.app.as_deref(),
                    &context::person(),
                    clock::now(),
                    time,
                );
                let hold = reason
                    .iter()
                    .fold(hold, |hold, reason| hold.with_reason(reason));
                match &target.stack {
                    Some(stack) => stack::set_holds(&connection.cluster()?, stack, &hold).await?,
                    None => set_hold(&connection.cluster()?, &hold).await?,
                }
            }
            Command::Unhold { target, connection } => match &target.stack {
                Some(stack) => stack::end_holds(&connection.cluster()?, stack).await?,
                None => end_hold(&connection.cluster()?, target.app.as_deref()).await?,
            },
            Command::Ps(args) => Box::pin(ps::run(args)).await?,
            Command::Df(args) => Box::pin(df::run(args)).await?,
            Command::Restart(args) => Box::pin(power::restart(args)).await?,
            Command::Stop(args) => Box::pin(power::stop(args)).await?,
            Command::Start(args) => Box::pin(power::start(args)).await?,
            Command::Cp(args) => Box::pin(cp::run(args)).await?,
            Command::PortForward(args) => return Box::pin(port_forward::run(args)).await,
            Command::Imports(args) => Box::pin(imports::run(args)).await?,
            Command::Init(args) => Box::pin(init::run(args)).await?,
            Command::Doctor(args) => return Box::pin(doctor::run(args)).await,
            Command::RecoveryKeys(args) => Box::pin(recovery_keys::run(args)).await?,
            Command::Uninstall(args) => Box::pin(uninstall::run(args)).await?,
            Command::History(args) => history::run(args).await?,
            Command::Move(args) => Box::pin(moves::run(args)).await?,
            Command::Evacuate(args) => Box::pin(evacuate::run(args)).await?,
            Command::Reboot(args) => Box::pin(reboot::run(args)).await?,
            Command::Shutdown(args) => Box::pin(shutdown::run(args)).await?,
            Command::Snapshots(args) => Box::pin(data::snapshots(args)).await?,
            Command::Backup(args) => Box::pin(data::backup(args)).await?,
            Command::Restore(args) => Box::pin(restore::run(args)).await?,
            Command::DeleteRescue(args) => Box::pin(rescue::run(args)).await?,
            Command::AllowImage(args) => Box::pin(data::allow_image(args)).await?,
            Command::WhatIf(args) => failure::what_if(args).await?,
            Command::FenceConfirm(args) => failure::confirm(args).await?,
            Command::ReleaseLeases(args) => release::run(args)?,
            Command::NotifyTest(connection) => notify::test(&connection.cluster()?).await?,
            Command::Console(command) => Box::pin(console::run(command)).await?,
            Command::Agent(Agent::Deploy(connection)) => deploy(&connection.cluster()?).await?,
        };
        writeln!(io::stdout(), "{text}")?;
        Ok(ExitCode::SUCCESS)
    }));
    if let Err(error) = runtime.block_on(connection::first_contact::pin()) {
        writeln!(
            io::stderr(),
            "The cluster's fingerprint was not stored: {error}"
        )?;
    }
    result
}

async fn set_hold(cluster: &Cluster, hold: &Hold) -> Result<String> {
    let fleet = store::read_fleet(cluster).await?;
    check_app_or_job(cluster, &fleet, hold.app.as_deref())?;
    hold::set(cluster, hold).await?;
    let (what, target) = match &hold.app {
        Some(job) if fleet.has_job(job) => (format!("job {job}"), job.as_str()),
        Some(app) => (format!("app {app}"), app.as_str()),
        None => ("all apps".to_owned(), "--all"),
    };
    Ok(hold_message(&what, target, hold))
}

/// Returns the message that confirms a new hold and says how to end it.
fn hold_message(what: &str, target: &str, hold: &Hold) -> String {
    let time = hold
        .until
        .map(|until| format!("for {}, or ", duration::format(until.since(hold.since))));
    format!(
        "The agent leaves {what} alone {}until you run `homelabctl unhold {target}`.",
        time.unwrap_or_default()
    )
}

async fn end_hold(cluster: &Cluster, app: Option<&str>) -> Result<String> {
    let fleet = store::read_fleet(cluster).await?;
    let ended = hold::end(cluster, &fleet, |hold| {
        app.is_none() || hold.app.as_deref() == app
    })
    .await?;
    if ended == 0 {
        check_app_or_job(cluster, &fleet, app)?;
    }
    let mut unreadable = fleet.unreadable.iter().filter(|one| one.is_hold());
    if let Some(hold) =
        unreadable.find(|one| app.is_none_or(|app| one.blocks_unit(&fleet.unit_of(app))))
    {
        return Err(format!("a hold remains, because {}", hold.refusal()).into());
    }
    let of_all = fleet
        .holds
        .values()
        .find(|hold| hold.app.is_none() && !hold.is_expired(clock::now()));
    match (app, of_all) {
        (None, _) => Ok("No app is on hold now.".to_owned()),
        (Some(job), None) if fleet.has_job(job) => Ok(format!("Job {job} is not on hold now.")),
        (Some(app), None) => Ok(format!("App {app} is not on hold now.")),
        (Some(app), Some(hold)) => Err(format!("app {app} stays on hold, because {} has put all apps on hold. Run `homelabctl unhold --all`", hold.by).into()),
    }
}

async fn deploy(cluster: &Cluster) -> Result<String> {
    let fleet = store::read_fleet(cluster).await?;
    let (app, record) = fleet.agent().ok_or("the fleet has no agent app. Declare a homelab_app with type = \"agent\" and run `tofu apply`")?;
    agent::deploy(cluster, app, record).await?;
    Ok("The agents are running. `homelabctl status` shows the acting agent.".to_owned())
}

/// Like [`check_known`], for a command that also takes the name of a job.
fn check_app_or_job(cluster: &Cluster, fleet: &Fleet, name: Option<&str>) -> Result<()> {
    check_known(cluster, fleet, name.filter(|name| !fleet.has_job(name)))
}

/// Fails if `app` is unknown or the fleet project has no apps. Otherwise a mistyped name would be reported as healthy.
fn check_known(cluster: &Cluster, fleet: &Fleet, app: Option<&str>) -> Result<()> {
    let present = fleet
        .apps
        .iter()
        .filter(|(_, record)| record.progress() != Progress::Gone);
    let names: Vec<&str> = present.map(|(name, _)| name.as_str()).collect();
    if names.is_empty() && fleet.live_jobs().next().is_none() {
        return Err(format!("the fleet project {:?} has no apps. Run `tofu apply` first. If your provider block sets `fleet_project`, pass the same name with --fleet-project", cluster.fleet_project).into());
    }
    match app.filter(|app| !names.contains(app)) {
        Some(job) if fleet.has_job(job) => Err(format!(
            "{job} is a job, and this command takes an app. Use `homelabctl ps`, `homelabctl logs {job}` or `homelabctl run {job}`"
        )
        .into()),
        Some(app) if fleet.stack(app).is_some() => Err(format!(
            "the fleet has no app {app:?}, but a stack. Use --stack {app}, or name one of its apps"
        )
        .into()),
        Some(app) => Err(format!(
            "the fleet has no app {app:?}. Its apps are: {}",
            names.join(", ")
        )
        .into()),
        None => Ok(()),
    }
}

/// Returns the context of a long change, which Ctrl-C cancels.
fn interruptible(cluster: &Cluster, limit: Duration) -> Context {
    let deadline = Deadline::new(Default::default(), limit);
    let stop = deadline.stop.clone();
    tokio::spawn(async move {
        if tokio::signal::ctrl_c().await.is_ok() {
            stop.cancel();
        }
    });
    Context::new(cluster, &deadline)
}
