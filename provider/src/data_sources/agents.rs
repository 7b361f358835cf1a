//! The `homelab_agents` data source: lists the fleet's agents, the acting agent and the current problems. It reuses the
//! snapshot that app refreshes share, so it adds no request to a plan.

use std::sync::Arc;

use async_trait::async_trait;
use domain_automation::agent::report;
use reconcile::snapshot::Snapshot;
use tfplugin::{Attribute, Call, DataSource, Diagnostics, Schema, Type, Value};

use crate::diagnose;
use crate::session::Session;

pub(crate) struct AgentsSource {
    session: Arc<Session>,
}

impl AgentsSource {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self { session }
    }
}

#[async_trait]
impl DataSource for AgentsSource {
    fn schema(&self) -> Schema {
        let text = |name: &str, what: &str| Attribute::string(name).computed().describe(what);
        let agent = [
            text("instance", "The name of the agent's container."),
            text("member", "The member that the agent runs on."),
            text(
                "image",
                "The agent's image, such as `homelab-agent/0.2.0`; null if the member does not answer.",
            ),
            text(
                "status",
                "The status of the agent's container, with the same values as in `workloads` of `homelab_app`.",
            ),
            Attribute::bool("ready")
                .computed()
                .describe("Whether the agent has read the cluster's state since it started."),
        ];
        Schema::new(
            0,
            "Lists the fleet's agents, shows which one is active, and reports where the cluster differs from the \
             configuration.",
        )
        .attributes([
            Attribute::nested_list("agents", agent)
                .computed()
                .describe("The agents, one per member. Empty if the fleet has no agent app."),
            text(
                "acting",
                "The member of the acting agent, which is the only one that changes the cluster. Null if no agent is \
                 active.",
            ),
            Attribute::list("problems", Type::String)
                .computed()
                .describe(
                    "The problems that `homelabctl status` reports, one sentence each.",
                ),
        ])
    }

    async fn read(&self, mut config: Value, _call: &Call) -> (Value, Diagnostics) {
        let cluster = match self.session.cluster() {
            Ok(cluster) => cluster,
            Err(none) => return (Value::Null, none.diagnostic().into()),
        };
        match self.session.look(&cluster).await {
            Ok(snapshot) => {
                fill(&mut config, &snapshot, &cluster.project);
                (config, self.session.notices(&cluster).into_iter().collect())
            }
            Err(error) => (Value::Null, diagnose::cluster(&error).into()),
        }
    }
}

fn fill(state: &mut Value, snapshot: &Snapshot, project: &str) {
    let observation = snapshot
        .fleet
        .agent()
        .map(|(app, _)| snapshot.app(app))
        .unwrap_or_default();
    let agents = observation.workloads.iter().map(|agent| {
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
            ("ready", observation.ready.contains(&agent.name).into()),
        ])
    });
    state.set_attr("agents", Value::List(agents.collect()));
    let acting = snapshot.acting(project).and_then(Result::ok);
    state.set_attr(
        "acting",
        acting.as_ref().and_then(|agent| agent.place.machine()),
    );
    let problems =
        report::complete(&snapshot.view(project), &snapshot.volume_findings(project)).problems;
    state.set_attr(
        "problems",
        Value::List(problems.into_iter().map(|one| one.summary.into()).collect()),
    );
}
