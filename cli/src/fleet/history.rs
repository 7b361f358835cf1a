//! `homelabctl history`: lists the latest changes of the fleet.

mod runs;

use clap::Args;
use domain_fleet::store::history::Event;
use domain_spec::value::moment::Moment;
use reconcile::{clock, store};
use serde_json::json;

use super::connection::Connection;
use super::{Result, check_app_or_job, text};
use crate::output;

#[derive(Args)]
pub(crate) struct History {
    /// List only the changes of this app and of its stack
    app: Option<String>,
    /// List the last runs of jobs and backups instead. APP may also be a job
    #[arg(long)]
    runs: bool,
    /// Print a JSON list
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: History) -> Result<String> {
    let cluster = args.connection.cluster()?;
    if args.runs {
        return runs::list(&cluster, args.app.as_deref(), args.json).await;
    }
    let fleet = store::read_fleet(&cluster).await?;
    if args.app.is_some() || fleet.history.is_empty() {
        check_app_or_job(&cluster, &fleet, args.app.as_deref())?;
    }
    let events = fleet.events(args.app.as_deref());
    if args.json {
        let object = |event: &&Event| {
            json!({
                "time": clock::rfc3339(event.at),
                "kind": event.kind,
                "subject": event.subject,
                "text": event.text,
                "reason": event.reason,
                "by": event.by,
            })
        };
        return Ok(output::json(&Vec::from_iter(events.iter().map(object)))?);
    }
    if events.is_empty() {
        return Ok("No change is on record.".to_owned());
    }
    let mut units = fleet.protected_units();
    units.retain(|unit| args.app.iter().all(|app| unit.apps(&fleet).contains(app)));
    let ages = domain_protection::report::ages(&fleet, &units, clock::now());
    Ok(text::wrap(events.into_iter().flat_map(lines).chain(ages)))
}

fn lines(event: &Event) -> [String; 2] {
    let second = Moment(event.at.0 / 1000 * 1000);
    let reason = event.reason.iter().map(|reason| format!(" ({reason})"));
    [
        format!(
            "{} {}, by {}",
            clock::rfc3339(second),
            event.subject,
            event.by
        ),
        format!("  {}{}", event.text, reason.collect::<String>()),
    ]
}
