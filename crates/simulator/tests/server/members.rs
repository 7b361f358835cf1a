//! Tests of how the simulator imitates failing members. The tokio clock is paused, so durations are exact.

use std::time::Duration;

use incus::event::{EventFilter, EventPayload};
use incus::{Client, Endpoint, cluster, instance};
use serde_json::{Value, json};
use simulator::server::{Control, Options, Server};
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout};

struct Site {
    server: Server,
    control: Control,
    folder: TempDir,
}

impl Site {
    /// Starts three members, with the instance `web` on `m2`.
    async fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let server = Server::start(&folder.path().join("any"), &Options::default());
        let server = server.expect("a server");
        let control = server.control();
        let root = json!({ "root": { "type": "disk", "path": "/", "pool": "local" } });
        let post = json!({
            "name": "web", "source": { "type": "none" }, "devices": root, "start": true,
            "config": { "user.k": "v", "volatile.uuid": "11111111-2222-4333-8444-555555555555" },
        });
        control.ask("POST /1.0/instances?target=m2", &post).await;
        Self {
            server,
            control,
            folder,
        }
    }

    fn client(&self, socket: &str) -> Client {
        Client::new(vec![Endpoint::Unix(self.folder.path().join(socket))])
    }

    /// Returns a client on one member's local socket.
    fn agent(&mut self, member: &str) -> Client {
        let socket = self.folder.path().join(member);
        let opened = self.server.open_member_socket(&socket, member, None);
        opened.expect("a socket");
        self.client(member)
    }

    async fn get(&self, path: &str) -> Value {
        let line = format!("GET {path}");
        self.control.ask(&line, &Value::Null).await["metadata"].take()
    }

    async fn statuses(&self) -> Vec<String> {
        let members = self.client("any").send(cluster::members()).await;
        let members = members.expect("members").into_iter();
        members.map(|member| member.status).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_member_is_waited_for_until_it_is_called_offline() {
    let site = Site::new().await;
    site.control.cut_off("m2");
    assert_eq!(site.statuses().await, ["Online", "Online", "Online"]);
    let began = Instant::now();
    let listed = site.client("any").send(instance::list("default")).await;
    assert_eq!(began.elapsed(), Duration::from_secs(20));
    let [web] = listed.expect("a list").try_into().expect("one instance");
    assert_eq!((web.status.as_str(), web.config), ("Error", None));
    assert_eq!(site.statuses().await, ["Online", "Offline", "Online"]);
    site.control.bring_back("m2");
    assert_eq!(site.get("/1.0/instances/web").await["status"], "Running");
}

/// After the leader is cut off, requests block until a new one is elected. All members then briefly show as Offline.
#[tokio::test(start_paused = true)]
async fn a_cluster_without_its_leader_answers_nothing_for_a_while() {
    let site = Site::new().await;
    site.control.cut_off("m1");
    let began = Instant::now();
    assert_eq!(site.statuses().await, ["Offline"; 3]);
    assert_eq!(began.elapsed(), Duration::from_secs(9));
    sleep(Duration::from_secs(30)).await;
    assert_eq!(site.statuses().await, ["Offline", "Online", "Online"]);
    site.control.cut_off("m3");
    assert!(site.client("any").send(cluster::members()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_member_restarts_its_instances_after_a_power_cut() {
    let site = Site::new().await;
    let started = site.get("/1.0/instances/web").await["last_used_at"].take();
    site.control.power_off("m2");
    sleep(Duration::from_secs(60)).await;
    site.control.bring_back("m2");
    let web = site.get("/1.0/instances/web").await;
    assert_eq!(web["status"], "Running");
    assert_ne!(web["last_used_at"], started);
}

#[tokio::test(start_paused = true)]
async fn an_evacuation_moves_instances_and_a_restore_moves_them_back() {
    let site = Site::new().await;
    for (action, location, status) in [("evacuate", "m1", "Evacuated"), ("restore", "m2", "Online")]
    {
        let body = json!({ "action": action });
        let line = "POST /1.0/cluster/members/m2/state";
        site.control.ask(line, &body).await;
        let web = site.get("/1.0/instances/web").await;
        assert_eq!(
            (&web["location"], &web["status"]),
            (&json!(location), &json!("Running"))
        );
        assert_eq!(site.statuses().await[1], status);
    }
}

/// On a member that is cut off, `GET /1.0` still works, but other requests fail and no events arrive.
#[tokio::test(start_paused = true)]
async fn a_cut_off_member_serves_only_its_server_info() {
    let mut site = Site::new().await;
    let (second, third) = (site.agent("m2"), site.agent("m3"));
    let filter = EventFilter {
        project: None,
        lifecycle: true,
        operations: false,
    };
    let mut heard = Vec::new();
    for agent in [&second, &third] {
        heard.push(agent.events(filter.clone()).await.expect("events"));
    }
    site.control.cut_off("m3");
    let server = third
        .send(incus::server::get())
        .await
        .expect("its own name");
    assert_eq!(server.environment.server_name, "m3");
    assert!(third.send(cluster::members()).await.is_err());
    let stop = json!({ "action": "stop", "force": true });
    site.control
        .ask("PUT /1.0/instances/web/state", &stop)
        .await;
    let event = heard[0]
        .next()
        .await
        .expect("an event")
        .expect("a good one");
    let EventPayload::Lifecycle(lifecycle) = event.payload else {
        panic!("{event:?}");
    };
    assert_eq!(lifecycle.action, "instance-stopped");
    let silence = timeout(Duration::from_secs(5), heard[1].next()).await;
    assert!(silence.is_err(), "{silence:?}");
}

#[tokio::test(start_paused = true)]
async fn a_copy_has_the_keys_of_its_original_and_another_uuid() {
    let site = Site::new().await;
    let copy = json!({ "name": "copy", "source": { "type": "copy", "source": "web" } });
    site.control.ask("POST /1.0/instances", &copy).await;
    let original = site.get("/1.0/instances/web").await;
    let copy = site.get("/1.0/instances/copy").await;
    let uuid = "11111111-2222-4333-8444-555555555555";
    assert_eq!(original["config"]["volatile.uuid"], uuid);
    assert_ne!(copy["config"]["volatile.uuid"], uuid);
    assert_eq!(copy["config"]["user.k"], "v");
    assert_eq!(copy["devices"], original["devices"]);
    assert_eq!(copy["status"], "Stopped");
}
