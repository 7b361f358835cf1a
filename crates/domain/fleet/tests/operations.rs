//! Renders the table of operations for the manual. `make docs` rewrites it.
#![expect(
    clippy::disallowed_methods,
    reason = "this test reads and writes a page of the manual"
)]

use std::{env, fs};

use domain_fleet::operation::{Kind, Rule, Stage, State, rule};

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../../docs/guides/reference-overlapping-operations.md"
);
const HEAD: &str = "| While this runs | These wait or refuse | These take over |\n|---|---|---|\n";

/// Lists each variant with its label. The match makes the compiler check that none is missing.
macro_rules! labels {
    ($($type:ident::$name:ident $(($inner:path))? => $label:literal,)*) => {{
        let label = |value| match value { $($type::$name $(($inner))? => $label,)* };
        [$($type::$name $(($inner))?,)*].map(|value| (value, label(value)))
    }};
}

fn table() -> String {
    let kinds = labels! {
        Kind::Apply => "apply",
        Kind::Destroy => "destroy",
        Kind::Sync => "sync",
        Kind::Repair => "repair",
        Kind::Spread => "spreading",
        Kind::Update => "update",
        Kind::Move => "move",
        Kind::Resume => "abort",
        Kind::Restore => "restore",
        Kind::Failover => "failover",
        Kind::RescueOldData => "clean-up after a failover",
        Kind::Copy => "copy",
        Kind::Backup => "backup",
        Kind::RestoreTest => "restore test",
        Kind::RollingReboot => "`reboot`",
        Kind::ScheduledReboot => "scheduled reboot",
        Kind::MemberReboot => "the next member's reboot",
        Kind::Removal => "removal of a member",
        Kind::Stop => "`stop`",
        Kind::Start => "`start`",
        Kind::Restart => "`restart`",
        Kind::FileCopy => "`cp`",
        Kind::Job => "job",
        Kind::ScheduledJob => "scheduled job",
    };
    let states = labels! {
        State::Rollout => "A rollout or a destroy",
        State::Update => "An automatic update",
        State::Move(Stage::Preparing) => "A move that copies data",
        State::Move(Stage::Stopping) => "A move that stops the apps",
        State::Move(Stage::Renaming) => "A move that switches volumes",
        State::Move(Stage::Starting) => "A move that starts the apps",
        State::Move(Stage::Paused) => "A move whose apps can't start",
        State::Move(Stage::CleaningUp) => "A move that cleans up",
        State::MoveOnMember => "A move of another app",
        State::Copy => "A copy",
        State::Backup => "A backup",
        State::RestoreTest => "A restore test",
        State::Job => "A job",
        State::RollingReboot => "A rolling reboot",
        State::MemberReboot => "The reboot of one member",
        State::Shutdown => "`homelabctl shutdown`",
        State::Hold => "`homelabctl hold`",
        State::Interrupted => "The hold after Ctrl-C",
        State::Stopped => "A stopped app",
        State::Unreadable => "An unreadable record",
    };
    let row = |(state, label)| {
        let cell = |wanted| {
            let chosen = kinds
                .iter()
                .filter(|(kind, _)| rule(*kind, state) == wanted);
            Vec::from_iter(chosen.map(|(_, label)| *label)).join(", ")
        };
        format!(
            "| {label} | {} | {} |",
            cell(Rule::Wait),
            cell(Rule::TakeOver)
        )
    };
    states.map(row).join("\n")
}

#[test]
fn the_manual_has_the_current_table() {
    let page = fs::read_to_string(PAGE).expect("the page");
    let (before, rest) = page.split_once(HEAD).expect("a table");
    let (_, after) = rest.split_once("\n\n").expect("the end of the table");
    let current = format!("{before}{HEAD}{}\n\n{after}", table());
    if env::var_os("UPDATE_DOCS").is_some() {
        return fs::write(PAGE, current).expect("a write");
    }
    assert!(page == current, "the table is stale; run `make docs`");
}
