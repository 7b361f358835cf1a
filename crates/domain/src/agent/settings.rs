//! The attributes of the agent app that say what the agent may do by itself. A change starts no rollout.

use serde::{Deserialize, Serialize};

use crate::app::spec::secret::Secret;
use crate::member::certificate::Certificate;
use crate::reboot::window::{DeclaredWindow, Window};
use crate::store::Fleet;
use crate::value::given::Given;
use crate::value::issue::{Issue, attribute};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AgentSettings {
    /// Whether the agent moves replicas that share a member.
    pub rebalance: bool,
    pub joiner: Option<Joiner>,
    /// Whether the agent searches its subnet for a machine that doesn't answer at its declared address.
    pub discover: bool,
    /// The times at which the agent reboots the members that need it. `None` means never.
    pub reboot_window: Option<Window>,
}

/// The client certificate with which the agent talks to machines that have not joined yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joiner {
    pub certificate: String,
    pub key_version: Option<u64>,
    /// The revision's profile stores the key under a config key of its own, so it never reaches an OpenTofu state.
    #[serde(skip)]
    pub key: Option<Secret>,
}

impl AgentSettings {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    #[must_use]
    pub fn with_joiner_key(mut self, key: Option<&str>) -> Self {
        if let Some(joiner) = &mut self.joiner {
            joiner.key = key.map(Secret::new);
        }
        self
    }

    pub fn joiner_key(&self) -> Option<&Secret> {
        self.joiner.as_ref()?.key.as_ref()
    }
}

impl Fleet {
    /// Returns the settings of the fleet's agent app.
    pub fn agent_settings(&self) -> Option<&AgentSettings> {
        Some(&self.agent()?.1.resume_info()?.agent_settings)
    }
}

/// The attributes as the user wrote them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredAgentSettings {
    pub rebalance: Given<bool>,
    pub joiner_certificate: Given<String>,
    /// Whether `joiner_key_wo` is set.
    pub joiner_key: Given<()>,
    pub joiner_key_version: Given<u64>,
    pub discover: Given<bool>,
    pub maintenance: Given<DeclaredWindow>,
    pub reboot_members: Given<bool>,
}

impl DeclaredAgentSettings {
    /// Returns the names of the attributes that are set.
    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        let all = [
            ("joiner_key_wo", self.joiner_key.is_set()),
            ("joiner_key_wo_version", self.joiner_key_version.is_set()),
            ("joiner_certificate", self.joiner_certificate.is_set()),
            ("rebalance", self.rebalance.is_set()),
            ("discover", self.discover.is_set()),
            ("maintenance", self.maintenance.is_set()),
            ("reboot_members", self.reboot_members.is_set()),
        ];
        all.into_iter()
            .filter_map(|(name, is_set)| is_set.then_some(name))
    }

    /// Returns the settings without the joiner key, or `None` if one of them is unknown or invalid.
    pub fn read(&self, issues: &mut Vec<Issue>) -> Option<AgentSettings> {
        let is_on = |given: &Given<bool>| given.known() == Some(&true);
        let flag = |given: &Given<bool>| (!given.is_unknown()).then_some(is_on(given));
        for (name, is_used, needed, is_missing) in [
            (
                "joiner_certificate",
                self.joiner_certificate.known().is_some(),
                "joiner_key_wo",
                // A state has only the version of a write-only value.
                self.joiner_key == Given::Absent && self.joiner_key_version == Given::Absent,
            ),
            (
                "discover",
                is_on(&self.discover),
                "joiner_certificate",
                self.joiner_certificate == Given::Absent,
            ),
            (
                "reboot_members",
                is_on(&self.reboot_members),
                "maintenance",
                self.maintenance == Given::Absent,
            ),
        ] {
            if is_used && is_missing {
                issues.push(Issue::new(
                    attribute(name),
                    format!("`{name}` needs `{needed}`"),
                    format!("Set `{needed}`, or remove `{name}`."),
                ));
            }
        }
        let joiner = self
            .joiner_certificate
            .optional(|text| self.read_joiner(text, issues));
        let window = self.maintenance.optional(|window| window.read(issues));
        let reboots = flag(&self.reboot_members)?;
        Some(AgentSettings {
            rebalance: flag(&self.rebalance)?,
            joiner: joiner?,
            discover: flag(&self.discover)?,
            reboot_window: window?.filter(|_| reboots),
        })
    }

    fn read_joiner(&self, text: &str, issues: &mut Vec<Issue>) -> Option<Joiner> {
        let certificate = Certificate::parse(text).inspect_err(|error| {
            issues.push(Issue::new(
                attribute("joiner_certificate"),
                "The joiner certificate is not valid",
                format!("The text {error}. Expected the content of `joiner.crt` from `homelabctl cert new`."),
            ));
        });
        Some(Joiner {
            certificate: certificate.ok()?.pem,
            key_version: self.joiner_key_version.optional(|version| Some(*version))?,
            key: None,
        })
    }
}
