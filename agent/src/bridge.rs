//! Connects the agent to the agents' own bridge, through which it reaches workloads and servers. The acting agent
//! creates the bridge when the first app needs it. The agent listens on nothing there.
//!
//! Nothing else waits for this: without the bridge, the agent repairs apps as usual, and their health is unknown.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use domain_fleet::observation::MemberStatus;
use domain_fleet::view::RESYNC_INTERVAL;
use domain_spec::app::agent::BRIDGE_NIC;
use domain_workloads::service::bridge::{AgentAddress, agent_config, missing_dns};
use reconcile::context::nic::Nic;
use reconcile::devices::agent;
use reconcile::service::bridge;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::health::Observed;
use crate::{BoxError, netlink};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// The pause after the first failure. It doubles up to [`RESYNC_INTERVAL`].
const FIRST_PAUSE: Duration = Duration::from_secs(1);

const RESOLV_CONF: &str = "/etc/resolv.conf";

const HEADER: &str = "# Written by homelab-agent.\n";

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
        if observed.needs_dns && !nic.has_dns() && nic.error().is_none() && !is_broken {
            set_up_dns(&nic, &observed).await;
        }
        if !observed.needs_network || nic.error().is_none() && !is_broken {
            continue;
        }
        let connected = timeout(CONNECT_TIMEOUT, Box::pin(connect(&observed, is_broken))).await;
        match connected.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(true) => { nic.set_error(None); if observed.needs_dns { set_up_dns(&nic, &observed).await; } }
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

/// Makes the bridge's DNS server the agent's resolver. The next pass repeats a failure.
async fn set_up_dns(nic: &Nic, observed: &Observed) {
    let Observed {
        cluster, own, app, ..
    } = observed;
    let setting_up = async {
        let bridge = bridge::get(cluster, app)
            .await?
            .ok_or("the bridge is gone")?;
        let change = missing_dns(&bridge.config);
        if let Some(change) = change.as_ref().filter(|_| observed.is_acting) {
            bridge::patch(cluster, &bridge, change).await?;
        }
        let gateway = AgentAddress::new(&bridge.config, own.generation)
            .ok_or("the bridge has no IPv4 subnet")?
            .gateway;
        let text = format!("nameserver {gateway}\n");
        // A file that the user has declared in `files` stays.
        let current = fs::read_to_string(RESOLV_CONF).unwrap_or_default();
        if current.is_empty() || current.starts_with(HEADER) && !current.ends_with(&text) {
            fs::create_dir_all("/etc")?;
            fs::write(RESOLV_CONF, format!("{HEADER}{text}"))?;
        }
        Ok::<_, BoxError>(change.is_none() || observed.is_acting)
    };
    match timeout(CONNECT_TIMEOUT, Box::pin(setting_up))
        .await
        .unwrap_or_else(|elapsed| Err(elapsed.into()))
    {
        Ok(true) => nic.set_has_dns(),
        Ok(false) => {}
        Err(error) => {
            tracing::warn!("could not set up DNS on the agents' bridge, retrying: {error}")
        }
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
        agent::remove(cluster, own, |name| name == BRIDGE_NIC).await?;
        // `parent` also works in a project that has networks of its own.
        let nic = [
            ("type", "nic"),
            ("nictype", "bridged"),
            ("parent", &bridge.name),
            ("name", BRIDGE_NIC),
        ];
        agent::add(cluster, own, BRIDGE_NIC, &nic).await?;
    }
    netlink::configure(&netlink::up(BRIDGE_NIC)?, address)?;
    tracing::info!(
        "this agent checks workloads through the bridge {}",
        bridge.name
    );
    Ok(true)
}
