//! `homelabctl migrate`: moves the Compose projects of a running Docker into this project, or back.

mod data;
mod docker;
mod files;
mod host;
pub(super) mod journal;
mod migration;
mod plan;
mod preview;
mod report;
mod switch;

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::Args;
use convert::outline;
use domain_automation::migrate::{Container, Group, Phase, Service, lost_names};
use domain_automation::usage::size;
use reconcile::app::power::first_stop;
use reconcile::observe::facts;
use reconcile::protection::moves::TIMEOUT;
use reconcile::snapshot::{self, Snapshot};
use reconcile::store;

use super::tofu::{self, Tofu};
use super::{Result, cluster_of, interruptible, text};
use crate::convert::{absolute_folder, save, summary};
use crate::output::Palette;
use crate::secret::{Import, PASSPHRASE_VARIABLE, input};
use crate::{key, project};
use docker::{Docker, Inventory};
use journal::Journal;
use migration::Migration;
use plan::{Plan, Planner};
use switch::{Outcome, Switch};

#[derive(Args)]
pub(crate) struct Migrate {
    /// The Compose projects, as `docker compose ls` names them [default: all that run]
    #[arg(value_name = "PROJECT")]
    projects: Vec<String>,
    /// The Docker host, as ssh://USER@HOST or unix:///PATH. The user must be root, or have sudo [env: DOCKER_HOST]
    /// [default: that of the last run, or this machine]
    #[arg(long, value_name = "URL")]
    from: Option<String>,
    /// Return these projects to Docker, with the data from before their move
    #[arg(long, requires = "projects", conflicts_with_all = ["skip", "jobs", "mounts", "volumes", "drop_xattrs"])]
    back: bool,
    /// Leave this service with Docker; repeatable. `PROJECT/SERVICE` names that of one project
    #[arg(long, value_name = "SERVICE")]
    skip: Vec<String>,
    /// Make this service a job, which runs to its end; repeatable
    #[arg(long = "job", value_name = "SERVICE")]
    jobs: Vec<String>,
    /// Use this absolute folder where it is on the member, and don't copy it; repeatable
    #[arg(long = "mount", value_name = "FOLDER", value_parser = absolute_folder)]
    mounts: Vec<String>,
    /// Copy this absolute folder into a volume, also if it holds media; repeatable
    #[arg(long = "volume", value_name = "FOLDER", value_parser = absolute_folder)]
    volumes: Vec<String>,
    /// Also move projects whose files have extended attributes or ACLs. The copies lack those
    #[arg(long)]
    drop_xattrs: bool,
    /// Only print what would happen
    #[arg(long)]
    dry_run: bool,
    /// Don't ask before the move
    #[arg(short, long)]
    yes: bool,
    /// The OpenTofu program
    #[arg(long, value_name = "PROGRAM", default_value = "tofu")]
    tofu: PathBuf,
}

impl Migrate {
    /// Whether one of `flags` names the service of `container`.
    fn names(flags: &[String], container: &Container) -> bool {
        container.service.iter().any(|name| {
            let full = format!("{}/{}", name.project, name.service);
            flags.contains(&name.service) || flags.contains(&full)
        })
    }

    fn check_names(
        &self,
        Inventory {
            containers,
            projects,
        }: &Inventory,
    ) -> Result<()> {
        let all = Vec::from_iter(projects.keys().map(String::as_str)).join(", ");
        let unknown = self
            .projects
            .iter()
            .filter(|name| !projects.contains_key(*name));
        let mut problems = Vec::from_iter(unknown.map(|name| {
            format!("Docker has no Compose project {name:?}. Its projects are: {all}")
        }));
        for flag in self.skip.iter().chain(&self.jobs) {
            if !containers
                .iter()
                .any(|one| Self::names(std::slice::from_ref(flag), one))
            {
                problems.push(format!(
                    "no container belongs to a service {flag:?}. Write SERVICE or PROJECT/SERVICE"
                ));
            }
        }
        if problems.is_empty() {
            return Ok(());
        }
        Err(problems.join("\n").into())
    }
}

