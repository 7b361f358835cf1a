//! Runs one self-test check on all members that it applies to. Also implements the checks of processes and data.

use domain_automation::self_test::specs::{DATA_FILE, EXIT_CODE, GREETING};
use domain_automation::self_test::{Check, Outcome, Subject};
use domain_automation::usage::Fill;
use domain_fleet::job::record;
use domain_fleet::unit::Unit;
use domain_fleet::volume_copy::Role;
use domain_protection::duty::Duty;
use domain_spec::hook::{Event, Hook, Script};
use domain_workloads::logs::parse;
use domain_workloads::power::Action;
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use incus::storage::copy::pool_space;

use super::apps::{Apps, NotPassed, OWNER, Result, ensure};
use super::network;
use crate::app::power;
use crate::context::fence::Fence;
use crate::job::{self, JobError};
use crate::logs::{self, Reader};
use crate::networking::hooks;
use crate::service::on;
use crate::snapshot::read_basic;
use crate::{observe, protection};

/// Returns the outcomes in the order of `subjects`. For checks that need two members, each member is paired with the
/// next one, and the last with the first.
pub(super) async fn run(apps: Apps<'_>, check: Check, subjects: &[Subject]) -> Vec<Outcome> {
    let nexts = subjects.iter().cycle().skip(1);
    let pairs = Vec::from_iter(subjects.iter().zip(nexts).map(<[&Subject; 2]>::from));
    let joined = match check {
        Check::PrivateNetwork if !pairs.is_empty() => Box::pin(network::join(apps, &pairs)).await,
        _ => Vec::new(),
    };
    let runs = pairs.iter().map(|&pair| {
        let [subject, _] = pair;
        match check {
            Check::Space => space(apps, subject).boxed(),
            Check::Hooks => run_hooks(apps, subject).boxed(),
            Check::Start => async move { apps.apply_server(check, pair).await.map(drop) }.boxed(),
            Check::Logs => read_log(apps, subject).boxed(),
            Check::ExitCodes => exit_code(apps, subject).boxed(),
            Check::Volume => volume(apps, pair).boxed(),
            Check::Service => network::service(apps, pair).boxed(),
            Check::Isolation => network::isolation(apps, subject).boxed(),
            Check::PrivateNetwork => network::reach(apps, pair, &joined).boxed(),
            Check::Copy => copy(apps, pair).boxed(),
            Check::Move => move_to_next(apps, pair).boxed(),
        }
    });
    let ended = join_all(Vec::from_iter(runs)).await.into_iter();
    ended
        .map(|result| result.map_or_else(|NotPassed(outcome)| outcome, |()| Outcome::Passed))
        .collect()
}

fn target(apps: Apps<'_>, subject: &Subject) -> Option<String> {
    apps.specs.is_clustered.then(|| subject.member.clone())
}

async fn space(apps: Apps<'_>, subject: &Subject) -> Result {
    let cluster = &apps.context.cluster;
    let pool = cluster.storage_pool();
    let request = on(pool_space(pool), &target(apps, subject));
    let space = cluster.client.send(request).await?;
    let [used, total] = [space.used, space.total].map(|bytes| bytes.max(0).unsigned_abs());
    match Outcome::of_space(pool, Fill { used, total }) {
        Outcome::Passed => Ok(()),
        full => Err(NotPassed(full)),
    }
}

/// Runs a hook that does nothing, and then one that needs `nft`. So a failure of the second one is due to `nft`.
async fn run_hooks(apps: Apps<'_>, subject: &Subject) -> Result {
    let (fence, member) = (Fence::new(apps.context), target(apps, subject));
    if let Some(error) = hooks::try_run(&fence, &member, &[]).await? {
        return ensure(
            false,
            format!("LXC doesn't run a start hook: {}", error.describe()),
        );
    }
    let list = Hook::new(Event::PreStart).set("rules", "list tables");
    match hooks::try_run(&fence, &member, &[list.run(Script::LOAD_RULES)]).await? {
        None => Ok(()),
        Some(_) => Err(NotPassed(Outcome::failed_with_help(
            "the program `nft` is missing or doesn't work",
            "Install the package nftables on that member. Isolated stacks, private networks and automatic failovers need it.",
        ))),
    }
}

async fn read_log(apps: Apps<'_>, subject: &Subject) -> Result {
    let cluster = &apps.context.cluster;
    let observation = read_basic(cluster).await?.app(&subject.server());
    let mut text = String::new();
    for segment in logs::segments(
        cluster,
        &observation,
        &Vec::from_iter(&observation.workloads),
    )
    .await?
    {
        text += &parse::text(&Reader::default().read(cluster, &segment).await?);
    }
    ensure(
        text.contains(GREETING),
        "the kept log lacks the line that the app has printed",
    )
}

async fn exit_code(apps: Apps<'_>, subject: &Subject) -> Result {
    let request = job::ApplyRequest {
        spec: apps.specs.job(subject)?,
        secrets: Default::default(),
        owner: OWNER.to_owned(),
        is_new: true,
        declaration: Default::default(),
    };
    match job::apply(apps.context, &request)
        .await
        .map_err(|failed| failed.error)
    {
        Err(JobError::Failed {
            outcome: record::Outcome::Exited(exit),
            ..
        }) if exit.code == EXIT_CODE => Ok(()),
        Err(JobError::Refused(issues)) => Err(issues.into()),
        Err(JobError::Cluster(error)) => Err(error.into()),
        Err(error) => ensure(
            false,
            format!("a job should end with the code {EXIT_CODE}, but {error}"),
        ),
        Ok(_) => ensure(
            false,
            format!("a job that ends with the code {EXIT_CODE} counts as a success"),
        ),
    }
}

async fn volume(apps: Apps<'_>, pair: [&Subject; 2]) -> Result {
    let [subject, _] = pair;
    let app = &subject.server();
    apps.apply_server(Check::Volume, pair).await?;
    let written = apps.exec(app, &format!("echo {app} >{DATA_FILE}")).await?;
    ensure(written, "the app can't write to its volume")?;
    power::run(apps.context, app, Action::Restart).await?;
    ensure(
        has_data(apps, app).await?,
        "the volume has lost its file in a restart",
    )
}

async fn has_data(apps: Apps<'_>, app: &str) -> Result<bool> {
    apps.exec(app, &format!("grep -qx {app} {DATA_FILE}")).await
}

/// Makes the standby copy that the agent would make.
async fn copy(apps: Apps<'_>, pair: [&Subject; 2]) -> Result {
    let [subject, next] = pair;
    apps.apply_server(Check::Copy, pair).await?;
    protection::run(apps.context, &Unit::App(subject.server()), &Duty::Copy).await?;
    // No other member copies to `next`, so any standby volume there is ours.
    let volumes = observe::stored::read(&apps.context.cluster).await?;
    let mut copies = volumes.iter().filter(|one| Role::Standby.is_role_of(one));
    ensure(
        copies.any(|one| one.member == next.member),
        format!("{} has no copy of the volume", next.member),
    )
}

async fn move_to_next(apps: Apps<'_>, pair: [&Subject; 2]) -> Result {
    let [subject, next] = pair;
    let moved = apps.apply_server(Check::Move, pair).await?;
    let mut workloads = moved.observation.workloads.iter();
    let has_arrived = workloads.all(|one| one.member.as_ref() == Some(&next.member));
    ensure(
        has_arrived,
        format!("the app has not moved to {}", next.member),
    )?;
    let cause = format!(
        "the volume has lost its file in the move to {}",
        next.member
    );
    ensure(has_data(apps, &subject.server()).await?, cause)
}
