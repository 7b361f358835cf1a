//! Connects the agent to the agents' own bridge, through which it checks workloads and endpoints. The acting agent
//! creates the bridge when the first app needs it. The agent listens on nothing there.
//!
//! Nothing else waits for this: without the bridge, the agent repairs apps as usual, and their health is unknown.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use domain::agent::RESYNC_INTERVAL;
use domain::app::observation::MemberStatus;
use domain::app::spec::agent::BRIDGE_NIC;
use domain::service::bridge::{AgentAddress, agent_config};
use reconcile::agent::{Nic, devices};
use reconcile::service::bridge;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::health::Observed;
use crate::{BoxError, netlink};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// The pause after the first failure. It doubles up to [`RESYNC_INTERVAL`].
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// Checks the NIC after each pass, and connects it if necessary.
pub(crate) async fn keep_connected(
    nic: Arc<Nic>,
    mut updates: watch::Receiver<Option<Observed>>,
) -> Option<()> {
    let mut pause = FIRST_PAUSE;
    loop {
        updates.changed().await.ok()?;
        let observed = updates.borrow_and_update().clone()?;
        let is_broken = nic.error().is_none() && !is_working();
        if !observed.needs_network || nic.error().is_none() && !is_broken {
            continue;
        }
        let connected = timeout(CONNECT_TIMEOUT, Box::pin(connect(&observed, is_broken))).await;
        match connected.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(true) => nic.set_error(None),
            Ok(false) => nic.set_error(Some("the agents have no bridge yet; Incus creates one only while all members are online".to_owned())),
            Err(error) => {
                if pause == FIRST_PAUSE {
                    tracing::warn!("could not connect to the agents' bridge, retrying: {error}");
                }
                nic.set_error(Some(format!("the agent has no network: {error}")));
                sleep(pause).await;
                pause = RESYNC_INTERVAL.min(pause * 2);
                updates.mark_changed();
                continue;
            }
        }
        pause = FIRST_PAUSE;
    }
}

/// Whether the NIC exists, and its gateway has answered the last ARP request.
fn is_working() -> bool {
    let neighbours = fs::read_to_string("/proc/net/arp").unwrap_or_default();
    let is_silent =
        |line: &str| line.ends_with(BRIDGE_NIC) && line.split_whitespace().nth(2) == Some("0x0");
    netlink::find(BRIDGE_NIC).is_some() && !neighbours.lines().any(is_silent)
}

/// Returns `false` if the bridge doesn't exist, and this agent can't create it now.
async fn connect(observed: &Observed, is_broken: bool) -> Result<bool, BoxError> {
    let Observed {
        cluster,
        own,
        app,
        members,
        ..
    } = observed;
    if observed.is_acting
        && members
            .iter()
            .all(|member| member.status != MemberStatus::Offline)
    {
        bridge::create(cluster, app, &agent_config(), members).await?;
    }
    let Some(bridge) = bridge::get(cluster, app).await? else {
        return Ok(false);
    };
    let address = AgentAddress::new(&bridge.config, own.generation);
    let address =
        address.ok_or_else(|| format!("the bridge {} has no IPv4 subnet", bridge.name))?;
    if is_broken || netlink::find(BRIDGE_NIC).is_none() {
        devices::remove(cluster, own, |name| name == BRIDGE_NIC).await?;
        // `parent` also works in a project that has networks of its own.
        let nic = [
            ("type", "nic"),
            ("nictype", "bridged"),
            ("parent", &bridge.name),
            ("name", BRIDGE_NIC),
        ];
        devices::add(cluster, own, BRIDGE_NIC, &nic).await?;
    }
    netlink::configure(&netlink::up(BRIDGE_NIC)?, address)?;
    tracing::info!(
        "this agent checks workloads through the bridge {}",
        bridge.name
    );
    Ok(true)
}
