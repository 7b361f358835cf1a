//! The configuration of a physical machine (`homelab_instance`), with its validation and warnings. Install seeds and
//! cluster joins are based on it.

mod check;
pub mod disk;

use domain_spec::value::given::Given;
use domain_spec::value::issue::Issue;
use serde::Deserialize;

/// A machine's configuration, without defaults applied.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Declared {
    /// The hostname, which is also the name of the cluster member.
    pub name: Given<String>,
    /// The MAC address of the machine's NIC, in any common notation.
    pub mac: Given<String>,
    pub network: Given<DeclaredNetwork>,
    /// The static IPv4 address in `network`.
    pub address: Given<String>,
    /// `bootstrap` or `join`; absent for a machine that is in no cluster.
    pub role: Given<String>,
    /// `incusos`, which is the default, or `linux`.
    pub os: Given<String>,
    pub dhcp: Given<bool>,
    pub security: Given<DeclaredSecurity>,
    /// Selects the disk that IncusOS is installed on.
    pub install_disk: Given<disk::Declared>,
}

/// The attributes of a `homelab_network` that a machine needs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredNetwork {
    pub name: Given<String>,
    pub cidr: Given<String>,
    pub gateway: Given<String>,
    pub dns: Given<Vec<Given<String>>>,
}

/// The hardware features that protect the disk encryption. Both default to `true`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredSecurity {
    pub tpm: Given<bool>,
    pub secure_boot: Given<bool>,
}

/// A warning about a valid machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Advice {
    /// The machine has a role but no static address, so it can't become a member.
    RoleWithoutAddress,
    /// The disk encryption is weaker without a TPM.
    NoTpm,
    /// The disk encryption is weaker without Secure Boot.
    NoSecureBoot,
}

impl Declared {
    /// Validates the known values and returns all issues.
    pub fn check(&self) -> Vec<Issue> {
        check::check(self)
    }

    /// Whether the machine can become a member at first boot, which needs a role and a static address. Returns `None`
    /// while that is unknown.
    pub fn clusterable(&self) -> Option<bool> {
        match (&self.role, &self.address) {
            (Given::Absent, _) | (_, Given::Absent) => Some(false),
            (Given::Unknown, _) | (_, Given::Unknown) => None,
            (Given::Known(_), Given::Known(_)) => Some(true),
        }
    }

    /// Returns the warnings that apply to this machine.
    pub fn advice(&self) -> Vec<Advice> {
        let mut advice = Vec::new();
        if self.role.is_set() && self.address == Given::Absent {
            advice.push(Advice::RoleWithoutAddress);
        }
        if let Given::Known(security) = &self.security {
            if security.tpm == Given::Known(false) {
                advice.push(Advice::NoTpm);
            }
            if security.secure_boot == Given::Known(false) {
                advice.push(Advice::NoSecureBoot);
            }
        }
        advice
    }
}

#[cfg(test)]
mod tests;
