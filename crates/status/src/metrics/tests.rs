//! Tests the metrics' values, their labels, and what an agent with outdated data omits.

use super::render;
use crate::AgentStatus;
use crate::fixture::{after_read, status};

fn samples(status: &AgentStatus, age: i64) -> Vec<String> {
    let text = render(status, after_read(age)).expect("metrics");
    assert!(text.ends_with("# EOF\n"));
    text.lines()
        .filter(|line| !line.starts_with('#'))
        .map(str::to_owned)
        .collect()
}

#[test]
fn samples_have_the_values_of_the_status() {
    let samples = samples(&status("x"), 90);
    for expected in [
        r#"homelab_agent_info{agent="x",member="x",version="x"} 1"#,
        "homelab_agent_up_to_date 1",
        "homelab_agent_acting 1",
        "homelab_agent_passes_total 7",
        "homelab_agent_failed_passes_total 1",
        r#"homelab_agent_fence_probes_total{outcome="ended"} 2"#,
        r#"homelab_agent_fence_probes_total{outcome="unproven"} 3"#,
        r#"homelab_agent_recoveries_total{outcome="succeeded"} 1"#,
        r#"homelab_agent_recoveries_total{outcome="failed"} 0"#,
        r#"homelab_member_state{member="x",state="offline"} 1"#,
        r#"homelab_member_state{member="x",state="online"} 0"#,
        r#"homelab_member_fenced{member="x"} 1"#,
        r#"homelab_app_replicas{app="x"} 3"#,
        r#"homelab_app_healthy_replicas{app="x"} 2"#,
        r#"homelab_job_failed{name="x"} 1"#,
        r#"homelab_job_last_success_timestamp_seconds{name="x"} 1798804740"#,
        r#"homelab_job_last_duration_seconds{name="x"} 7"#,
        r#"homelab_sync_state{name="x",state="silent"} 1"#,
        r#"homelab_sync_state{name="x",state="waiting"} 0"#,
        r#"homelab_copy_overdue{object="x"} 1"#,
        r#"homelab_backup_failed{object="x"} 0"#,
        r#"homelab_last_event_timestamp_seconds{kind="failover"} 1798804800"#,
    ] {
        assert!(
            samples.iter().any(|line| line == expected),
            "{expected} is not in {samples:#?}"
        );
    }
}

#[test]
fn an_agent_with_outdated_data_reports_only_itself() {
    let failed = AgentStatus {
        read_error: Some("no quorum".to_owned()),
        ..status("x")
    };
    for samples in [
        samples(&failed, 0),
        samples(&status("x"), 91),
        samples(&AgentStatus::default(), 0),
    ] {
        assert!(
            samples
                .iter()
                .all(|line| line.starts_with("homelab_agent_")),
            "{samples:#?}"
        );
        assert!(samples.contains(&"homelab_agent_up_to_date 0".to_owned()));
        assert!(samples.contains(&"homelab_agent_acting 0".to_owned()));
    }
}

#[test]
fn hostile_names_stay_inside_their_labels() {
    let hostile = samples(&status("a\"} 1\nforged{b=\"\\"), 0);
    let escaped = r#""a\"} 1\nforged{b=\"\\""#;
    let expected = samples(&status("x"), 0)
        .into_iter()
        .map(|line| line.replace("\"x\"", escaped));
    assert_eq!(hostile, Vec::from_iter(expected));
}
