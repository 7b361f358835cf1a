//! Evacuates or restores a member for `homelabctl`. It uses the same steps as an apply that declares the member's
//! `state`.

use domain_fleet::member::State;
use domain_fleet::unit::Unit;
use domain_machines::member::evacuation::{self, Next};
use domain_machines::member::step::Step;
use domain_spec::value::issue::Issue;
use futures_util::FutureExt as _;
use tokio::time::sleep;

use super::pass::{PAUSE, perform};
use super::{Attempts, observe};
use crate::cluster::Cluster;
use crate::context::Context;
use crate::context::retry::{RetryBudget, retry_transient};
use crate::error::Error;
use crate::protection::moves::{self, Activity, OnProgress};
use crate::store;

/// What the command would do.
#[derive(Debug, Default)]
pub struct Plan {
    /// Whether the member has the wanted state already.
    pub is_done: bool,
    /// The units that must move off the member and can't, each with the reasons.
    pub stuck: Vec<(Unit, Vec<Issue>)>,
}

/// Checks that the member can get this `state`. Changes nothing.
pub async fn plan(cluster: &Cluster, name: &str, state: State) -> Result<Plan, Error> {
    let (next, units) = retry_transient(|| next(cluster, name, state).boxed()).await?;
    let fleet = retry_transient(|| store::read_fleet(cluster)).await?;
    let mut plan = Plan {
        is_done: next == Next::Done,
        ..Plan::default()
    };
    // Check only the units that must move: the others are in `units` only if they can move. Skip a unit with an
    // unfinished move, which fails every dry run until the step has ended that move.
    let must_move = |unit: &Unit| unit.allows_stop(&fleet) && !fleet.moves.contains_key(unit);
    for unit in units.into_iter().filter(must_move) {
        let issues = moves::obstacles_to_leaving(cluster, &unit, name).await?;
        plan.stuck.extend(issues.map(|issues| (unit, issues)));
    }
    Ok(plan)
}

/// Executes steps until the member has this `state`. After an error, the next call continues.
pub async fn run(
    context: &Context,
    name: &str,
    state: State,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    let (mut attempts, mut retries) = (Attempts::default(), RetryBudget::default());
    loop {
        let (next, _) = retry_transient(|| next(&context.cluster, name, state).boxed()).await?;
        match next {
            Next::Done => return Ok(()),
            _ if context.deadline.is_expired() => return Err(stopped()),
            Next::Wait => sleep(PAUSE).await,
            Next::Do(spec, step) => {
                on_progress(Activity::new(&match &step {
                    Step::Move { unit, .. } => format!("Moving {unit} off {name}"),
                    Step::Restore { .. } => format!("Bringing the instances of {name} back"),
                    _ => format!("Moving or stopping the other instances of {name}"),
                }));
                let candidate = observe::unobserved();
                let done = perform(context, &spec, &candidate, &step, &mut attempts);
                match done.boxed().await {
                    Ok(()) => retries.reset(),
                    Err(_) if context.deadline.is_expired() => return Err(stopped()),
                    Err(error) => retries.backoff(error).await?,
                }
            }
        }
    }
}

fn stopped() -> Error {
    Error::refused("the command was stopped. A step that has begun may go on".to_owned())
}

/// Returns the next step, and the units that move off the member with their data.
async fn next(cluster: &Cluster, name: &str, state: State) -> Result<(Next, Vec<Unit>), Error> {
    cluster.server().await?;
    let mut seen = observe::read_cluster(cluster).await?.map(|view| view.seen);
    let fleet = store::read_fleet(cluster).await?;
    let decide = |seen: Option<&_>| {
        evacuation::next(name, state, seen, &fleet)
            .map_err(|reasons| Error::refused(reasons.join(". Also, ")))
    };
    let next = decide(seen.as_ref())?;
    if !matches!(next, Next::Do(_, Step::Evacuate { .. })) {
        return Ok((next, Vec::new()));
    }
    let movable = moves::movable(cluster, name).await?;
    let members = seen.iter_mut().flat_map(|seen| &mut seen.members);
    for member in members.filter(|one| one.name == name) {
        member.movable.clone_from(&movable);
    }
    Ok((decide(seen.as_ref())?, movable.into_keys().collect()))
}
