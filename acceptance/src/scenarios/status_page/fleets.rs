//! Statuses of an imagined fleet, as the agent writes them.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

pub(super) const HOSTILE: &str =
    "\"'><img src=//x.invalid onerror=alert(1)><script>alert(1)</script>\\\n}";

fn ago(minutes: i64) -> String {
    (Timestamp::now() - SignedDuration::from_mins(minutes)).to_string()
}

/// Returns a healthy app whose replicas begin on member number `first`.
fn app(name: &str, image: &str, (first, replicas): (usize, usize), address: Option<&str>) -> Value {
    let workload = |replica: usize| {
        json!({
            "name": format!("{name}-{replica}-g2"), "member": format!("m{}", (first - 1 + replica) % 3 + 1),
            "status": "running", "is_healthy": true,
        })
    };
    let endpoint = |address: &str| json!({ "address": address, "url": (!address.ends_with("udp")).then(|| format!("http://{address}/")) });
    json!({
        "name": name, "type": "generic-stateless", "state": "healthy", "phase": "serving",
        "image": image, "image_digest": format!("sha256:{}", "3fead1cf".repeat(8)),
        "replicas": replicas, "healthy_replicas": replicas,
        "workloads": Vec::from_iter((0..replicas).map(workload)), "endpoints": Vec::from_iter(address.map(endpoint)),
    })
}

fn event(minutes: i64, kind: &str, subject: &str, text: &str, by: &str) -> Value {
    json!({ "time": ago(minutes), "kind": kind, "subject": subject, "text": text, "by": by })
}

fn prepend(list: &mut Value, item: Value) {
    if let Some(list) = list.as_array_mut() {
        list.insert(0, item);
    }
}

pub(super) fn healthy() -> Value {
    let member = |name: &str, workloads: u32| json!({ "name": name, "state": "online", "waiting_apps": [], "workloads": workloads });
    let copy = |object: &str, every: u32, minutes: i64, member: Option<&str>| {
        json!({
            "object": object, "every_seconds": every, "last": ago(minutes), "member": member, "is_overdue": false, "has_failed": false,
        })
    };
    let apps = [
        app("agent", "homelab-agent/0.2.0", (1, 3), None),
        app("db", "postgres:17", (3, 1), None),
        app(
            "dns",
            "adguard/adguardhome:v0.107",
            (1, 2),
            Some("192.168.1.53:53/udp"),
        ),
        app(
            "git",
            "codeberg.org/forgejo/forgejo:13",
            (2, 1),
            Some("192.168.1.12:3000"),
        ),
        app(
            "miniflux",
            "ghcr.io/miniflux/miniflux:2.2.9",
            (1, 3),
            Some("192.168.1.221:8080"),
        ),
        app("proxy", "caddy:2.11", (1, 2), Some("192.168.1.220:80")),
    ];
    let history = [
        event(
            190,
            "rollout",
            "app proxy",
            "promoted generation 2",
            "ada@laptop",
        ),
        event(1500, "reboot", "member m2", "rebooted", "agent-m1-g0"),
        event(4400, "move", "app git", "moved from m1 to m2", "ada@laptop"),
    ];
    let run = |minutes: i64, result: &str, reason: Option<&str>| json!({ "result": result, "started_at": ago(minutes), "ended_at": ago(minutes - 1), "reason": reason });
    let job = json!({
        "name": "dump", "state": "succeeded", "member": "m3", "started_at": ago(460), "next_run": ago(-980), "is_held": false, "has_failed": false,
        "runs": [run(460, "succeeded", None), run(1900, "failed", Some("it has failed with exit code 1"))],
    });
    // A time in the future keeps the status current, however slowly the test runs.
    let read_at = ago(-30);
    let fleet = json!({
        "summary": "Everything is as declared.", "read_at": read_at, "acting_agent": "agent-m1-g0 on m1",
        "problems": [], "notes": [], "joins": [], "changes": [],
        "members": [member("m1", 3), member("m2", 4), member("m3", 2)], "apps": apps, "jobs": [job], "history": history,
        "copies": [copy("app db", 900, 6, Some("m1"))],
        "backups": [copy("app db", 86400, 430, None), copy("app git", 86400, 425, None)],
    });
    json!({
        "agent": "agent-m1-g0", "member": "m1", "version": "0.2.0", "is_acting": true,
        "passes": 120, "failed_passes": 0, "fleet": fleet, "usage": usage(),
    })
}

