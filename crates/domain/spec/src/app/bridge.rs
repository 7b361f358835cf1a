//! Attaches an app to its own bridge, or to that of its isolated stack.

use crate::app::{AppSpec, Kind};
use crate::bridge_name;

impl AppSpec {
    /// Keeps the choice of bridge from `published`, the stored spec, for as long as the app has an address. Incus
    /// forwards an address to one bridge only, so a later move to another bridge would lose connections.
    #[must_use]
    pub fn with_bridge_of(mut self, published: &AppSpec) -> Self {
        self.has_own_bridge = published.has_own_bridge && self.address().is_some();
        self
    }

    /// Whether this spec gives the app its first `service.address`, and so may move it to a bridge of its own.
    pub fn gains_address(&self, published: Option<&AppSpec>) -> bool {
        // Only containers qualify: a rollout checks a workload on the app's own bridge through a kind of proxy device
        // that virtual machines don't have.
        let address = |spec: &AppSpec| spec.address().filter(|_| !spec.is_isolated);
        address(self).is_some()
            && published.and_then(address).is_none()
            && self.workload.kind == Kind::Container
    }

    /// Records in the spec whether the app's stack is isolated. An app in an isolated stack uses the stack's bridge
    /// instead of its own.
    #[must_use]
    pub fn with_isolation(mut self, is_isolated: bool) -> Self {
        self.is_isolated = is_isolated && self.stack.is_some();
        self.has_own_bridge &= !self.is_isolated;
        self
    }

    /// Returns the bridge of the app's stack, if the stack is isolated.
    pub fn isolated_bridge(&self, project: &str) -> Option<String> {
        let stack = self.stack.as_ref().filter(|_| self.is_isolated)?;
        Some(bridge_name::of_stack(project, stack))
    }
}
