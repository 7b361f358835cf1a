//! The agent that ships with the provider: which image an agent app has if it names none.
//!
//! The image is identified by the version of the provider, because two builds of one version have different fingerprints.
//! `reconcile/src/image/shipped.rs` brings it into the cluster.

use sha2::{Digest as _, Sha256};

use super::{AppSpec, AppType};
use crate::image::{Image, ImageReference};
use crate::value::hex::hex;
use crate::value::issue::{Issue, attribute};

/// The version of this program, and of the agent that ships with it.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Aliases of the images that ship with the provider begin with this.
const PREFIX: &str = "homelab-agent/";

/// The key in which an agent writes its version on its own instance.
pub const VERSION_KEY: &str = "user.homelab-ops.agent-version";

/// The parameter that names the Incus socket of the members, if it is in another place than usual.
pub const SOCKET: &str = "socket";

/// Where an agent finds the Incus socket of its member. An init may mount over `/run` and `/tmp`, so they are elsewhere.
pub const OWN_SOCKETS: [&str; 2] = ["/homelab/var.sock", "/homelab/run.sock"];

/// The environment variable that tells an agent the name of its own instance.
pub const INSTANCE_VARIABLE: &str = "AGENT_INSTANCE_NAME";

/// The image of an agent app that declares none.
pub(crate) fn image() -> Image {
    Image::own(ImageReference::Alias(format!("{PREFIX}{VERSION}")))
}

/// The fingerprint that Incus gives an archive with metadata and root file system.
pub fn fingerprint(archive: &[u8]) -> String {
    hex(&Sha256::digest(archive))
}

/// What is wrong if `spec` is an agent app and one of the other apps is one, too.
pub fn second<'a>(spec: &AppSpec, others: impl IntoIterator<Item = &'a AppSpec>) -> Option<Issue> {
    let is_agent = |spec: &AppSpec| spec.r#type == AppType::Agent;
    let mut others = others.into_iter();
    let other = others.find(|other| is_agent(other) && other.name != spec.name)?;
    is_agent(spec).then(|| {
        Issue::new(
            attribute("type"),
            "The fleet has an agent app already",
            format!(
                "Its name is {:?}, and a fleet needs only one. Remove this one, or destroy the other one first.",
                other.name
            ),
        )
    })
}

/// The version in the alias of an image that ships with a provider.
pub(crate) fn shipped_version(alias: &str) -> Option<&str> {
    alias.strip_prefix(PREFIX)
}

impl Image {
    /// The version of the agent in this image, if it is an image that ships with the provider.
    pub fn agent_version(&self) -> Option<&str> {
        match (&self.reference, &self.server) {
            (ImageReference::Alias(alias), None) => shipped_version(alias),
            _ => None,
        }
    }
}

impl AppSpec {
    /// The same declaration, with the image of the agent that `published` has. Which version ships with a provider is no part
    /// of what a user declares.
    #[must_use]
    pub fn with_agent_of(mut self, published: &AppSpec) -> Self {
        let both_ship =
            [&self.image, &published.image].map(|image| image.agent_version().is_some());
        if self.r#type == AppType::Agent && both_ship == [true, true] {
            self.image.reference = published.image.reference.clone();
        }
        self
    }

    /// The same declaration, with the newer of both agents. An older provider does not replace a newer agent.
    #[must_use]
    pub fn with_newer_agent(self, published: &AppSpec) -> Self {
        match self.has_older_agent(published) {
            true => self.with_agent_of(published),
            false => self,
        }
    }

    /// Whether `published` has a newer agent than the one that ships with this provider.
    pub fn has_older_agent(&self, published: &AppSpec) -> bool {
        let [own, theirs] = [self, published].map(|spec| spec.image.agent_version().map(numbers));
        own.zip(theirs).is_some_and(|(own, theirs)| own < theirs)
    }
}

/// The numbers of a version such as 0.2.0; a preview of a version comes before it.
pub(crate) fn numbers(version: &str) -> (Vec<u64>, bool) {
    let (release, preview) = version.split_once('-').unwrap_or((version, ""));
    let numbers = release.split('.').map(|part| part.parse().unwrap_or(0));
    (numbers.collect(), preview.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::spec::Replicas;

    fn agent(version: &str) -> AppSpec {
        let alias = ImageReference::Alias(format!("{PREFIX}{version}"));
        AppSpec::new(
            "agent",
            AppType::Agent,
            Replicas::PerNode,
            Image::own(alias),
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
    fn an_image_that_the_user_chose_stays() {
        let mut own = agent("0.1.0");
        own.image = Image::own(ImageReference::Alias("mine/v1".to_owned()));
        assert_eq!(own.clone().with_agent_of(&agent("0.2.0")), own);
        assert_eq!(own.clone().with_newer_agent(&agent("0.2.0")), own);
    }
}
