//! The test fixture: a simulated cluster with agents, and helpers for applies, manual changes and assertions.

use std::sync::Arc;
use std::time::Duration;

use domain_automation::agent::report;
use domain_fleet::report::Report;
use domain_fleet::store::hold::Hold;
use domain_spec::agent::AgentSettings;
use domain_spec::app::secret::Secret;
use domain_spec::app::{AppSpec, AppType, Replicas};
use domain_spec::value::moment::Moment;
use futures_util::future::LocalBoxFuture;
use incus::{Client, Endpoint};
use reconcile::app::{self, ApplyRequest, Destroy};
use reconcile::cluster::{Cluster, Settings};
use reconcile::context::Context;
use reconcile::context::deadline::Deadline;
use reconcile::error::Error;
use reconcile::store::{self, Fleet, hold};
use reconcile::{clock, snapshot};
use serde_json::{Value, json};
use simulator::server::{Control, Driver, Fate, Options, Server};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing_subscriber::fmt::format::Writer;

use crate::fixtures::{declare, ensure_images};
use crate::lan::Lan;
use crate::machines::{Instance, Machines};

pub(crate) const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// Declares an app whose type follows from its name: `db` is exclusive with a volume, `agent…` is the agent, and all
/// others are stateless.
pub(crate) fn spec(name: &str, image: &str) -> AppSpec {
    let (r#type, replicas) = match name {
        "db" => (AppType::GenericExclusive, Replicas::Count(1)),
        name if name.starts_with("agent") => (AppType::Agent, Replicas::PerNode),
        _ => (AppType::GenericStateless, Replicas::Count(1)),
    };
    let mut spec = declare(name, r#type, replicas, image);
    spec.health.min_healthy_time = seconds(2);
    spec
}

#[derive(Default)]
pub(crate) struct ApplyOptions {
    pub(crate) returns_at_once: bool,
    pub(crate) stop: CancellationToken,
    pub(crate) fleet: Option<&'static str>,
    pub(crate) agent_settings: AgentSettings,
    pub(crate) needs: domain_spec::app::declared::Needs,
}

pub(crate) type Process = LocalBoxFuture<'static, Result<(), Error>>;

pub(crate) struct Site {
    machines: Arc<Machines>,
    pub(crate) control: Control,
    /// The test's own connection. Its requests bypass the request log and the injected faults.
    pub(crate) cluster: Cluster,
}

impl Site {
    /// Starts three members with an agent each, and applies these apps with the image `v1`.
    pub(crate) async fn with(apps: &[&str]) -> Self {
        let site = Self::bare(3).await;
        for app in ["agent"].iter().chain(apps) {
            site.deploy(app, "v1").await;
        }
        site
    }

    pub(crate) async fn bare(members: usize) -> Self {
        Self::on_driver(members, Driver::Dir).await
    }

    pub(crate) async fn on_driver(members: usize, driver: Driver) -> Self {
        if std::env::var_os("AGENT_LOG").is_some() {
            let now: fn(&mut Writer<'_>) -> core::fmt::Result =
                |writer| writer.write_str(&clock::rfc3339(clock::now()));
            let _ = tracing_subscriber::fmt()
                .with_timer(now)
                .with_test_writer()
                .try_init();
        }
        set_clocks(Moment(1_800_000_000_000));
        let folder = tempfile::tempdir().expect("a folder");
        let socket = folder.path().join("all");
        let options = Options {
            members,
            latency: Duration::from_millis(20),
            driver,
            shared_pool: Some("shared".to_owned()),
            ..Options::default()
        };
        incus::service::confine_to_loopback();
        let machines = Machines::new(folder, Server::start(&socket, &options).expect("a server"));
        let client = Client::new(vec![Endpoint::Unix(socket)]);
        ensure_images(&client, &["v1", "v2", "v3", "ends", "ends-later"]).await;
        Self {
            control: machines.control.clone(),
            machines,
            cluster: Cluster::new(client, Settings::read(|_| None)),
        }
    }

    pub(crate) fn lan(&self) -> &Lan {
        &self.machines.lan
    }

    /// Returns the connection of a new provider process.
    pub(crate) fn provider(&self, fleet: Option<&str>) -> Cluster {
        let client = Client::new(vec![Endpoint::Unix(self.machines.socket("apply", None))]);
        Cluster::new(
            client,
            Settings::read(|name| fleet.filter(|_| name == "fleet_project").map(str::to_owned)),
        )
    }

    pub(crate) fn apply(&self, spec: &AppSpec) -> Process {
        self.apply_as(spec, ApplyOptions::default())
    }

    /// Applies an app, which must succeed.
    pub(crate) async fn deploy(&self, app: &str, image: &str) {
        self.apply(&spec(app, image)).await.expect(app);
    }

    /// Applies an app with an image that exits, which must fail.
    pub(crate) async fn deploy_broken(&self, app: &str) {
        self.apply(&spec(app, "ends")).await.expect_err(app);
    }

    /// Applies an app and leaves the rollout to the agent, if there is one.
    pub(crate) async fn publish(&self, app: &str, image: &str) {
        let how = ApplyOptions {
            returns_at_once: true,
            ..ApplyOptions::default()
        };
        self.apply_as(&spec(app, image), how).await.expect(app);
    }

    pub(crate) fn apply_as(&self, spec: &AppSpec, how: ApplyOptions) -> Process {
        Self::apply_in(self.provider(how.fleet), spec.clone(), how)
    }

    /// Applies an app through `cluster`, which other applies may share.
    pub(crate) fn apply_in(cluster: Cluster, spec: AppSpec, how: ApplyOptions) -> Process {
        Box::pin(async move {
            let entry = store::read_fleet(&cluster).await?.app(&spec.name).entry;
            let password = |_| ("RESTIC_PASSWORD".to_owned(), Secret::new("correct horse"));
            let wanted = ApplyRequest {
                backup_secrets: spec.protection.backup.iter().map(password).collect(),
                declaration: json!(spec.image.reference.as_str()),
                spec,
                secrets: Default::default(),
                owner: "owner".to_owned(),
                is_new: entry.is_none_or(|entry| entry.created.is_none()),
                imported: Vec::new(),
                waits: !how.returns_at_once,
                agent_settings: how.agent_settings,
                needs: how.needs,
            };
            let applied = app::apply(
                &Context::new(&cluster, &Deadline::new(how.stop, seconds(1800))),
                wanted,
            )
            .await;
            applied.map(drop).map_err(|failed| failed.error)
        })
    }

    /// Returns the context of a new process of a person.
    pub(crate) fn person(&self) -> Context {
        Context::new(
            &self.provider(None),
            &Deadline::new(CancellationToken::new(), seconds(1800)),
        )
    }

    /// Returns the member of an app's only instance.
    pub(crate) fn member_of(&self, app: &str) -> String {
        let [only] = &self.instances_of(app)[..] else {
            panic!("{app} has the instances {:?}", self.describe(app));
        };
        only.member.clone()
    }

    /// Returns the first member that isn't `member`.
    pub(crate) fn other_than(&self, member: &str) -> String {
        self.control
            .members()
            .into_iter()
            .find(|one| one != member)
            .expect("another member")
    }

    /// Returns the history, each event as `subject: text (reason)`.
    pub(crate) async fn history(&self) -> String {
        let line = |event: &&domain_fleet::store::history::Event| {
            format!(
                "{}: {} ({})\n",
                event.subject,
                event.text,
                event.reason.as_deref().unwrap_or_default()
            )
        };
        self.fleet().await.events(None).iter().map(line).collect()
    }

    pub(crate) fn destroy(&self, app: &str) -> Process {
        let cluster = self.provider(None);
        let destroy = Destroy {
            app: app.to_owned(),
            owner: Some("owner".to_owned()),
            volumes: None,
            keeps_unfinished: false,
        };
        Box::pin(async move {
            app::destroy(
                &Context::new(
                    &cluster,
                    &Deadline::new(CancellationToken::new(), seconds(1800)),
                ),
                destroy,
            )
            .await
            .map(drop)
        })
    }

    /// Sends a request as an administrator, and panics if it fails.
    pub(crate) async fn ask(&self, line: &str, body: Value) -> Value {
        let answer = self.control.ask(line, &body).await;
        assert!(
            answer["type"] != "error" && answer["metadata"]["status"] != "Failure",
            "{line}: {answer}"
        );
        answer["metadata"].clone()
    }

    pub(crate) async fn power(&self, name: &str, action: &str) {
        self.ask(
            &format!("PUT /1.0/instances/{name}/state"),
            json!({ "action": action }),
        )
        .await;
    }

    pub(crate) async fn delete(&self, name: &str) {
        self.power(name, "stop").await;
        self.ask(&format!("DELETE /1.0/instances/{name}"), Value::Null)
            .await;
    }

    pub(crate) async fn hold(&self, app: &str, time: Option<Duration>) {
        hold::set(
            &self.cluster,
            &Hold::new(Some(app), "root@laptop", clock::now(), time),
        )
        .await
        .expect("a hold");
    }

    pub(crate) async fn unhold(&self) {
        hold::end(&self.cluster, &*self.fleet().await, |_| true)
            .await
            .expect("no hold");
    }

    /// Injects faults: from now on, `rule` chooses the outcome of each request that an agent or an apply sends.
    pub(crate) fn disturb(&self, rule: impl FnMut(&str, &str) -> Fate + Send + 'static) {
        self.machines.notes.lock().expect("notes").rule = Some(Box::new(rule));
    }

    /// From now on, each request whose request line starts with `prefix` has the outcome `fate`.
    pub(crate) fn disturb_all(&self, prefix: &'static str, fate: Fate) {
        self.disturb(move |_, line| {
            if line.starts_with(prefix) {
                fate
            } else {
                Fate::Answered
            }
        });
    }

    /// Empties the request log, and returns the logged requests with their senders.
    pub(crate) fn requests(&self) -> Vec<(String, String)> {
        core::mem::take(&mut self.machines.notes.lock().expect("notes").requests)
    }

    /// Empties the request log, and returns the requests in which an agent changed an instance other than its own.
    pub(crate) fn changes(&self) -> Vec<(String, String)> {
        let mut requests = self.requests();
        requests.retain(|(who, line)| {
            who != "apply"
                && !line.starts_with("GET")
                && line.contains("/instances")
                && !line.contains(who)
        });
        requests
    }

    /// Sleeps for `time` seconds, and asserts that no agent changed an instance.
    pub(crate) async fn expect_quiet(&self, time: u64) {
        self.requests();
        sleep(seconds(time)).await;
        assert_eq!(self.changes(), []);
    }

    /// Writes a record as a later release would.
    pub(crate) async fn store_record(&self, profile: &str, key: &str, record: &Value) {
        let body = json!({ "name": profile, "config": { key: record.to_string() } });
        self.ask("POST /1.0/profiles?project=homelab", body).await;
    }

    pub(crate) async fn delete_record(&self, profile: &str) {
        let line = format!("DELETE /1.0/profiles/{profile}?project=homelab");
        self.ask(&line, Value::Null).await;
    }

    pub(crate) fn instances(&self) -> Vec<Instance> {
        self.machines.instances()
    }

    pub(crate) fn instances_of(&self, app: &str) -> Vec<Instance> {
        self.machines
            .instances()
            .into_iter()
            .filter(|one| one.app == app)
            .collect()
    }

    /// Describes each instance of an app as `web-g0 v1`, or `web-g0 v1 off` if it is stopped.
    pub(crate) fn describe(&self, app: &str) -> Vec<String> {
        let show = |one: &Instance| {
            format!(
                "{} {}{}",
                one.name,
                one.image,
                if one.runs { "" } else { " off" }
            )
        };
        self.instances_of(app).iter().map(show).collect()
    }

    pub(crate) async fn fleet(&self) -> Arc<Fleet> {
        store::read_fleet(&self.cluster).await.expect("the fleet")
    }

    pub(crate) async fn acting(&self) -> Instance {
        let snapshot = snapshot::read_basic(&self.cluster).await.expect("a look");
        let name = snapshot
            .acting("default")
            .expect("an agent app")
            .expect("an acting agent")
            .name;
        self.instances_of("agent")
            .into_iter()
            .find(|one| one.name == name)
            .expect("its instance")
    }

    pub(crate) async fn report(&self) -> Report {
        report::for_fleet(
            &snapshot::read(&self.cluster)
                .await
                .expect("a look")
                .view("default"),
            None,
        )
    }

    pub(crate) async fn expect_reported(&self, text: &str) {
        let report = format!("{:#?}", self.report().await);
        assert!(report.contains(text), "{text} is not in {report}");
    }

    /// Waits until the status report has no problems. Panics after `time` seconds.
    pub(crate) async fn settles_within(&self, time: u64) {
        let began = Instant::now();
        while let [problem, ..] = &self.report().await.problems[..] {
            assert!(began.elapsed() < seconds(time), "{problem:#?}");
            sleep(seconds(time) / 8).await;
        }
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        let violation = self.machines.notes.lock().expect("notes").violations.pop();
        assert!(
            violation.is_none() || std::thread::panicking(),
            "too many copies: {violation:?}"
        );
    }
}

/// Runs a future in a new runtime with a paused clock.
pub(crate) fn play<T>(story: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build();
    runtime.expect("a runtime").block_on(story)
}

/// Sets the clock of the product and that of the server.
pub(crate) fn set_clocks(now: Moment) {
    clock::set(now);
    simulator::server::clock::set(jiff::Timestamp::from_millisecond(now.0).expect("a time"));
}
