//! Attaches an app to its own bridge, or to that of its isolated stack.

use crate::app::{AppSpec, Kind};
use crate::bridge_name;

impl AppSpec {
    /// Keeps the bridge of `published` for as long as the app has an address. Incus forwards an address to one bridge
    /// only, so a later move to another bridge would lose connections.
    #[must_use]
    pub fn with_bridge_of(mut self, published: &AppSpec) -> Self {
        self.has_own_bridge = published.has_own_bridge && self.address().is_some();
        self
    }

    /// Whether this spec gives the app its first `service.address`, and so may move it to a bridge of its own.
    pub fn gains_address(&self, published: Option<&AppSpec>) -> bool {
        // A rollout checks a workload on such a bridge through a kind of proxy device that only containers have.
        let address = |spec: &AppSpec| spec.address().filter(|_| !spec.is_isolated);
        address(self).is_some()
            && published.and_then(address).is_none()
            && self.workload.kind == Kind::Container
    }

    /// Returns the spec for a stack that is isolated or not. The stack's bridge takes the place of the app's own one.
    #[must_use]
    pub fn with_isolation(mut self, is_isolated: bool) -> Self {
        self.is_isolated = is_isolated && self.stack.is_some();
        self.has_own_bridge &= !self.is_isolated;
        self
    }

    /// Returns the bridge of the app's stack, if that is isolated.
    pub fn isolated_bridge(&self, project: &str) -> Option<String> {
        let stack = self.stack.as_ref().filter(|_| self.is_isolated)?;
        Some(bridge_name::of_stack(project, stack))
    }
}
