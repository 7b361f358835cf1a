//! The names of the Incus config keys that the provider derives from an app's attributes.

/// How many seconds Incus gives an instance to stop when its member shuts down.
pub const SHUTDOWN_TIMEOUT: &str = "boot.host_shutdown_timeout";

/// The key for what Incus does with an instance when its member is evacuated.
pub const EVACUATE: &str = "cluster.evacuate";

/// The key that enables live migration of a virtual machine.
pub const STATEFUL: &str = "migration.stateful";

/// The key that keeps Incus from deleting an instance.
pub const PROTECTION: &str = "security.protection.delete";
