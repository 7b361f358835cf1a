//! Validates the attributes that say what the agent, our daemon in the cluster, may do by itself. They belong to the
//! app that runs the agent. Changing them starts no rollout.

pub mod console;
pub mod receiver;
pub mod window;

use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::agent::console::{ConsoleSettings, DeclaredConsole};
use crate::agent::receiver::{DeclaredReceiver, Receiver};
use crate::agent::window::{DeclaredWindow, Window};
use crate::app::secret::Secret;
use crate::certificate::Certificate;
use crate::value::duration;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};

const DEFAULT_STATUS_PORT: u16 = 9440;

/// The attribute that declares a web page of the agent, and the name of that page in messages.
type WebPage = (&'static str, &'static str);

const STATUS_PAGE: WebPage = ("status_page", "the status page");

const MIN_CHECK_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AgentSettings {
    /// Whether the agent moves replicas that share a member.
    pub rebalance: bool,
    pub joiner: Option<Joiner>,
    /// Whether the agent searches its subnet for a machine that doesn't answer at its declared address.
    pub discover: bool,
    /// The times at which the agent may reboot members and update images.
    pub maintenance: Option<Window>,
    /// Whether the agent reboots the members that need it, during `maintenance`.
    pub reboot_members: bool,
    pub notify: Option<Notify>,
    /// The port at which each member serves the status page.
    pub status_port: Option<u16>,
    /// The host names that the status page accepts in a request, in addition to IP addresses. `None` accepts all names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status_hosts: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console: Option<ConsoleSettings>,
    /// How often the agent looks up an image with `track = "auto"`. `None` means the default interval.
    pub image_check_interval: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notify {
    /// The value of `notify_wo_version`.
    pub version: u64,
    /// The revision's Incus profile stores the receiver under a separate config key, so it never reaches an OpenTofu
    /// state.
    #[serde(skip)]
    pub receiver: Option<Receiver>,
}

/// The client certificate with which the agent talks to machines that have not joined yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joiner {
    pub certificate: String,
    pub key_version: Option<u64>,
    /// The revision's Incus profile stores the private key under a separate config key, so it never reaches an OpenTofu
    /// state.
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

    #[must_use]
    pub fn with_receiver(mut self, receiver: Option<Receiver>) -> Self {
        if let Some(notify) = &mut self.notify {
            notify.receiver = receiver;
        }
        self
    }

    pub fn receiver(&self) -> Option<&Receiver> {
        self.notify.as_ref()?.receiver.as_ref()
    }

    pub fn joiner_key(&self) -> Option<&Secret> {
        self.joiner.as_ref()?.key.as_ref()
    }
}

/// The attributes as the user wrote them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredAgentSettings {
    pub rebalance: Given<bool>,
    pub joiner_certificate: Given<String>,
    /// Whether `joiner_key_wo` is set.
    #[serde(rename = "joiner_key_wo")]
    pub joiner_key: Given<()>,
    #[serde(rename = "joiner_key_wo_version")]
    pub joiner_key_version: Given<u64>,
    pub discover: Given<bool>,
    pub maintenance: Given<DeclaredWindow>,
    pub reboot_members: Given<bool>,
    #[serde(skip)]
    pub notify: Given<DeclaredReceiver>,
    #[serde(rename = "notify_wo_version")]
    pub notify_version: Given<u64>,
    /// The attribute `status_page.port`, if `status_page` is set.
    #[serde(skip)]
    pub status_page: Given<Given<u64>>,
    /// The attribute `status_page.hosts`.
    #[serde(skip)]
    pub status_hosts: Given<Vec<Given<String>>>,
    pub console: Given<DeclaredConsole>,
    pub image_check_interval: Given<String>,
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
            ("notify_wo", self.notify.is_set()),
            ("notify_wo_version", self.notify_version.is_set()),
            ("status_page", self.status_page.is_set()),
            ("console", self.console.is_set()),
            ("image_check_interval", self.image_check_interval.is_set()),
        ];
        all.into_iter()
            .filter_map(|(name, is_set)| is_set.then_some(name))
    }

    /// Returns the settings without their secrets, or `None` if one of them is unknown or invalid.
    pub fn read(&self, issues: &mut Vec<Issue>) -> Option<AgentSettings> {
        let is_on = |given: &Given<bool>| given.known() == Some(&true);
        let flag = |given: &Given<bool>| (!given.is_unknown()).then_some(is_on(given));
        for (name, is_used, needed, is_missing) in [
            (
                "joiner_certificate",
                self.joiner_certificate.known().is_some(),
                "joiner_key_wo",
                // An OpenTofu state has only the version of a write-only value, so the version also counts as a key.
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
        if let Some(receiver) = self.notify.known() {
            receiver.read(issues);
        }
        let status_port = (self.status_page)
            .optional(|port| read_port(STATUS_PAGE, port, DEFAULT_STATUS_PORT, issues));
        let status_hosts = self
            .status_hosts
            .optional(|hosts| read_hosts(STATUS_PAGE, hosts, issues));
        let console = (self.console).optional(|one| one.read(status_port.flatten(), issues));
        let interval = self
            .image_check_interval
            .optional(|text| read_interval(text, issues));
        let version = self.notify_version.optional(|version| Some(*version))?;
        Some(AgentSettings {
            rebalance: flag(&self.rebalance)?,
            joiner: joiner?,
            discover: flag(&self.discover)?,
            maintenance: window?,
            reboot_members: flag(&self.reboot_members)?,
            notify: version
                .filter(|_| self.notify.is_set())
                .map(|version| Notify {
                    version,
                    receiver: None,
                }),
            status_port: status_port?,
            status_hosts: status_hosts?,
            console: console?,
            image_check_interval: interval?,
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

fn read_port(
    (name, noun): WebPage,
    given: &Given<u64>,
    default: u16,
    issues: &mut Vec<Issue>,
) -> Option<u16> {
    let number = given
        .optional(|number| Some(*number))?
        .unwrap_or(default.into());
    let port = u16::try_from(number)
        .ok()
        .filter(|port| ![0, 22, 8443].contains(port));
    if port.is_none() {
        issues.push(Issue::new([name, "port"].map(Step::Attribute), format!("The port of {noun} is not valid"),
   format!("It is {number}. Expected a port from 1 to 65535, other than those of SSH (22) and Incus (8443).")));
    }
    port
}

fn read_hosts(
    (name, noun): WebPage,
    hosts: &[Given<String>],
    issues: &mut Vec<Issue>,
) -> Option<Vec<String>> {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label
                .bytes()
                .all(|one| one.is_ascii_alphanumeric() || one == b'-')
    };
    for host in hosts.iter().filter_map(Given::known) {
        if host.len() > 253 || !host.split('.').all(is_label) {
            issues.push(Issue::new(
                [name, "hosts"].map(Step::Attribute),
                format!("A host name of {noun} is not valid"),
                format!("It is {host:?}. Write it like \"status.home.arpa\", without a scheme, a port or a wildcard."),
            ));
        }
    }
    hosts.iter().map(|host| host.known().cloned()).collect()
}

fn read_interval(text: &str, issues: &mut Vec<Issue>) -> Option<Duration> {
    let interval = duration::parse_at(attribute("image_check_interval"), text)
        .map_err(|issue| issues.push(issue))
        .ok()?;
    if interval < MIN_CHECK_INTERVAL {
        issues.push(Issue::new(
            attribute("image_check_interval"),
            "`image_check_interval` is too short",
            format!(
                "It is {text:?}. Expected at least {}.",
                duration::format(MIN_CHECK_INTERVAL)
            ),
        ));
    }
    Some(interval)
}
