//! `homelabctl doctor --try`: asks, runs the throw-away apps, removes them, and prints what works on which member.

use std::io::{self, Write as _};
use std::process::{self, ExitCode};
use std::time::Duration;

use domain_automation::self_test::project::NAME;
use domain_automation::self_test::{Check, Outcome, Results};
use domain_spec::app::agent::VERSION;
use reconcile::cluster::Cluster;
use reconcile::context::deadline::Deadline;
use reconcile::self_test::{SelfTest, project};
use serde_json::{Value, json};

use crate::fleet::steps::Steps;
use crate::fleet::{Result, text};
use crate::shutdown::Shutdown;

/// The services use ports of this range, below those of outgoing connections. Each run begins at another one.
const PORTS: std::ops::Range<u16> = 20_000..30_000;

pub(super) struct Options {
    pub(super) image: String,
    pub(super) has_yes: bool,
    pub(super) json: bool,
}

pub(super) async fn run(cluster: &Cluster, options: Options) -> Result<ExitCode> {
    let offset = process::id() % u32::from(PORTS.end - PORTS.start);
    let first_port = PORTS.start + u16::try_from(offset)?;
    let mut test = SelfTest::read(cluster, options.image.clone(), first_port).await?;
    let mut ended = Ok(());
    if test.results.has_work() {
        note(&announcement(&test, &options.image));
        text::confirm("try", options.has_yes)?;
        ended = try_and_clean_up(cluster, &mut test).await;
    }
    if test.results.has_work() {
        ended?;
        return Err("the command was interrupted. It has removed all that it had created".into());
    }
    let report = test.results.report();
    let code = if options.json {
        let more = json!({ "homelabctl": VERSION, "image": options.image, "members": members_as_json(&test) });
        super::print_json(&report, more)?
    } else {
        writeln!(io::stdout(), "{}\n", tables(&test, &options.image))?;
        let tried = Check::ALL
            .iter()
            .any(|check| cells(*check, &test.results).any(|cell| cell != "-"));
        let done = if tried {
            "Tried the members"
        } else {
            "Could try nothing"
        };
        super::print_text(&report, done)?
    };
    ended.map(|()| code)
}

pub(super) async fn clean_up(cluster: &Cluster) -> Result<()> {
    project::remove(cluster).await.map_err(|error| {
        let error = error.describe_in_full();
        format!("the project {NAME} stays: {error}\nCorrect that, and run `homelabctl doctor --clean-up`.").into()
    })
}

fn announcement(test: &SelfTest, image: &str) -> String {
    let earlier = test.is_left_over.then(|| {
        format!("The project {NAME} exists, because an earlier run was killed or is still running. The command removes it first.")
    });
    text::wrap(earlier.into_iter().chain([format!(
        "The command runs throw-away apps from {image} in a new project, {NAME}, on {}. It publishes one port on each \
         member, and creates bridges. It removes all of that afterwards, and changes none of your apps.",
        test.results.members.join(", ")
    )]))
}

/// The first Ctrl-C ends the checks, and a second one the clean-up.
async fn try_and_clean_up(cluster: &Cluster, test: &mut SelfTest) -> Result<()> {
    let stop = Deadline::new(Default::default(), Duration::MAX).stop;
    let first = Shutdown::listen()?;
    let spinner = Steps::begin("Trying the members");
    let work = async {
        clean_up(cluster).await?;
        let tried = Box::pin(test.run(&stop, &|check, results| {
            let cells = Vec::from_iter(cells(check, results));
            spinner.suspend(|| note(&format!("Tried {}: {}", check.name(), cells.join(" "))));
        }))
        .await;
        spinner.suspend(|| note("Removing the throw-away apps."));
        clean_up(cluster).await?;
        Ok(tried?)
    };
    let interrupts = async {
        first.requested().await;
        stop.cancel();
        Shutdown::listen()?.requested().await;
        Err(format!("the project {NAME} stays. Run `homelabctl doctor --clean-up`").into())
    };
    tokio::select! {
        ended = work => ended,
        ended = interrupts => ended,
    }
}

/// Progress goes to stderr, so that stdout has only the report.
fn note(text: &str) {
    let _ = writeln!(io::stderr(), "{text}");
}

fn cells(check: Check, results: &Results) -> impl Iterator<Item = &'static str> {
    (0..results.members.len()).map(move |index| match results.outcome(check, index) {
        Some(Outcome::Passed) => "ok",
        Some(Outcome::Failed { .. }) => "FAILED",
        Some(Outcome::NotTried(_)) | None => "-",
    })
}

fn tables(test: &SelfTest, image: &str) -> String {
    let (facts, results) = (&test.facts, &test.results);
    let driver = facts
        .pools
        .get(&facts.storage_pool)
        .map_or("missing", |pool| &pool.driver);
    let mut software = vec![["MEMBER", "INCUS", "SYSTEM", "KERNEL", "FIREWALL"].map(str::to_owned)];
    software.extend((0..results.members.len()).map(|index| describe_member(test, index)));
    let row = |first: &str, rest: Vec<String>| {
        [first.to_owned()]
            .into_iter()
            .chain(rest)
            .collect::<Vec<_>>()
    };
    let mut checks = vec![row("CHECK", results.members.clone())];
    checks.extend(Check::ALL.map(|check| {
        row(
            check.name(),
            cells(check, results).map(str::to_owned).collect(),
        )
    }));
    format!(
        "homelabctl {VERSION}, image {image}, pool {} ({driver})\n\n{}\n\n{}",
        facts.storage_pool,
        text::table(software),
        text::table(checks)
    )
}

fn describe_member(test: &SelfTest, index: usize) -> [String; 5] {
    let seen = test.environments[index].clone().unwrap_or_default();
    let architecture = seen.architectures.first().cloned().unwrap_or_default();
    [
        test.results.members[index].clone(),
        seen.server_version,
        format!("{} {}", seen.os_name, seen.os_version),
        format!("{} {architecture}", seen.kernel_version),
        seen.firewall,
    ]
}

fn members_as_json(test: &SelfTest) -> Value {
    let member = |index| {
        let [name, incus, system, kernel, firewall] = describe_member(test, index);
        let checks = Check::ALL.map(|check| {
            let state = match test.results.outcome(check, index) {
                Some(Outcome::Passed) => "passed",
                Some(Outcome::Failed { .. }) => "failed",
                Some(Outcome::NotTried(_)) | None => "not_tried",
            };
            (check.name().replace(' ', "_"), state)
        });
        json!({ "name": name, "incus": incus, "system": system, "kernel": kernel, "firewall": firewall, "checks": Value::from_iter(checks) })
    };
    (0..test.results.members.len()).map(member).collect()
}
