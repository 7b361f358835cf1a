//! Tests that each invariant detects its fault. Each test pairs a bad history with a similar good one.

use std::collections::BTreeMap;
use std::time::Duration;

use domain_spec::app::key;
use serde_json::{Value, json};
use tokio::time::advance;

use crate::declared::spec;
use crate::invariants::{Judge, Judged};
use crate::seen::Instance;
use crate::story::{GOOD, Kind, Setup};

/// A wait that exceeds the `min_healthy_time` of the test apps.
const WINDOW: Duration = Duration::from_secs(6);

/// The `Judge` under test, and the network forwards (as JSON) that the next call of `see` shows to it.
struct History(Judge, Value);

impl History {
    /// Starts a history in which two replicas are declared.
    fn new(kind: Kind) -> Self {
        let mut judge = Judge::new(&spec(kind, Setup::Plain, Setup::Plain.wish(GOOD[0], 2)));
        judge.replicas = Some(2);
        Self(judge, json!([]))
    }

    /// Shows the judge a list of instances. `"0 1"` is replica 0 in generation 1, stopped, and `"0 1+"` is the same
    /// instance running. Any other text is the name of an instance that doesn't belong to the app.
    fn see(&mut self, instances: &[&str]) -> Judged {
        let seen = instances.iter().map(|text| {
            let one = instance(text);
            (one.name.clone(), one)
        });
        let judged = self.0.see(
            seen.collect(),
            serde_json::from_value(self.1.clone()).expect("forwards"),
        );
        self.0.note_what_serves();
        judged
    }

    /// Shows `instances` to the `Judge` twice, `WINDOW` apart, so that they count as healthy.
    async fn serve(&mut self, instances: &[&str]) {
        self.see(instances).expect("a good beginning");
        advance(WINDOW).await;
        self.see(instances).expect("a good beginning");
    }

    /// Replaces all forwards with one on member `m1`, which has an entry for port 53 for each of `workloads`.
    fn forward(&mut self, workloads: &[&str]) -> &mut Self {
        let port = |name: &&str| {
            let description = format!(
                "homelab service default/{} {name}",
                name.split('-').next().expect("an app")
            );
            json!({ "description": description, "listen_port": "53", "target_address": format!("ip of {name}") })
        };
        self.1 = json!([{ "location": "m1", "config": {}, "ports": Vec::from_iter(workloads.iter().map(port)) }]);
        self
    }

    /// Returns a history with one volume of size 1 on `m1`.
    fn with_volume(name: &str) -> Self {
        let mut history = Self::new(Kind::Exclusive);
        let config = json!({ key::APP: "web", key::MEMBER: "0", "size": "1" });
        let volumes = json!([{ "name": name, "location": "m1", "config": config }]);
        history.0.volumes = serde_json::from_value(volumes).expect("volumes");
        history
    }

    fn record(&mut self, decided: &[&str]) {
        let rollout_record = json!({ "decided": decided }).to_string();
        let record =
            json!({ "name": "work.web.r1", "config": { "user.homelab-ops.work": rollout_record } });
        let line = "POST /1.0/profiles?project=homelab";
        self.0.note_record('A', line, &record, 201);
    }

    fn ask(&mut self, line: &str, body: &Value) -> Judged {
        self.0.check_request('A', line, body)
    }

    /// Shows the judge a rollout that records the step "create generation" and then sends the create request.
    fn create(&mut self, replica: u32, generation: u64) -> Judged {
        self.record(&[&format!(
            "replica {replica}: create generation {generation}"
        )]);
        let made = instance(&format!("{replica} {generation}"));
        let body = json!({ "name": made.name, "config": made.config });
        self.ask("POST /1.0/instances?target=m1", &body)
    }
}

fn instance(text: &str) -> Instance {
    let runs = text.ends_with('+');
    let words: Vec<&str> = text.trim_end_matches('+').split(' ').collect();
    let (name, config) = match words.as_slice() {
        [replica, generation] => {
            let keys = [
                (key::APP, "web"),
                (key::MEMBER, *replica),
                (key::GENERATION, *generation),
                (key::IMAGE, GOOD[0]),
                (key::HEALTHY_SINCE, "2027-01-15T08:00:00Z"),
            ];
            let keys = keys.map(|(key, value)| (key.to_owned(), value.to_owned()));
            (format!("web-{replica}-g{generation}"), keys.into())
        }
        _ => (text.to_owned(), BTreeMap::new()),
    };
    let devices = json!({
        "eth0": { "ipv4.address": format!("ip of {name}") }, "data": { "source": format!("web-{}-data", words[0]) },
    });
    Instance {
        location: "m1".to_owned(),
        devices: serde_json::from_value(devices).expect("devices"),
        name,
        status: if runs { "Running" } else { "Stopped" }.to_owned(),
        last_used_at: String::new(),
        config,
    }
}

