//! Tests of custom volumes, and their fixture. The tokio clock is paused, so durations are exact.

mod boots;
mod copies;
mod requests;
mod snapshots;

use std::time::Duration;

use serde_json::{Value, json};
use simulator::server::{Control, Driver, Options, Server, StoredVolume};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio::time::sleep;

const VOLUMES: &str = "/1.0/storage-pools/local/volumes/custom";

const DRIVERS: [Driver; 3] = [Driver::Dir, Driver::Btrfs, Driver::Zfs];

/// The error text of a request, or its metadata.
type Outcome = Result<Value, String>;

struct Site {
    control: Control,
    _server: Server,
    _folder: TempDir,
}

async fn pass(millis: u64) {
    sleep(Duration::from_millis(millis)).await;
}

impl Site {
    fn empty(options: &Options) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let server = Server::start(&folder.path().join("any"), options).expect("a server");
        Self {
            control: server.control(),
            _server: server,
            _folder: folder,
        }
    }

    /// Starts three members. On `m2`, the instance `db` has written the records 1 and 2 to the volume `live`.
    async fn new(driver: Driver) -> Self {
        let site = Self::empty(&Options {
            driver,
            ..Options::default()
        });
        site.create("live", "m2").await;
        site.run("db", "m2", &["live"]).await;
        assert!(site.control.write("db", [1, 2]));
        site
    }

    /// Like `new`, and `copy` on `m3` has the snapshot `a`. Then `live` gets the records 3 and 4 and the snapshot `b`.
    async fn with_copy(driver: Driver) -> Self {
        let site = Self::new(driver).await;
        site.snapshot("live", "a").await.expect("a snapshot");
        site.refresh().await.expect("a copy");
        site.control.write("db", [3, 4]);
        site.snapshot("live", "b").await.expect("a snapshot");
        site
    }

    /// Sends a request at once. The returned future waits for its operation.
    fn ask(&self, line: &str, body: Value) -> impl Future<Output = Outcome> + use<> {
        let (control, line) = (self.control.clone(), line.to_owned());
        let task: JoinHandle<Value> = tokio::spawn(async move { control.ask(&line, &body).await });
        async {
            let mut answer = task.await.expect("an answer");
            match answer["error"].as_str().expect("an envelope") {
                "" => Ok(answer["metadata"].take()),
                error => Err(error.to_owned()),
            }
        }
    }

    async fn get(&self, path: &str) -> Outcome {
        self.ask(&format!("GET {path}"), Value::Null).await
    }

    async fn create(&self, name: &str, member: &str) {
        let line = format!("POST {VOLUMES}?target={member}");
        self.ask(&line, json!({ "name": name }))
            .await
            .expect("a volume");
    }

    async fn run(&self, name: &str, member: &str, volumes: &[&str]) {
        let mut devices = json!({ "root": { "type": "disk", "path": "/", "pool": "local" } });
        for volume in volumes {
            devices[volume] = json!({ "type": "disk", "path": format!("/{volume}"), "pool": "local", "source": volume });
        }
        let post = json!({ "name": name, "source": { "type": "none" }, "devices": devices, "start": true });
        let line = format!("POST /1.0/instances?target={member}");
        self.ask(&line, post).await.expect("an instance");
    }

    async fn switch(&self, name: &str, action: &str) {
        let line = format!("PUT /1.0/instances/{name}/state");
        self.ask(&line, json!({ "action": action }))
            .await
            .expect(action);
    }

    fn snapshot(&self, volume: &str, name: &str) -> impl Future<Output = Outcome> + use<> {
        self.ask(
            &format!("POST {VOLUMES}/{volume}/snapshots"),
            json!({ "name": name }),
        )
    }

    async fn delete_snapshot(&self, volume: &str, name: &str) {
        let line = format!("DELETE {VOLUMES}/{volume}/snapshots/{name}");
        self.ask(&line, Value::Null).await.expect("a deletion");
    }

    /// Creates or refreshes a copy. Both ends are a name and a member.
    fn copy(&self, from: (&str, &str), to: (&str, &str)) -> impl Future<Output = Outcome> + use<> {
        let source = json!({ "type": "copy", "pool": "local", "name": from.0, "location": from.1, "refresh": true });
        let line = format!("POST {VOLUMES}?target={}", to.1);
        self.ask(&line, json!({ "name": to.0, "source": source }))
    }

    fn refresh(&self) -> impl Future<Output = Outcome> + use<> {
        self.copy(("live", "m2"), ("copy", "m3"))
    }

    fn stored(&self, name: &str) -> StoredVolume {
        let mut all = self.control.stored_volumes().into_iter();
        all.find(|one| one.name == name).expect(name)
    }

    /// Describes a volume as `{1, 2} a{1}`: its head, and then its snapshots. A `!` follows what is incomplete.
    fn truth(&self, name: &str) -> String {
        let mark = |is_complete| if is_complete { "" } else { "!" };
        let volume = self.stored(name);
        let mut parts = vec![format!("{:?}{}", volume.records, mark(volume.is_complete))];
        for one in volume.snapshots {
            parts.push(format!(
                "{}{:?}{}",
                one.name,
                one.records,
                mark(one.is_complete)
            ));
        }
        parts.join(" ")
    }
}

#[track_caller]
fn assert_fails(outcome: Outcome, text: &str) {
    let error = outcome.expect_err(text);
    assert!(error.contains(text), "{error}");
}
