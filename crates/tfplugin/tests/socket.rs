//! Runs the toy provider as a process and calls it over its socket, as OpenTofu does. Covers behaviour that needs a
//! real process: connections, shutdown and the whole resource lifecycle.

#![allow(clippy::expect_used, reason = "tests may panic on unexpected errors")]

#[path = "socket/ending.rs"]
mod ending;
#[path = "socket/faults.rs"]
mod faults;
#[path = "socket/modern.rs"]
mod modern;
#[path = "socket/moments.rs"]
mod moments;
#[path = "socket/walk.rs"]
mod walk;

use tfplugin::testing::{ApplyRequest, Client, Host, Launch, PlanRequest};
use tfplugin::{Applied, Value};

/// A running toy provider with its own temporary folder.
struct Toy {
    host: Host,
    folder: tempfile::TempDir,
}

fn launch() -> Launch {
    // Some tests inspect the log.
    Launch::new(env!("CARGO_BIN_EXE_tfplugin-toy")).with("TF_LOG", "info")
}

impl Toy {
    async fn start() -> Toy {
        Toy::start_with(launch()).await
    }

    async fn start_with(launch: Launch) -> Toy {
        let folder = tempfile::tempdir().expect("a folder");
        let host = launch.start().await.expect("a running provider");
        let config = Value::object([("folder", folder.path().to_str().into())]);
        let said = host.client().configure(config).await.expect("a response");
        assert!(said.is_empty(), "{said:?}");
        Toy { host, folder }
    }

    fn client(&self) -> Client {
        self.host.client()
    }

    fn has_box(&self, name: &str) -> bool {
        self.folder.path().join(name).exists()
    }
}

fn a_box(name: &str) -> Value {
    Value::object([("name", name.into())])
}

/// Returns the configuration of a `toy_box` resource that takes a minute to create.
fn slow_box(name: &str) -> Value {
    box_of_work(name, "1m")
}

fn box_of_work(name: &str, work_time: &str) -> Value {
    Value::object([("name", name.into()), ("work_time", work_time.into())])
}

/// Plans and applies a configuration as OpenTofu does.
async fn apply(client: &Client, config: Value, prior: &Applied) -> Applied {
    let request = PlanRequest {
        proposed: propose(&config, &prior.state),
        config: config.clone(),
        prior: prior.state.clone(),
        private: prior.private.clone(),
    };
    let planned = client.plan("toy_box", request).await.expect("a plan");
    assert!(
        !planned.diagnostics.has_errors(),
        "{:?}",
        planned.diagnostics
    );
    let prior = prior.state.clone();
    let request = ApplyRequest {
        config,
        prior,
        planned: planned.state,
        private: planned.private,
    };
    client.apply("toy_box", request).await.expect("a response")
}

/// Builds the proposed state: the configuration plus the prior values of the computed attributes.
fn propose(config: &Value, prior: &Value) -> Value {
    let mut proposed = config.clone();
    for computed in ["id", "revision", "colour", "locked"] {
        if !config.is_null() && config.attr(computed).is_null() {
            proposed.set_attr(computed, prior.attr(computed).clone());
        }
    }
    proposed
}

fn nothing() -> Applied {
    Applied::new(Value::Null)
}
