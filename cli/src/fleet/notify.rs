//! `homelabctl notify-test`: sends one notification.

use reconcile::cluster::Cluster;
use reconcile::notify;

use super::Result;

pub(super) async fn test(cluster: &Cluster) -> Result<String> {
    let sent = Box::pin(notify::request_test(cluster)).await;
    let (agent, format) = sent.map_err(|error| error.describe().replace(char::is_control, " "))?;
    let format = serde_json::to_string(&format)?;
    Ok(format!(
        "Agent {agent} has sent a message, and the receiver has accepted it.\n\
         It has the format {format}. If it is hard to read, set `notify_wo.format`, and raise `notify_wo_version`."
    ))
}