pub(super) async fn run(args: Migrate) -> Result<ExitCode> {
    let folder = Path::new(".");
    if !project::exists(folder) {
        return Err("this folder is no project. Run `homelabctl init` in a new folder, and this command there".into());
    }
    check_key(folder)?;
    tofu::check(&args.tofu).await?;
    let (cluster, journal) = (cluster_of(folder)?, Journal::open()?);
    let recorded = journal.record().projects.into_values();
    let recorded = recorded.max_by_key(|one| (one.phase.is_unfinished(), one.stopped_at));
    let exported = std::env::var("DOCKER_HOST")
        .ok()
        .filter(|url| !url.is_empty());
    let from = args
        .from
        .clone()
        .or(exported)
        .or(recorded.and_then(|one| one.from));
    let docker = Docker::connect(from.as_deref()).await?;
    let migration = Migration {
        cluster: &cluster,
        from,
        files: Arc::new(docker.host.files().await?),
        docker,
        journal,
        tofu: Tofu::new(&args.tofu, folder.to_owned())?,
        tofu_lock: tokio::sync::Mutex::default(),
    };
    let outcomes = if args.back {
        Box::pin(go_back(&migration, &args)).await?
    } else {
        let mut outcomes = Vec::new();
        // These projects may be off, and the user has agreed to their move.
        for group in migration.groups_that_have_left().await? {
            if group.phase().is_unfinished() && !args.dry_run {
                let phase = group.phase_to_resume();
                outcomes.push(Switch::run(&migration, group, phase).await);
            }
        }
        // A project that has just returned to Docker would fail again.
        if outcomes.iter().all(|one| one.group.phase() == Phase::Moved) {
            outcomes.extend(Box::pin(move_in(&migration, &args)).await?);
        }
        if outcomes.is_empty() && !args.dry_run {
            text::print(["No Compose project is left to move.".to_owned()])?;
        }
        outcomes
    };
    Box::pin(report::print(&migration, &outcomes)).await
}

/// Without the key, the conversion would leave the secrets out of the project, and OpenTofu would fail after it.
fn check_key(folder: &Path) -> Result<()> {
    let files = outline::read_folder(folder)?;
    let mut blocks = files.values().flat_map(|text| outline::blocks(text));
    let is_needed = blocks.any(|block| block.header() == ["variable", "state_key"]);
    if !is_needed || input::exported(PASSPHRASE_VARIABLE).is_some() {
        return Ok(());
    }
    let advice = if key::is_used(folder)? {
        format!("Run `{}`", key::EXPORT)
    } else {
        "Export it with the passphrase of this project".to_owned()
    };
    Err(format!("{PASSPHRASE_VARIABLE} is unset. {advice}").into())
}

async fn move_in(migration: &Migration<'_>, args: &Migrate) -> Result<Vec<Outcome>> {
    let (cluster, folder) = (migration.cluster, Path::new("."));
    forget_deleted_projects(migration).await?;
    let (inventory, snapshot) = (
        migration.docker.read().await?,
        snapshot::read_basic(cluster).await?,
    );
    let import = Import::open(folder)?;
    let planner = Planner {
        migration,
        args,
        inventory: &inventory,
        snapshot: &snapshot,
        import: import.as_ref(),
    };
    let plan = Box::pin(planner.plan()).await?;
    write!(
        io::stdout(),
        "{}",
        summary::short(&plan.batch, &Palette::stdout())
    )?;
    text::print(preview::of_move(&plan, &inventory.containers))?;
    if plan.groups.is_empty() {
        return Ok(Vec::new());
    }
    check_space(migration, &snapshot, &plan).await?;
    if args.dry_run {
        return Ok(Vec::new());
    }
    let variables = preview::ask_variables(&plan.batch.required)?;
    text::confirm("migrate", args.yes)?;

    let Plan {
        batch,
        mut record,
        groups,
        ..
    } = plan;
    let mut groups = Vec::from_iter(groups.into_iter().map(|(group, _)| group));
    for group in groups
        .iter_mut()
        .filter(|one| one.was_started(&snapshot.fleet))
    {
        for (name, project) in &mut group.projects {
            project.has_only_copies = false;
            record.projects.insert(name.clone(), project.clone());
        }
    }
    migration.journal.update(|stored| *stored = record)?;
    migration.keep_stopped(&groups).await?;
    if !batch.conversion.files.is_empty() {
        let (path, full) = (
            save::report_path(folder),
            summary::full(&batch, &Palette::new(false)),
        );
        let written = format!(
            "Wrote the HCL into this folder. The converter's full report is in {}.",
            path.display()
        );
        let saved = save::save(
            batch.conversion,
            folder,
            import,
            Some((path, full.as_bytes())),
        )?;
        preview::save_variables(&variables)?;
        text::print([written])?;
        // An app with another password than its data may even count as healthy.
        let conflicts = Vec::from_iter(
            saved
                .lines()
                .filter_map(|line| line.strip_prefix("Warning: ")),
        );
        if !conflicts.is_empty() {
            let conflicts = conflicts.join(
                "
",
            );
            return Err(format!(
                "{conflicts}
No container was stopped. Run the command again when the secrets are right."
            )
            .into());
        }
    }
    let failure = migration.create(&groups).await.map_err(|error| {
        format!("{error}\nNo container was stopped. Correct the cause, and run the command again.")
    })?;
    if let Some(failure) = failure {
        writeln!(io::stderr(), "{}", report::plain_lines(&failure))?;
    }
    let context = interruptible(cluster, TIMEOUT);
    Ok(migration.move_all(groups, &context).await)
}