#[track_caller]
fn found(bad: Judged, invariant: &str, good: Judged) {
    let found = bad.map_err(|violation| violation.invariant);
    assert_eq!(found, Err(invariant));
    assert_eq!(good, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_workload_deleted_before_its_successor_is_healthy_is_found() {
    let end = async |after: Duration| {
        let mut history = History::new(Kind::Stateless);
        history.serve(&["0 0+"]).await;
        history.see(&["0 0+", "0 1+"]).expect("a candidate");
        advance(after).await;
        history.see(&["0 1+"])
    };
    let bad = end(Duration::from_secs(1)).await;
    let good = end(WINDOW).await;
    found(bad, "what_serves_goes_only_for_a_proven_successor", good);
}

#[tokio::test(start_paused = true)]
async fn two_running_exclusive_workloads_are_found() {
    let mut without_volume = instance("0 1+");
    without_volume.devices.clear();
    let both = [instance("0 0+"), without_volume].map(|one| (one.name.clone(), one));
    let bad = History::new(Kind::Exclusive).0.see(both.into(), Vec::new());
    let good = History::new(Kind::Exclusive).see(&["0 0", "0 1+"]);
    found(bad, "only_one_runs_where_only_one_may", good);
}

#[tokio::test(start_paused = true)]
async fn two_replicas_that_are_down_at_once_are_found() {
    let mut history = History::new(Kind::Exclusive);
    history.serve(&["0 0+", "1 0+"]).await;
    let good = history.see(&["0 0", "1 0+"]);
    let bad = history.see(&["0 0", "1 0"]);
    found(bad, "one_replica_is_down_at_a_time", good);
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_beside_a_trial_is_found() {
    let mut history = History::new(Kind::Stateless);
    history.serve(&["0 0+", "1 0+"]).await;
    history.see(&["0 0+", "0 1+", "1 0+"]).expect("a candidate");
    let bad = history.create(1, 1);
    advance(WINDOW).await;
    history.see(&["0 1+", "1 0+"]).expect("a successor");
    let good = history.create(1, 1);
    found(bad, "replicas_are_upgraded_one_at_a_time", good);
}

#[tokio::test(start_paused = true)]
async fn a_generation_that_is_used_again_is_found() {
    let mut history = History::new(Kind::Stateless);
    history.see(&["0 3"]).expect("a failed one");
    history.see(&[]).expect("it is removed");
    let bad = history.create(0, 3);
    let good = history.create(0, 4);
    found(bad, "a_generation_never_goes_down", good);
}

#[tokio::test(start_paused = true)]
async fn a_change_before_its_record_is_found() {
    let mut history = History::new(Kind::Stateless);
    history.see(&["0 0+"]).expect("one workload");
    let line = "DELETE /1.0/instances/web-0-g0";
    let bad = history.ask(line, &Value::Null);
    history.record(&["replica 0: remove generation 0"]);
    let good = history.ask(line, &Value::Null);
    found(bad, "what_is_done_was_recorded_first", good);
}

#[tokio::test(start_paused = true)]
async fn a_change_of_a_foreign_instance_is_found() {
    let mut history = History::new(Kind::Stateless);
    history.see(&["other", "0 0"]).expect("two instances");
    history.record(&["replica 0: remove generation 0"]);
    let bad = history.ask("DELETE /1.0/instances/other", &Value::Null);
    let good = history.ask("DELETE /1.0/instances/web-0-g0", &Value::Null);
    found(bad, "nothing_of_others_is_touched", good);
}

#[tokio::test(start_paused = true)]
async fn an_end_that_is_not_as_declared_is_found() {
    let mut history = History::new(Kind::Stateless);
    history.see(&["0 0+", "1 0+", "1 1+"]).expect("three");
    let bad = history.0.it_is_as_declared(GOOD[0], 2);
    history.see(&["0 0+", "1 1+"]).expect("two");
    let good = history.0.it_is_as_declared(GOOD[0], 2);
    found(bad, "it_is_as_declared", good);
}

#[tokio::test(start_paused = true)]
async fn a_step_that_no_plan_has_shown_is_found() {
    let mut history = History::new(Kind::Stateless);
    history.record(&["replica 0: create generation 1", "web-0-g0: healthy"]);
    let bad = history.0.a_plan_tells_what_is_done(&[]);
    let planned = ["replica 0: create generation 1".to_owned()];
    let good = history.0.a_plan_tells_what_is_done(&planned);
    found(bad, "a_plan_tells_what_is_done", good);
}

#[tokio::test(start_paused = true)]
async fn faults_of_forwards_are_found() {
    let serving = async || {
        let mut history = History::new(Kind::Stateless);
        history
            .forward(&["db-g0", "web-0-g0"])
            .serve(&["0 0+"])
            .await;
        history.see(&["0 0+", "0 1+"]).expect("a candidate");
        history.record(&["replica 0: remove generation 0"]);
        history
    };
    let (both, switched) = (["0 0+", "0 1+"], ["db-g0", "web-0-g1"]);
    let (stop, body) = (
        "PUT /1.0/instances/web-0-g0/state",
        json!({ "action": "stop" }),
    );
    let mut good = serving().await;
    advance(WINDOW).await;

    let bad = serving().await.forward(&switched).see(&both);
    found(
        bad,
        "traffic_moves_only_to_a_proven_workload",
        good.forward(&switched).see(&both),
    );
    let bad = serving().await.ask(stop, &body);
    found(bad, "traffic_leaves_before_a_stop", good.ask(stop, &body));
    let bad = serving().await.see(&["0 1+"]);
    found(
        bad,
        "no_forward_leads_to_a_deleted_workload",
        good.see(&["0 1+"]),
    );
    for port in [None, Some(80)] {
        let bad = good.0.forwards_are_as_declared(port);
        found(
            bad,
            "forwards_are_as_declared",
            good.0.forwards_are_as_declared(Some(53)),
        );
    }
    let bad = serving().await.forward(&["web-0-g0"]).see(&both);
    found(
        bad,
        "ports_of_other_apps_stay",
        good.forward(&["db-g0"]).see(&both),
    );

    let put = "PUT /1.0/networks/incusbr0/forwards/192.0.2.1";
    let bad = good.ask(put, &Value::Null);
    good.record(&["service: update the network forwards"]);
    found(
        bad,
        "a_forward_change_was_recorded_first",
        good.ask(put, &Value::Null),
    );
}

#[tokio::test(start_paused = true)]
async fn faults_of_volumes_and_stacks_are_found() {
    let mut history = History::with_volume("web-0-data");
    let bad = history.see(&["0 0+", "0 1+"]);
    found(bad, "a_volume_has_one_running_user", history.see(&["0 1+"]));
    let [bad, good] = [2, 1].map(|size| history.0.volumes_are_as_declared(size));
    found(bad, "volumes_are_as_declared", good);

    let volumes = "/1.0/storage-pools/local/volumes/custom";
    let body = json!({ "name": "web-0-data", "config": { key::APP: "web", key::MEMBER: "0" } });
    let [bad, good] =
        ["m2", "m1"].map(|at| history.ask(&format!("POST {volumes}?target={at}"), &body));
    found(bad, "a_replica_gets_no_second_volume", good);
    let [bad, good] = ["web-0-data", "homelab.retired.1.0"]
        .map(|name| history.ask(&format!("DELETE {volumes}/{name}"), &Value::Null));
    found(bad, "a_volume_is_deleted_only_on_request", good);
    let (rename, body) = (
        format!("POST {volumes}/web-0-data"),
        json!({ "name": "homelab.retired.1.0" }),
    );
    let bad = history.ask(&rename, &body);
    history.0.may_delete_volumes.insert('A');
    found(
        bad,
        "a_volume_is_deleted_only_on_request",
        history.ask(&rename, &body),
    );

    let mut history = History::with_volume("stack.feeds.files");
    let good = history.create(0, 0);
    history.0.volumes[0].location = "m2".to_owned();
    found(history.create(0, 0), "a_stack_stays_on_one_member", good);
}
