//! Defines the fixed address of an exclusive app: an app whose old workload stops before the new one starts.

use std::net::Ipv4Addr;

use domain_spec::value::mac::Mac;
use serde::{Deserialize, Serialize};

use crate::observation::Link;

/// The address that an exclusive app keeps in all generations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FixedAddress {
    /// The name of the managed bridge that the address is on.
    pub network: String,
    pub ipv4: Ipv4Addr,
    pub hwaddr: Mac,
}

impl FixedAddress {
    /// Whether `link` is on the same network as `self` and has the same IP address or MAC address.
    pub fn collides(&self, link: &Link) -> bool {
        link.network == self.network
            && (link.fixed == Some(self.ipv4) || link.hwaddr == Some(self.hwaddr))
    }
}
