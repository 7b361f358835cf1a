//! Histories that must not happen, shown to the judge: each invariant finds what it is there for.
//!
//! Beside each stands a history that differs in one thing and is good.

use std::collections::BTreeMap;
use std::time::Duration;

use domain::app::spec::key;
use serde_json::{Value, json};
use tokio::time::advance;

use crate::declared::spec;
use crate::invariants::{Judge, Judged};
use crate::seen::Seen;
use crate::story::{GOOD, Kind, Wish};

/// Longer than the health window of the stories.
const WINDOW: Duration = Duration::from_secs(6);

struct History(Judge);

impl History {
    /// Two replicas are declared.
    fn new(kind: Kind) -> Self {
        let wish = Wish {
            image: GOOD[0],
            replicas: 2,
        };
        let mut judge = Judge::new(&spec(kind, wish));
        judge.replicas = Some(2);
        Self(judge)
    }

    /// The instances as `replica generation`, with `+` if they run. A name of another kind is an instance of somebody else.
    fn see(&mut self, instances: &[&str]) -> Judged {
        let seen = instances.iter().map(|text| {
            let one = instance(text);
            (one.name.clone(), one)
        });
        let judged = self.0.see(seen.collect());
        self.0.note_what_serves();
        judged
    }

    /// The same for longer than the health window.
    async fn serve(&mut self, instances: &[&str]) {
        self.see(instances).expect("a good beginning");
        advance(WINDOW).await;
        self.see(instances).expect("a good beginning");
    }

    fn record(&mut self, decided: &[&str]) {
        let work = json!({ "decided": decided }).to_string();
        let record = json!({ "name": "work.web.r1", "config": { "user.homelab-ops.work": work } });
        let line = "POST /1.0/profiles?project=homelab";
        self.0.hear_of_record('A', line, &record, 201);
    }

    fn ask(&mut self, line: &str, body: &Value) -> Judged {
        self.0.of_request('A', line, body)
    }

    /// Records and sends the create of this generation.
    fn create(&mut self, replica: u32, generation: u64) -> Judged {
        self.record(&[&format!(
            "replica {replica}: create generation {generation}"
        )]);
        let made = instance(&format!("{replica} {generation}"));
        let body = json!({ "name": made.name, "config": made.config });
        self.ask("POST /1.0/instances", &body)
    }
}

fn instance(text: &str) -> Seen {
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
    Seen {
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
async fn a_workload_that_goes_before_its_successor_is_proven_is_found() {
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
async fn a_second_workload_where_only_one_may_run_is_found() {
    let bad = History::new(Kind::Exclusive).see(&["0 0+", "0 1+"]);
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
async fn a_change_of_what_is_not_ours_is_found() {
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
