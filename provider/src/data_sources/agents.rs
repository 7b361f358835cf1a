//! `homelab_agents`: the agents of the fleet, which of them acts, and what is not as declared.
//!
//! It uses the look that the Reads of apps share, so it costs a plan no request.

use std::sync::Arc;

use async_trait::async_trait;
use domain::agent::report;
use reconcile::observe::snapshot::Look;
use tfplugin::{Attribute, Call, DataSource, Diagnostics, Schema, Type, Value};

use crate::diagnose;
use crate::session::Session;

// Model.

/// The data source `homelab_agents`.
pub(crate) struct AgentsSource {
    session: Arc<Session>,
}

impl AgentsSource {
    /// The agents of the fleet that this session is configured for.
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self { session }
    }
}

#[async_trait]
impl DataSource for AgentsSource {
    // Schema.

    fn schema(&self) -> Schema {
        let text = |name: &str, what: &str| Attribute::string(name).computed().describe(what);
        let agent = [
            text("instance", "The name of its container."),
            text("member", "The member that it runs on."),
            text(
                "image",
                "Its image, such as `homelab-agent/0.2.0`; null if the member does not answer.",
            ),
            text(
                "status",
                "The status of its container, as in `workloads` of `homelab_app`.",
            ),
            Attribute::bool("ready")
                .computed()
                .describe("Whether it has read the cluster since it started."),
        ];
        Schema::new(
            0,
            "The agents of the fleet, which of them acts, and what is not as declared.",
        )
        .attributes([
            Attribute::nested_list("agents", agent)
                .computed()
                .describe("The agents, by member. Empty if the fleet has no agent app."),
            text(
                "acting",
                "The member whose agent changes the cluster; null if no agent acts.",
            ),
            Attribute::list("problems", Type::String)
                .computed()
                .describe(
                    "What `homelabctl status` reports as not as declared, one sentence each.",
                ),
        ])
    }

    // Read.

    async fn read(&self, mut config: Value, _call: &Call) -> (Value, Diagnostics) {
        let cluster = match self.session.cluster() {
            Ok(cluster) => cluster,
            Err(none) => return (Value::Null, none.diagnostic().into()),
        };
        match self.session.look(&cluster).await {
            Ok(look) => {
                fill(&mut config, &look, &cluster.project);
                (config, self.session.notices(&cluster).into_iter().collect())
            }
            Err(error) => (Value::Null, diagnose::cluster(&error).into()),
        }
    }
}

fn fill(state: &mut Value, look: &Look, project: &str) {
    let seen = look
        .fleet
        .agent()
        .map(|(app, _)| look.app(app))
        .unwrap_or_default();
    let agents = seen.workloads.iter().map(|agent| {
        Value::object([
            ("instance", Value::from(&agent.name)),
            ("member", agent.place.machine().into()),
            (
                "image",
                Some(agent.image.as_str())
                    .filter(|image| !image.is_empty())
                    .into(),
            ),
            ("status", agent.status.word().into()),
            ("ready", seen.ready.contains(&agent.name).into()),
        ])
    });
    state.set_attr("agents", Value::List(agents.collect()));
    let acting = look.acting(project).and_then(Result::ok);
    state.set_attr(
        "acting",
        acting.as_ref().and_then(|agent| agent.place.machine()),
    );
    let problems = report::of(&look.view(project), None).problems;
    state.set_attr(
        "problems",
        Value::List(problems.into_iter().map(|one| one.what.into()).collect()),
    );
}
