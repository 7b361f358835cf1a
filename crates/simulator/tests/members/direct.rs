//! Helpers that read and change a simulated machine directly, bypassing the code under test.

use futures_util::FutureExt as _;
use serde_json::{Value, json};
use simulator::server::{Machine, System};

/// Sends a request. Returns `None` if the response would have to wait, for example for quorum or for an operation.
pub(crate) fn send(machine: &Machine, line: &str, body: &Value) -> Option<Value> {
    machine.control().ask(line, body).now_or_never()
}

/// Sends a request that must succeed at once, and returns its metadata.
pub(crate) fn ask(machine: &Machine, line: &str, body: &Value) -> Value {
    let mut answer = send(machine, line, body).expect(line);
    assert_eq!(answer["error"], "", "{line}");
    answer["metadata"].take()
}

pub(crate) fn get(machine: &Machine, path: &str) -> Value {
    ask(machine, &format!("GET /1.0{path}"), &Value::Null)
}

/// Returns one line per object of a list, with the fields at `pointers` separated by spaces. Sorts the lines.
pub(crate) fn fields(list: &Value, pointers: &[&str]) -> Vec<String> {
    let line = |object: &Value| {
        let texts = pointers.iter().map(|one| object.pointer(one)?.as_str());
        Some(texts.collect::<Option<Vec<_>>>()?.join(" "))
    };
    let objects = list.as_array().into_iter().flatten();
    let mut lines: Vec<String> = objects.filter_map(line).collect();
    lines.sort();
    lines
}

pub(crate) fn names(machine: &Machine, kind: &str) -> Vec<String> {
    fields(&get(machine, &format!("/{kind}?recursion=1")), &["/name"])
}

/// Returns the custom volumes of the pool `local`, as `MEMBER NAME`.
pub(crate) fn volumes(machine: &Machine) -> Vec<String> {
    let volumes = get(machine, "/storage-pools/local/volumes/custom?recursion=1");
    fields(&volumes, &["/location", "/name"])
}

/// Returns the member names that have a join token.
pub(crate) fn tokens(machine: &Machine) -> Vec<String> {
    let operations = get(machine, "/operations?recursion=1");
    fields(&operations["running"], &["/metadata/serverName"])
}

/// Returns the names of the revisions in the fleet project.
pub(crate) fn entries(machine: &Machine) -> Vec<String> {
    let list = "GET /1.0/profiles?project=homelab&recursion=1";
    let answer = send(machine, list, &Value::Null).expect("an answer");
    let mut names = fields(&answer["metadata"], &["/name"]);
    names.retain(|name| name != "default");
    names
}

/// Creates an empty revision, and the fleet project if that is missing.
pub(crate) fn add_entry(machine: &Machine, name: &str) {
    send(machine, "POST /1.0/projects", &json!({ "name": "homelab" }));
    let profile = json!({ "name": name });
    ask(machine, "POST /1.0/profiles?project=homelab", &profile);
}

/// Creates a pool on a standalone machine, unless the pool exists.
pub(crate) fn add_pool(machine: &Machine, name: &str) {
    let source = format!("{name}/incus");
    let pool = json!({ "name": name, "driver": "zfs", "config": { "source": source } });
    send(machine, "POST /1.0/storage-pools", &pool);
    machine.host().datasets.insert(source);
}

pub(crate) fn add_volume(machine: &Machine, name: &str) {
    let member = &machine.name;
    let line = format!("POST /1.0/storage-pools/local/volumes/custom?target={member}");
    ask(machine, &line, &json!({ "name": name }));
}

pub(crate) async fn add_instance(machine: &Machine, name: &str, config: Value) {
    let mut line = "POST /1.0/instances".to_owned();
    if machine.is_clustered() {
        line = format!("{line}?target={}", machine.name);
    }
    let instance = json!({
        "name": name, "config": config, "source": { "type": "none" },
        "devices": { "root": { "type": "disk", "path": "/", "pool": "local" } },
    });
    assert_eq!(machine.control().ask(&line, &instance).await["error"], "");
}

/// Creates the default pool, volumes and network, as IncusOS does after it has created the cluster. The real IncusOS
/// fails at this step if a pool or a second member already exists.
pub(crate) fn apply_defaults(machine: &Machine) {
    let pool = json!({ "name": "local", "driver": "zfs" });
    let define = format!("POST /1.0/storage-pools?target={}", machine.name);
    assert_eq!(names(machine, "storage-pools"), [""; 0]);
    ask(machine, &define, &pool);
    ask(machine, "POST /1.0/storage-pools", &pool);
    for volume in ["backups", "images"] {
        add_volume(machine, volume);
        let key = format!("storage.{volume}_volume");
        machine.host().set(&key, &format!("local/{volume}"));
    }
    machine.add_network("incusbr0");
    machine.host().system = System::incusos(true);
}