/// Lets a waiting project be converted again after the user has deleted its file, or a kill has kept it from being written.
async fn forget_deleted_projects(migration: &Migration<'_>) -> Result<()> {
    for (name, project) in migration.journal.record().projects {
        if project.phase == Phase::Waiting && !Path::new(&project.file).exists() {
            journal::open_ports(&project)?;
            let fleet = store::read_fleet(migration.cluster).await?;
            let units = project.services.iter().map(Service::unit);
            for unit in BTreeSet::from_iter(units.filter(|unit| unit.apps(&fleet).is_empty())) {
                first_stop::end(migration.cluster, &fleet, &unit).await?;
            }
            migration
                .journal
                .update(|record| drop(record.projects.remove(&name)))?;
        }
    }
    Ok(())
}

/// Fails if the members together lack room. Each group checks its own member once it has one.
async fn check_space(migration: &Migration<'_>, snapshot: &Snapshot, plan: &Plan) -> Result<()> {
    let pool = &facts::known(migration.cluster).await?.storage_pool;
    let groups = plan
        .groups
        .iter()
        .filter(|(group, _)| !group.has_only_copies());
    let needed: u64 = groups.map(|(_, bytes)| bytes).sum();
    let members = snapshot.listing.members.iter().map(|one| &one.name);
    let mut free = 0_u64;
    for member in members.chain(&snapshot.listing.standalone) {
        // A member that is offline gets no apps.
        let space = data::free_space((migration.cluster, snapshot), pool, member).await;
        free = free.saturating_add(space.map_or(0, |bytes| bytes.unwrap_or(u64::MAX)));
    }
    if free < needed {
        return Err(format!(
            "the data needs {}, and the pool {pool} has only {} free. Enlarge it, name fewer projects, or leave a large folder where it is with `--mount FOLDER`. Nothing was changed",
            size(needed),
            size(free)
        )
        .into());
    }
    Ok(())
}

async fn go_back(migration: &Migration<'_>, args: &Migrate) -> Result<Vec<Outcome>> {
    let mut groups = migration.groups_that_have_left().await?;
    let has = |group: &Group, name: &String| group.names().contains(name);
    if let Some(name) = args
        .projects
        .iter()
        .find(|name| !groups.iter().any(|one| has(one, name)))
    {
        return Err(
            format!("no project {name:?} has moved from this Docker, so none can return").into(),
        );
    }
    let is_named = |group: &mut Group| args.projects.iter().any(|name| has(group, name));
    let named = Vec::from_iter(groups.extract_if(.., is_named));
    let (moved, groups) = (groups, named);
    for group in &groups {
        if !group.has_old_containers() {
            return Err(format!(
                "Docker no longer has all old containers of {}. To return anyway, stop the new apps with `homelabctl stop`, and run `docker compose up -d`",
                preview::title(group)
            )
            .into());
        }
        text::print(preview::of_return(group))?;
    }
    let mut outcomes = Vec::new();
    if args.dry_run {
        let returning = groups.iter().flat_map(|group| &group.containers);
        text::print(lost_names(&moved, &Vec::from_iter(returning)))?;
    } else {
        text::confirm("back", args.yes)?;
        for group in groups {
            outcomes.push(Switch::run(migration, group, Phase::Stopping).await);
        }
    }
    Ok(outcomes)
}
