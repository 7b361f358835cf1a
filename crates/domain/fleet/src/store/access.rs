//! The records of the console: its keys, the invitations that become keys, and its root certificate.
//!
//! A key and the code of an invitation both have the form `NAME.SECRET`. The records hold only their SHA-256.

use core::time::Duration;
use std::collections::BTreeSet;

use domain_spec::value::hex::hex;
use domain_spec::value::moment::Moment;
use domain_spec::value::name::check_name;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::store::record::{IfUnreadable, Record};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Each role includes `View`, and no other one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    View,
    Operate,
    Fence,
    Exec,
}

/// The profile `access.<name>`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    pub hash: String,
    pub roles: BTreeSet<Role>,
    /// Who has created the key, as `user@host`.
    pub by: String,
    pub expires: Moment,
}

impl Record for Access {
    const PROFILE: &'static str = "access";
    const KEY: &'static str = "user.homelab-ops.access";
    /// An unreadable key grants nothing.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = str;
}

/// The profile `invite.<name>`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// The key that the code becomes. Until then it has the hash of the code.
    pub access: Access,
    pub until: Moment,
}

impl Record for Invitation {
    const PROFILE: &'static str = "invite";
    const KEY: &'static str = "user.homelab-ops.invite";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = str;
}

/// The profile `console-root`. It has no `Debug`, so that no log can print the private key.
#[derive(Clone, Serialize, Deserialize)]
pub struct Authority {
    pub common_name: String,
    /// In PEM form.
    pub certificate: String,
    /// In PEM form.
    pub private_key: String,
    /// The root is valid only for private addresses, and for these domains.
    pub domains: BTreeSet<String>,
}

impl Record for Authority {
    const PROFILE: &'static str = "console-root";
    const KEY: &'static str = "user.homelab-ops.console-root";
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::Ignore;
    type Subject = ();
}

impl Role {
    pub const ALL: [Self; 4] = [Self::View, Self::Operate, Self::Fence, Self::Exec];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::View => "view",
            Self::Operate => "operate",
            Self::Fence => "fence",
            Self::Exec => "exec",
        }
    }
}

/// Returns the name in a key or a code.
pub fn name_in(secret: &str) -> Option<&str> {
    let (name, _) = secret.split_once('.')?;
    check_name(name).ok().map(|()| name)
}

pub fn hash(secret: &str) -> String {
    hex(&Sha256::digest(secret))
}

/// Returns how long a new key lasts, unless the user chooses that.
pub fn default_lifetime(roles: &BTreeSet<Role>) -> Duration {
    DAY * if roles.contains(&Role::Exec) { 30 } else { 365 }
}

impl Access {
    pub fn accepts(&self, key: &str, now: Moment) -> bool {
        now < self.expires && self.hash == hash(key)
    }

    pub fn has(&self, role: Role) -> bool {
        role == Role::View || self.roles.contains(&role)
    }

    /// Returns a text such as `view, operate`.
    pub fn describe_roles(&self) -> String {
        let roles = Role::ALL.into_iter().filter(|role| self.has(*role));
        Vec::from_iter(roles.map(Role::as_str)).join(", ")
    }
}

impl Invitation {
    pub const LIFETIME: Duration = Duration::from_secs(10 * 60);

    pub fn accepts(&self, code: &str, now: Moment) -> bool {
        now < self.until && self.access.accepts(code, now)
    }
}

impl Authority {
    /// Returns the domains of a new root. Leaves out a name that might be a top-level domain: those have no digit, unless
    /// they begin with `xn--`.
    pub fn domains_for(hosts: &[String]) -> BTreeSet<String> {
        let private = ["home.arpa", "internal", "lan", "local", "localhost"].map(str::to_owned);
        let is_own = |host: &String| {
            host.contains('.') || host.contains(char::is_numeric) && !host.starts_with("xn--")
        };
        let declared = hosts.iter().map(|host| host.to_lowercase()).filter(is_own);
        declared.chain(private).collect()
    }

    /// Whether a certificate under this root may have the host name.
    pub fn covers(&self, host: &str) -> bool {
        let host = format!(".{}", host.to_lowercase());
        (self.domains.iter()).any(|domain| host.ends_with(&format!(".{domain}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_ends_before_its_key_and_no_other_text_passes() {
        let access = Access {
            hash: hash("phone.ab"),
            roles: [Role::Fence].into(),
            by: "root@nas".to_owned(),
            expires: Moment(100),
        };
        assert_eq!(access.describe_roles(), "view, fence");
        let invitation = Invitation {
            access: access.clone(),
            until: Moment(10),
        };
        for (secret, now, is_code, is_key) in [
            ("phone.ab", 9, true, true),
            ("phone.ab", 10, false, true),
            ("phone.ab", 100, false, false),
            ("phone.ac", 0, false, false),
            (&access.hash, 0, false, false),
        ] {
            let now = Moment(now);
            let found = (invitation.accepts(secret, now), access.accepts(secret, now));
            assert_eq!(found, (is_code, is_key), "{secret} at {now:?}");
        }
        assert_eq!(
            ["phone.ab", "phone", "a/b.c", ".c"].map(name_in),
            [Some("phone"), None, None, None]
        );
    }

    #[test]
    fn the_root_covers_no_public_domain_but_the_declared_hosts() {
        let authority = Authority {
            common_name: String::new(),
            certificate: String::new(),
            private_key: String::new(),
            domains: Authority::domains_for(
                &["app", "NAS.example.org", "m1", "XN--p1ai"].map(str::to_owned),
            ),
        };
        for (host, expected) in [
            ("nas.example.org", true),
            ("m1.home.arpa", true),
            ("m1", true),
            ("bank.app", false),
            ("bank.xn--p1ai", false),
            ("example.org", false),
            ("mynas.example.org", false),
        ] {
            assert_eq!(authority.covers(host), expected, "{host}");
        }
    }
}
