//! What a macvlan or ipvlan network says about the LAN.

use std::net::Ipv4Addr;

use crate::compose::context::Context;
use crate::compose::text::Text;
use crate::report::Result;
use crate::yaml::Node;

#[derive(Default)]
pub(in crate::compose::network) struct Segment {
    /// The interface of the Docker host.
    pub(super) parent: Option<Text>,
    pools: Vec<Pool>,
}

/// An entry of `ipam.config`.
pub(super) struct Pool {
    pub(super) subnet: Text,
    pub(super) gateway: Option<Text>,
}

/// No LAN has more, and each app searches them.
const MAX_POOLS: usize = 64;

impl Segment {
    pub(in crate::compose::network) fn read(
        network: &Node,
        context: &mut Context<'_>,
    ) -> Result<Self> {
        let mut text = |node: Option<&Node>| node.map(|node| context.text(node)).transpose();
        let parent = text(network.get("driver_opts").and_then(|all| all.get("parent")))?;
        let config = network.get("ipam").and_then(|ipam| ipam.get("config"));
        let config = config.map(Node::items).transpose()?.unwrap_or_default();
        if config.len() > MAX_POOLS {
            return Err(network.error(format!(
                "The network has more than the limit of {MAX_POOLS} subnets."
            )));
        }
        let mut pools = Vec::new();
        for pool in config {
            let gateway = text(pool.get("gateway"))?;
            pools.extend(text(pool.get("subnet"))?.map(|subnet| Pool { subnet, gateway }));
        }
        Ok(Self { parent, pools })
    }

    /// Writes `PARENT,SUBNET,GATEWAY,SUBNET,…` for other projects. An unknown value is empty.
    pub(in crate::compose::network) fn encode(&self) -> String {
        let pools = self
            .pools
            .iter()
            .flat_map(|pool| [Some(&pool.subnet), pool.gateway.as_ref()]);
        let values = [self.parent.as_ref()].into_iter().chain(pools);
        Vec::from_iter(values.map(|one| one.and_then(Text::known).unwrap_or_default())).join(",")
    }

    pub(in crate::compose::network) fn decode(text: &str) -> Self {
        let mut values = text
            .split(',')
            .map(|one| (!one.is_empty()).then(|| Text::from(one)));
        let (parent, mut pools) = (values.next().flatten(), Vec::new());
        while let Some((subnet, gateway)) = values.next().zip(values.next()) {
            pools.extend(subnet.map(|subnet| Pool { subnet, gateway }));
        }
        Self { parent, pools }
    }

    /// Returns the 20 of the parent `eth0.20`.
    pub(super) fn vlan(&self) -> Option<u16> {
        self.parent
            .as_ref()?
            .as_str()
            .rsplit_once('.')?
            .1
            .parse()
            .ok()
    }

    /// Returns the pool that has `address`, or else the first one of IPv4.
    pub(super) fn ipv4_pool(&self, address: &Text) -> Option<&Pool> {
        let mut pools = self.pools.iter().filter(|pool| !pool.is_ipv6());
        let exact = pools
            .clone()
            .find(|pool| pool.contains(address) == Some(true));
        exact.or(pools.next())
    }

    pub(super) fn ipv6_pool(&self) -> Option<&Pool> {
        self.pools.iter().find(|pool| pool.is_ipv6())
    }
}

impl Pool {
    fn is_ipv6(&self) -> bool {
        self.subnet.as_str().contains(':')
    }

    /// Returns `None` unless both are known values of IPv4.
    fn contains(&self, address: &Text) -> Option<bool> {
        let bits = |text: &str| text.parse().ok().map(Ipv4Addr::to_bits);
        let (start, prefix) = self.subnet.as_str().split_once('/')?;
        Some((bits(start)? ^ bits(address.as_str())?).leading_zeros() >= prefix.parse().ok()?)
    }
}