fn usage() -> Value {
    let gib = |used: u64, total: u64| json!({ "used": used << 30, "total": total << 30 });
    let member = json!({
        "cpu_millicores": { "used": 600, "total": 4000 }, "memory_bytes": gib(5, 16), "pool_bytes": { "local": gib(90, 480) },
    });
    json!({
        "members": { "m1": member, "m2": member, "m3": member },
        "workloads": { "db-g0": { "app": "db", "member": "m2", "cpu_millicores": 250, "memory_bytes": 1 << 30, "oom_kills": 0 } },
        "volumes": [{ "name": "db-data", "app": "db", "used_bytes": 1 << 29 }],
    })
}

pub(super) fn rollout() -> Value {
    let mut status = healthy();
    let fleet = &mut status["fleet"];
    fleet["summary"] = json!("The fleet has 1 problem.");
    fleet["problems"] = json!([{
        "object": "app miniflux", "summary": "The rollout of app miniflux is not finished", "help": "The agent is working on it.",
    }]);
    fleet["apps"][4]["state"] = json!("changing");
    fleet["changes"] = json!([{
        "object": "app miniflux", "activity": "Rolling out ghcr.io/miniflux/miniflux:2.2.10 for app miniflux",
        "by": "ada@laptop", "since": ago(2), "progress": { "done": 1, "total": 3 },
    }]);
    status
}

pub(super) fn failed_member() -> Value {
    let mut status = healthy();
    let fleet = &mut status["fleet"];
    fleet["summary"] = json!("The fleet has 1 problem.");
    fleet["problems"] = json!([{
        "object": "member m3", "summary": "Member m3 is not online", "since": ago(4),
        "help": "Check the member's power and network. If it is really off, run `homelabctl fence-confirm m3`, so that db can \
                 restart on another member.",
    }]);
    fleet["members"][2] = json!({ "name": "m3", "state": "offline", "offline_since": ago(4), "waiting_apps": ["db"], "workloads": 1 });
    fleet["apps"][1]["state"] = json!("down");
    fleet["apps"][1]["healthy_replicas"] = json!(0);
    prepend(
        &mut fleet["history"],
        event(4, "failure", "member m3", "went offline", "agent-m1-g0"),
    );
    status
}

/// Returns a status for which every alert fires.
pub(super) fn broken() -> Value {
    let mut status = failed_member();
    let fleet = &mut status["fleet"];
    fleet["acting_agent"] = Value::Null;
    fleet["joins"] =
        json!([{ "member": HOSTILE, "state": "suspect" }, { "member": "m5", "state": "joining" }]);
    fleet["copies"][0]["is_overdue"] = json!(true);
    fleet["backups"][0]["is_overdue"] = json!(true);
    fleet["restore_tests"] = json!([{ "object": "app db", "backup": "4f1c09ab", "at": ago(60), "has_failed": true, "last_success": null }]);
    fleet["jobs"][0]["has_failed"] = json!(true);
    fleet["syncs"] =
        json!([{ "name": "home", "source": "ssh://git@nas/home.git", "state": "waiting" }]);
    status["usage"]["members"]["m1"]["pool_bytes"]["local"]["used"] = json!(470_u64 << 30);
    status
}

/// Returns a status with markup and a very long word in its names and reasons.
pub(super) fn hostile() -> Value {
    let text = format!("{HOSTILE}{}", "w".repeat(120));
    let mut status = broken();
    let fleet = &mut status["fleet"];
    let finding = json!({ "object": text, "summary": text, "reason": text, "help": format!("Run `{text}`.") });
    fleet["notes"] = json!([finding]);
    prepend(&mut fleet["problems"], finding);
    prepend(&mut fleet["apps"], app(&text, &text, (1, 1), Some(&text)));
    prepend(
        &mut fleet["history"],
        event(0, "rollout", &text, &text, &text),
    );
    status
}

/// Returns a status with 300 apps, of which `app-150` is degraded, and a full history.
pub(crate) fn large() -> Value {
    let mut status = healthy();
    let fleet = &mut status["fleet"];
    let numbered = |number: usize| {
        let address = format!("192.168.1.220:{}", 8000 + number);
        app(
            &format!("app-{number:03}"),
            "ghcr.io/miniflux/miniflux:2.2.9",
            (1, 2),
            Some(&address),
        )
    };
    fleet["apps"] = (0..300).map(numbered).collect();
    fleet["apps"][150]["state"] = json!("degraded");
    fleet["apps"][150]["healthy_replicas"] = json!(1);
    let promotion = |number: i64| {
        event(
            number,
            "rollout",
            &format!("app app-{number:03}"),
            "promoted generation 2",
            "ada@laptop",
        )
    };
    fleet["history"] = (0..200).map(promotion).collect();
    status
}
