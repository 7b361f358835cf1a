//! Checks an app or a job against its stack in the cluster, if this configuration doesn't declare that stack.

use domain_workloads::stack::apps;
use tfplugin::{Diagnostics, Value};

use super::look;
use crate::diagnose;
use crate::planned::stacks::part;
use crate::session::Session;

pub(crate) async fn check(session: &Session, config: &Value) -> Diagnostics {
    let check = async {
        let part = part(config).filter(|part| !session.stacks.has(&part.stack))?;
        let (cluster, look) = look(session).await?;
        Some(
            match apps::find(&look.fleet, &part.stack, &cluster.project) {
                Ok(stack) => part.check(Some(stack), &[]),
                Err(issue) => vec![issue],
            },
        )
    };
    diagnose::issues(&check.await.unwrap_or_default())
}
