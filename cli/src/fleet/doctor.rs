//! `homelabctl doctor`: prints the faults that would fail later, each with its remedy.

mod self_test;

use std::io::{self, Write as _};
use std::process::{ExitCode, Stdio};
use std::time::Duration;

use clap::Args;
use domain_automation::self_test::specs::DEFAULT_IMAGE;
use domain_fleet::report::{Finding, Report};
use reconcile::clock;
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::time::timeout;

use super::Result;
use super::connection::Connection;
use super::status::{NOT_AS_DECLARED, format};
use crate::output::{self, Palette};

#[derive(Args)]
pub(crate) struct Doctor {
    /// Instead, run throw-away apps on each member, and try hooks, logs, exit codes, a volume, a service, isolation, a private
    /// network, a copy and a move. The command asks first, and removes all that it has created
    #[arg(long = "try")]
    tries: bool,
    /// The OCI image of those apps. It needs `sh`, `httpd` and `wget` of BusyBox
    #[arg(long, requires = "tries", value_name = "REFERENCE", default_value = DEFAULT_IMAGE)]
    image: String,
    /// Don't ask before --try
    #[arg(short, long, requires = "tries")]
    yes: bool,
    /// Only remove what a killed --try has left
    #[arg(long, conflicts_with_all = ["tries", "json"])]
    clean_up: bool,
    /// Print a JSON object with the lists `problems` and `notes`. With --try, it also has `members`
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(args: Doctor) -> Result<ExitCode> {
    let cluster = args.connection.cluster()?;
    if args.clean_up {
        Box::pin(self_test::clean_up(&cluster)).await?;
        writeln!(
            io::stdout(),
            "Nothing of `homelabctl doctor --try` is left."
        )?;
        return Ok(ExitCode::SUCCESS);
    }
    if args.tries {
        let options = self_test::Options {
            image: args.image,
            has_yes: args.yes,
            json: args.json,
        };
        return Box::pin(self_test::run(&cluster, options)).await;
    }
    let report = reconcile::doctor::report(&cluster, tofu_version().await).await?;
    if args.json {
        print_json(&report, json!({}))
    } else {
        print_text(
            &report,
            "Checked versions, pools, networks, clocks, certificates and backups",
        )
    }
}

/// Prints `object` with the findings.
fn print_json(report: &Report, mut object: Value) -> Result<ExitCode> {
    let describe =
        |one: &Finding| json!({ "summary": one.summary, "reason": one.reason, "help": one.help });
    object["problems"] = report.problems.iter().map(describe).collect();
    object["notes"] = report.notes.iter().map(describe).collect();
    print(report, &output::json(&object)?)
}

/// `done` begins the summary.
fn print_text(report: &Report, done: &str) -> Result<ExitCode> {
    let summary = match report.problems.len() {
        0 => format!("{done}: no problem."),
        1 => format!("{done}: 1 problem."),
        count => format!("{done}: {count} problems."),
    };
    print(
        report,
        &format::text(report, &summary, clock::now(), &Palette::stdout()),
    )
}

fn print(report: &Report, text: &str) -> Result<ExitCode> {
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
