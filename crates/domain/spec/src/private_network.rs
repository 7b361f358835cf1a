//! Validates the attributes of `homelab_private_network`, a network across all members on which apps reach each other
//! by name.

use core::ops::RangeInclusive;

use ipnet::Ipv4Net;
use serde::Deserialize;

use crate::app::declared::SpecError;
use crate::value::given::Given;
use crate::value::issue::{Issue, attribute};
use crate::value::name;

const PREFIX_LENGTHS: RangeInclusive<u8> = 16..=28;
const MTUS: RangeInclusive<u32> = 1280..=9000;

/// The validated spec of a private network. The provider chooses the values that are `None` during the apply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NetworkSpec {
    pub name: String,
    pub cidr: Option<Ipv4Net>,
    pub mtu: Option<u32>,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct DeclaredNetwork {
    pub name: Given<String>,
    pub cidr: Given<String>,
    pub mtu: Given<u64>,
}

impl DeclaredNetwork {
    pub fn spec(&self) -> Result<NetworkSpec, SpecError> {
        let name = self.name.known().cloned();
        let mut issues = Vec::from_iter(
            name.iter()
                .filter_map(|text| name::issue(attribute("name"), "private network", text)),
        );
        let cidr = self
            .cidr
            .optional(|text| read_cidr(text).map_err(|issue| issues.push(issue)).ok());
        let mtu = self
            .mtu
            .optional(|number| read_mtu(*number).map_err(|issue| issues.push(issue)).ok());
        match (name, cidr, mtu) {
            _ if !issues.is_empty() => Err(SpecError::Refused(issues)),
            (Some(name), Some(cidr), Some(mtu)) => Ok(NetworkSpec { name, cidr, mtu }),
            _ => Err(SpecError::Unknown),
        }
    }
}

fn read_cidr(text: &str) -> Result<Ipv4Net, Issue> {
    let detail = match text.parse::<Ipv4Net>() {
        Ok(cidr) if cidr.addr().is_private() && PREFIX_LENGTHS.contains(&cidr.prefix_len()) => {
            if cidr.trunc().to_string() == text {
                return Ok(cidr);
            }
            format!("Write \"{}\".", cidr.trunc())
        }
        _ => format!(
            "Write a private IPv4 subnet from /{} to /{}, such as \"10.200.0.0/24\". Without `cidr`, the provider chooses one.",
            PREFIX_LENGTHS.start(),
            PREFIX_LENGTHS.end()
        ),
    };
    Err(Issue::new(
        attribute("cidr"),
        format!("{text:?} isn't a valid subnet for a private network"),
        detail,
    ))
}

fn read_mtu(number: u64) -> Result<u32, Issue> {
    u32::try_from(number)
        .ok()
        .filter(|mtu| MTUS.contains(mtu))
        .ok_or_else(|| {
            let detail = format!(
                "Write a whole number from {} to {}, or remove `mtu`.",
                MTUS.start(),
                MTUS.end()
            );
            Issue::new(attribute("mtu"), "The MTU is out of range", detail)
        })
}
