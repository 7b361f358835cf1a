//! `homelabctl outdated`: lists the apps that have a newer image.

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::Args;
use domain_spec::app::AppSpec;
use reconcile::image::newer::{self, Newer};
use reconcile::store;
use serde_json::json;

use super::connection::Connection;
use super::steps::Steps;
use super::{Result, check_known, logs, text};
use crate::output;

#[derive(Args)]
pub(crate) struct Outdated {
    /// Print a JSON list of all apps whose image has a server
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

type Answer<'a> = (&'a AppSpec, Result<Newer, String>);

pub(super) async fn run(args: Outdated) -> Result<ExitCode> {
    let cluster = args.connection.cluster()?;
    let fleet = store::read_fleet(&cluster).await?;
    check_known(&cluster, &fleet, None)?;
    let steps = Steps::begin("Asking the image servers");
    let answers = newer::of_apps(&cluster, &fleet).await;
    drop(steps);
    let mut is_complete = true;
    for (spec, answer) in &answers {
        if let Err(error) = answer {
            logs::note(&format!(
                "can't check the image of app {}: {error}",
                spec.name
            ));
            is_complete = false;
        }
    }
    let text = if args.json {
        output::json(&Vec::from_iter(answers.iter().map(to_json)))?
    } else {
        table(&answers, is_complete)
    };
    writeln!(io::stdout(), "{text}")?;
    Ok(if is_complete {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn to_json((spec, answer): &Answer<'_>) -> serde_json::Value {
    let newer = answer.as_ref().ok();
    json!({
        "app": spec.name,
        "image": spec.image.reference.as_str(),
        "has_moved": newer.map(|newer| newer.has_moved),
        "minor": newer.map(|newer| &newer.higher_tags.minor),
        "major": newer.map(|newer| &newer.higher_tags.major),
        "error": answer.as_ref().err(),
    })
}

fn table(answers: &[Answer<'_>], is_complete: bool) -> String {
    let row = |(spec, answer): &Answer<'_>| {
        let newer = answer
            .as_ref()
            .ok()
            .filter(|newer| **newer != Newer::default())?;
        let cells = [
            Some(spec.name.as_str()),
            spec.image.reference.as_str().split('@').next(),
            newer.has_moved.then_some("new image"),
            newer.higher_tags.minor.as_deref(),
            newer.higher_tags.major.as_deref(),
        ];
        Some(cells.map(|cell| cell.unwrap_or("-").to_owned()))
    };
    let mut rows = Vec::from_iter(answers.iter().filter_map(row));
    if rows.is_empty() {
        let text = match answers.iter().any(|(_, answer)| answer.is_ok()) {
            _ if is_complete => "No app has a newer image.",
            true => "No other app has a newer image.",
            false => "No image could be checked.",
        };
        return text.to_owned();
    }
    rows.insert(
        0,
        ["APP", "IMAGE", "SAME TAG", "MINOR", "MAJOR"].map(str::to_owned),
    );
    text::table(rows)
}
