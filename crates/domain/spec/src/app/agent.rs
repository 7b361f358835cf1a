//! The default image of the app that runs our agent, and the names of the agent container's Incus devices. The image
//! ships with the provider, and its alias is `homelab-agent/VERSION`. A fingerprint can't identify the image, because
//! two builds of one version have different fingerprints.

use sha2::{Digest as _, Sha256};

use super::{AppSpec, AppType};
use crate::image::{Image, ImageReference};
use crate::value::hex::hex;
use crate::value::issue::{Issue, attribute};

/// The version of this program, and of the agent that ships with it.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The alias prefix of the images that ship with the provider.
const PREFIX: &str = "homelab-agent/";

/// The config key of the agent's own instance in which the agent records its version.
pub const VERSION_KEY: &str = "user.homelab-ops.agent-version";

/// The parameter that overrides the path of the Incus socket on the members.
pub const SOCKET: &str = "socket";

/// The paths of the member's Incus socket inside the agent's container. They avoid `/run` and `/tmp`, because an init
/// system may mount over those.
pub const OWN_SOCKETS: [&str; 2] = ["/homelab/var.sock", "/homelab/run.sock"];

/// The environment variable that tells an agent the name of its own instance.
pub const INSTANCE_VARIABLE: &str = "AGENT_INSTANCE_NAME";

/// The NIC through which an agent answers ARP on the LAN. The device and its interface have the same name.
pub const LAN_NIC: &str = "homelab-lan";

/// The NIC on the agents' own bridge, through which an agent checks workloads.
pub const BRIDGE_NIC: &str = "homelab-nat";

/// The NIC through which an agent sends commands to the kernel's table of network leases. A network lease is the time
/// for which a member passes the packets of an app with `failover = "auto"`.
pub const GATE_NIC: &str = "homelab-gate";

/// The NIC on which an agent receives the replies to its commands to the table of network leases.
pub const ECHO_NIC: &str = "homelab-echo";

/// The disk device that mounts the folder in which a member's agents store their network leases.
pub const LEASE_DEVICE: &str = "homelab-lease";

/// The name prefix of the proxy devices through which an agent opens connections from its member.
pub const TUNNEL_PREFIX: &str = "homelab-tunnel-";

/// The proxy device through which an agent reads the leases of sanlock.
pub const SANLOCK_DEVICE: &str = "homelab-sanlock";
/// The disk device that mounts the log folder of Incus.
pub const LOGS_DEVICE: &str = "homelab-logs";

/// The proxy device that forwards a port of the member to the status page.
pub const STATUS_DEVICE: &str = "homelab-status";

/// The same for the console.
pub const CONSOLE_DEVICE: &str = "homelab-console";

/// Whether an agent adds the device with this name to its own container while it runs.
pub fn is_runtime_device(name: &str) -> bool {
    [
        LAN_NIC,
        BRIDGE_NIC,
        GATE_NIC,
        ECHO_NIC,
        LEASE_DEVICE,
        SANLOCK_DEVICE,
        STATUS_DEVICE,
        CONSOLE_DEVICE,
        LOGS_DEVICE,
    ]
    .contains(&name)
        || name.starts_with(TUNNEL_PREFIX)
}

/// Returns the image of an agent app that declares none.
pub(crate) fn image() -> Image {
    Image::local(ImageReference::Alias(format!("{PREFIX}{VERSION}")))
}

/// Returns the fingerprint that Incus computes for a unified image tarball.
pub fn fingerprint(archive: &[u8]) -> String {
    hex(&Sha256::digest(archive))
}

/// Returns an issue if `spec` would be the fleet's second agent app.
pub fn check_only_agent<'a>(
    spec: &AppSpec,
    others: impl IntoIterator<Item = &'a AppSpec>,
) -> Option<Issue> {
    let is_agent = |spec: &AppSpec| spec.r#type == AppType::Agent;
    let mut others = others.into_iter();
    let other = others.find(|other| is_agent(other) && other.name != spec.name)?;
    is_agent(spec).then(|| {
        Issue::new(
            attribute("type"),
            "The fleet has an agent app already",
            format!(
                "The existing agent app is {:?}, and a fleet can have only one. Remove this app, or destroy the existing one first.",
                other.name
            ),
        )
    })
}

/// Returns the version in the alias of an image that ships with the provider.
pub fn shipped_version(alias: &str) -> Option<&str> {
    alias.strip_prefix(PREFIX)
}

impl Image {
    /// Returns the agent's version, if this image ships with the provider.
    pub fn agent_version(&self) -> Option<&str> {
        match (&self.reference, &self.server) {
            (ImageReference::Alias(alias), None) => shipped_version(alias),
            _ => None,
        }
    }
}

impl AppSpec {
    /// Copies the agent image from `published`, if `self` and `published` both use a `homelab-agent/VERSION` image.
    /// The provider chooses that version, so a different version doesn't mean that the user changed the app.
    #[must_use]
    pub fn with_agent_of(mut self, published: &AppSpec) -> Self {
        let both_ship =
            [&self.image, &published.image].map(|image| image.agent_version().is_some());
        if self.r#type == AppType::Agent && both_ship == [true, true] {
            self.image.reference = published.image.reference.clone();
        }
        self
    }

    /// Takes the agent image of `published` if that image is newer, so that an old provider never downgrades the agent.
    #[must_use]
    pub fn with_newer_agent(self, published: &AppSpec) -> Self {
        if self.has_older_agent(published) {
            self.with_agent_of(published)
        } else {
            self
        }
    }

    /// Whether `published` has a newer agent than the one that ships with this provider.
    pub fn has_older_agent(&self, published: &AppSpec) -> bool {
        let [own, theirs] =
            [self, published].map(|spec| spec.image.agent_version().map(version_sort_key));
        own.zip(theirs).is_some_and(|(own, theirs)| own < theirs)
    }
}

/// Returns a sort key for a version such as 0.2.0. A pre-release sorts before its release.
pub fn version_sort_key(version: &str) -> (Vec<u64>, bool) {
    let (release, preview) = version.split_once('-').unwrap_or((version, ""));
    let numbers = release.split('.').map(|part| part.parse().unwrap_or(0));
    (numbers.collect(), preview.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::Replicas;

    fn agent(version: &str) -> AppSpec {
        let alias = ImageReference::Alias(format!("{PREFIX}{version}"));
        AppSpec::new(
            "agent",
            AppType::Agent,
            Replicas::PerNode,
            Image::local(alias),
        )
    }

    #[test]
    fn an_older_provider_keeps_a_newer_agent() {
        for (own, published, kept) in [
            ("0.2.0", "0.1.0", "0.2.0"),
            ("0.1.0", "0.10.0", "0.10.0"),
            ("0.9.0", "0.10.0-rc1", "0.10.0-rc1"),
            ("0.10.0", "0.10.0-rc1", "0.10.0"),
            ("0.2.0", "0.2.0", "0.2.0"),
        ] {
            let spec = agent(own).with_newer_agent(&agent(published));
            assert_eq!(spec.image.agent_version(), Some(kept), "{own} {published}");
        }
    }

    #[test]
    fn keeps_a_user_declared_image() {
        let mut own = agent("0.1.0");
        own.image = Image::local(ImageReference::Alias("mine/v1".to_owned()));
        assert_eq!(own.clone().with_agent_of(&agent("0.2.0")), own);
        assert_eq!(own.clone().with_newer_agent(&agent("0.2.0")), own);
    }
}
