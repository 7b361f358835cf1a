//! The `homelab_recovery` data source: the failed members, and what happens to their workloads.

use crate::diagnose;
use crate::session::Session;
use async_trait::async_trait;
use domain_fleet::view::FleetView;
use domain_protection::recovery::{self, Fate, Outlook};
use std::sync::Arc;
use tfplugin::{Attribute, Call, DataSource, Diagnostics, Schema, Value};

pub(crate) struct RecoverySource {
    session: Arc<Session>,
}

impl RecoverySource {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        Self { session }
    }
}

#[async_trait]
impl DataSource for RecoverySource {
    fn schema(&self) -> Schema {
        let text = |name: &str, what: &str| Attribute::string(name).computed().describe(what);
        let workload = [
            text("app", "The name of the app."),
            text("instance", "The name of the workload."),
            text(
                "fate",
                "What happens to the workload, such as `restarts on m1` or `waits: its disk is on m3`.",
            ),
        ];
        let member = [
            Attribute::bool("fenced")
                .computed()
                .describe("Whether the member is known to be switched off."),
            text(
                "next_step",
                "What a person should do, as `homelabctl status` says it.",
            ),
            Attribute::nested_list("workloads", workload)
                .computed()
                .describe("The member's workloads that are not replaced yet."),
        ];
        Schema::new(0, "Lists the members that have failed, the next step for each, and what happens to their workloads.")
            .attributes([Attribute::nested_map("failed_members", member).computed().describe("The members that Incus lists as Offline, by name.")])
    }

    async fn read(&self, mut config: Value, _call: &Call) -> (Value, Diagnostics) {
        let cluster = match self.session.cluster() {
            Ok(cluster) => cluster,
            Err(none) => return (Value::Null, none.diagnostic().into()),
        };
        match self.session.look(&cluster).await {
            Ok(snapshot) => {
                let view = snapshot.view(&cluster.project);
                let failed = view
                    .outages
                    .keys()
                    .map(|name| (name.clone(), failed_member(&view, name)));
                config.set_attr("failed_members", Value::Map(failed.collect()));
                (config, self.session.notices(&cluster).into_iter().collect())
            }
            Err(error) => (Value::Null, diagnose::cluster(&error).into()),
        }
    }
}

fn failed_member(view: &FleetView<'_>, name: &str) -> Value {
    let workloads = Outlook::of(view, name).workloads.into_iter();
    let workloads = workloads
        .filter(|(.., fate)| !matches!(fate, Fate::Stays(_)))
        .map(|(app, instance, fate)| {
            Value::object([
                ("app", app.into()),
                ("instance", instance.into()),
                ("fate", fate.to_string().into()),
            ])
        });
    Value::object([
        ("fenced", recovery::fence(view, name).is_some().into()),
        ("next_step", recovery::next_step(view, name).into()),
        ("workloads", Value::List(workloads.collect())),
    ])
}
