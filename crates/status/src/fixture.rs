//! A status for tests, with one of everything.

use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use crate::AgentStatus;

const READ_AT: &str = "2027-01-01T12:00:00Z";

/// Returns the time that is `seconds` after the read of [`status`].
pub(crate) fn after_read(seconds: i64) -> Timestamp {
    READ_AT.parse::<Timestamp>().expect("a time") + SignedDuration::from_secs(seconds)
}

/// Returns a status in which every name, reason and sentence is `text`.
pub(crate) fn status(text: &str) -> AgentStatus {
    let finding = json!({ "object": text, "summary": text, "reason": text, "help": text });
    let runs = json!([
        { "id": text, "result": "failed", "started_at": READ_AT, "ended_at": after_read(7), "member": text, "reason": text },
        { "id": text, "result": "succeeded", "started_at": after_read(-90), "ended_at": after_read(-60) },
    ]);
    let job = json!({
        "name": text, "state": "failed", "member": text, "started_at": READ_AT, "next_run": after_read(600),
        "is_held": false, "has_failed": true, "runs": runs,
    });
    let copy = json!({
        "object": text, "every_seconds": 900, "last": READ_AT, "member": text, "is_overdue": true, "has_failed": false,
        "failover": { "is_automatic": false, "obstacle": text }, "runs": runs,
    });
    let member = json!({ "name": text, "state": "offline", "fenced_by": text, "waiting_apps": [text], "workloads": 2 });
    let app = json!({
        "name": text, "type": text, "stack": text, "state": "degraded", "phase": text,
        "image": text, "image_digest": text, "replicas": 3, "healthy_replicas": 2,
        "workloads": [{ "name": text, "member": text, "status": text, "is_healthy": true, "started_at": READ_AT }],
        "endpoints": [{ "address": text, "url": format!("http://{text}") }],
    });
    let fleet = json!({
        "summary": text, "read_at": READ_AT, "acting_agent": text,
        "problems": [finding], "notes": [finding], "members": [member], "apps": [app], "jobs": [job],
        "joins": [{ "member": text, "state": text }],
        "changes": [{ "object": text, "activity": text, "by": text }],
        "copies": [copy], "backups": [copy],
        "restore_tests": [{ "object": text, "backup": text, "at": READ_AT, "has_failed": true, "last_success": READ_AT }],
        "syncs": [{ "name": text, "source": text, "branch": text, "state": "silent", "applied_commit": "0123456789abcdef", "applied_at": READ_AT }],
        "history": [{ "time": READ_AT, "kind": "failover", "subject": text, "text": text, "reason": text, "by": text }],
    });
    let fill = json!({ "used": 90, "total": 100 });
    let usage = json!({
        "members": { text: { "cpu_millicores": fill, "memory_bytes": fill, "pool_bytes": { text: fill } } },
        "workloads": { text: { "app": text, "member": text, "cpu_millicores": 20, "memory_bytes": 30, "oom_kills": 0 } },
        "volumes": [{ "name": text, "app": text, "used_bytes": 40, "size_bytes": 50 }],
    });
    let status = json!({
        "usage": usage,
        "outcomes": { "fence_probes": { "ended": 2, "unproven": 3 }, "recoveries": { "succeeded": 1 } },
        "agent": text, "member": text, "version": text, "is_acting": true,
        "passes": 7, "failed_passes": 1, "fleet": fleet,
    });
    serde_json::from_value(status).expect("a status")
}
