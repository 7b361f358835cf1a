//! `homelabctl evacuate`: empties a member for its maintenance, and ends that.

use clap::Args;
use domain_automation::maintenance::{MemberWork, left_by_evacuation};
use domain_fleet::member::State;
use domain_protection::moves::home;
use reconcile::member::evacuation;
use reconcile::protection::moves::TIMEOUT;
use reconcile::snapshot;

use super::connection::Connection;
use super::moves::describe_problem;
use super::steps::Steps;
use super::{Result, interruptible, text};

#[derive(Args)]
pub(crate) struct Evacuate {
    /// The name of the member
    member: String,
    /// End the evacuation: start what it has stopped, and let the member run apps again
    #[arg(long)]
    end: bool,
    /// Only print what the command would do
    #[arg(long)]
    dry_run: bool,
    /// Don't ask for the name
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: Evacuate) -> Result<String> {
    let (cluster, member) = (args.connection.cluster()?, &args.member);
    let (state, title) = if args.end {
        (State::Online, format!("Ending the evacuation of {member}"))
    } else {
        (State::Evacuated, format!("Evacuating {member}"))
    };
    let plan = evacuation::plan(&cluster, member, state).await?;
    if plan.is_done {
        let state = state.as_str();
        return Ok(format!(
            "Member {member} is {state} already. Nothing was changed."
        ));
    }
    if args.end {
        text::print([
            format!("The apps that the evacuation has stopped on {member} start again."),
            "The instances that Incus itself has moved stop briefly, and move back.".to_owned(),
            "The apps and stacks that have moved with their data stay where they are, until you run `homelabctl move --home`."
                .to_owned(),
        ])?;
    } else {
        let snapshot = snapshot::read(&cluster).await?;
        let view = snapshot.view(&cluster.project);
        let effects = MemberWork::Evacuation.describe(&view, &snapshot.stored_volumes, member);
        let effects = effects.into_iter().map(|line| format!("  {line}"));
        text::print([format!("Evacuate {member}.")].into_iter().chain(effects))?;
    }
    for (unit, issues) in &plan.stuck {
        let heading = format!("The {unit} has `allow_stop`, but no other member can take it.");
        let problems = issues.iter().flat_map(describe_problem);
        text::print([String::new(), heading].into_iter().chain(problems))?;
    }
    if !plan.stuck.is_empty() {
        return Err(format!("member {member} can't be evacuated. Nothing was changed").into());
    }
    if args.dry_run {
        return Ok("This was a dry run. Nothing was changed.".to_owned());
    }
    text::confirm(member, args.yes)?;
    let steps = Steps::begin(&title);
    let context = interruptible(&cluster, TIMEOUT);
    evacuation::run(&context, member, state, &|activity| steps.show(activity))
        .await
        .map_err(|error| {
            format!(
                "member {member} is not {} yet. To continue, run the command again.\nThe reason: {}",
                state.as_str(),
                error.describe_in_full()
            )
        })?;
    drop(steps);

    let snapshot = snapshot::read_basic(&cluster).await?;
    let view = snapshot.view(&cluster.project);
    let mut lines = vec![format!("Member {member} is {}.", state.as_str())];
    if args.end {
        let offer = home::offer(&view, None);
        lines.extend(offer.map(|offer| format!("{}. {}", offer.summary, offer.help)));
    } else {
        lines.extend(left_by_evacuation(&view, member));
        lines.push(format!(
            "When its maintenance is over, run `homelabctl evacuate {member} --end`."
        ));
    }
    Ok(lines.join("\n"))
}
