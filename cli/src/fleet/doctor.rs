//! `homelabctl doctor`: prints the faults that would fail later, each with its remedy.

use std::io::{self, Write as _};
use std::process::{ExitCode, Stdio};
use std::time::Duration;

use clap::Args;
use domain_fleet::report::Finding;
use reconcile::context::clock;
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::time::timeout;

use super::Result;
use super::connection::Connection;
use super::status::{NOT_AS_DECLARED, format};
use crate::output::{self, Palette};

#[derive(Args)]
pub(crate) struct Doctor {
    /// Print a JSON object with the lists `problems` and `notes`
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: Doctor) -> Result<ExitCode> {
    let report =
        reconcile::doctor::report(&args.connection.cluster()?, tofu_version().await).await?;
    let text = if args.json {
        let list = |findings: &[Finding]| {
            Vec::from_iter(findings.iter().map(
                |one| json!({ "summary": one.summary, "reason": one.reason, "help": one.help }),
            ))
        };
        output::json(&json!({ "problems": list(&report.problems), "notes": list(&report.notes) }))?
    } else {
        let count = match report.problems.len() {
            0 => "no problem".to_owned(),
            1 => "1 problem".to_owned(),
            count => format!("{count} problems"),
        };
        let summary = format!(
            "Checked versions, pools, networks, clocks, certificates and backups: {count}."
        );
        format::text(&report, &summary, clock::now(), &Palette::stdout())
    };
    writeln!(io::stdout(), "{text}")?;
    Ok(if report.problems.is_empty() {
        ExitCode::SUCCESS
    } else {
        NOT_AS_DECLARED.into()
    })
}

/// Returns `None` without OpenTofu, because this computer may only watch the fleet.
async fn tofu_version() -> Option<String> {
    let mut command = Command::new("tofu");
    command
        .args(["version", "-json"])
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let output = timeout(Duration::from_secs(10), command.output())
        .await
        .ok()?
        .ok()?;
    let printed: Value = serde_json::from_slice(&output.stdout).ok()?;
    printed["terraform_version"].as_str().map(str::to_owned)
}
