//! Tests a reload that meets the freeze of a standby copy.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use domain_spec::app::reload::Reload;
use domain_spec::app::{AppSpec, File, FileSource, Mode};
use simulator::server::Fate;
use tokio::sync::Notify;

use super::protected;
use crate::site::{Site, play, seconds};

const FREEZE_TIME: Duration = seconds(10);

fn with_file(text: &str) -> AppSpec {
    let mut spec = protected("v1");
    spec.protection.snapshot_before_upgrade = Some(false);
    let file = File {
        reload: Some(Reload::Command(vec!["true".to_owned()])),
        write_once: false,
        source: FileSource::Text(text.to_owned()),
        mode: Mode(0o644),
        owner: "0:0".parse().expect("an owner"),
    };
    spec.files.insert("/etc/db.conf".to_owned(), file);
    spec
}

/// Changes the file just after a copy has begun. The copy freezes the workload between the start of the rollout and its
/// first list of the instances, whose response takes `list_time`.
async fn expect_reload_during_a_copy(list_time: Duration) {
    let site = Site::with(&[]).await;
    site.apply(&with_file("old")).await.expect("an app");
    let (copy_began, saw_freeze) = (Arc::new(Notify::new()), Arc::new(AtomicBool::new(false)));
    let (control, began, saw) = (site.control.clone(), copy_began.clone(), saw_freeze.clone());
    let mut stage = 0;
    site.disturb(move |who, line| {
        let delay = match (stage, who == "apply") {
            (0, false) if line.starts_with("GET /1.0/storage-pools/local/resources") => {
                began.notify_one();
                seconds(2)
            }
            (1, true) if line.starts_with("GET /1.0/operations?") => seconds(5),
            (2, false) if line.starts_with("POST") && line.contains("/snapshots") => FREEZE_TIME,
            (3, true) if line.starts_with("GET /1.0/instances?") => {
                let workloads = control.instances_with("user.homelab-ops.app", "db");
                saw.store(!workloads[0].is_running, Ordering::Relaxed);
                list_time
            }
            _ => return Fate::Answered,
        };
        stage += 1;
        Fate::Late(delay)
    });
    copy_began.notified().await;
    site.requests();
    site.apply(&with_file("new")).await.expect("a reload");

    assert!(
        saw_freeze.load(Ordering::Relaxed),
        "the rollout has met no freeze"
    );
    assert_eq!(site.describe("db"), ["db-g0 v1"]);
    assert_eq!(
        site.control.file("db-g0", "/etc/db.conf").as_deref(),
        Some("new")
    );
    let is_command = |(_, line): &(String, String)| line.contains("db-g0/logs/exec-output");
    assert!(site.requests().iter().any(is_command), "no command has run");
}

#[test]
fn a_reload_keeps_a_workload_that_a_copy_has_just_frozen() {
    play(expect_reload_during_a_copy(Duration::ZERO));
}

#[test]
fn a_reload_keeps_a_workload_whose_freeze_has_just_ended() {
    play(expect_reload_during_a_copy(FREEZE_TIME));
}
