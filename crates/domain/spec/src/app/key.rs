//! The config keys on workloads and volumes. The provider identifies an object by these keys, not by its name.

/// The declared app name.
pub const APP: &str = "user.homelab-ops.app";
/// The replica's ordinal, for apps with several replicas.
pub const MEMBER: &str = "user.homelab-ops.member";
/// The machine, for per-node apps.
pub const NODE: &str = "user.homelab-ops.node";
/// The generation, counted from 0.
pub const GENERATION: &str = "user.homelab-ops.generation";
/// The image as the user wrote it.
pub const IMAGE: &str = "user.homelab-ops.image";
/// The [`AppSpec::hash`](super::AppSpec::hash) of the spec that the workload was created from.
pub const SPEC: &str = "user.homelab-ops.spec";
/// The spec's [`unsized_hash`](super::AppSpec::unsized_hash). Set only if a volume has a size or a file reloads.
pub const UNSIZED_SPEC: &str = "user.homelab-ops.unsized-spec";
/// The time since which the health check has passed without interruption (RFC 3339). This key is the health stamp.
pub const HEALTHY_SINCE: &str = "user.homelab-ops.healthy-since";
/// The workload's `started_at` when the health stamp was written. If `started_at` differs now, the workload has
/// restarted and must pass its checks again. This avoids comparing the clocks of different machines.
pub const HEALTHY_START: &str = "user.homelab-ops.healthy-start";
/// Signals that an agent is ready. The agent writes its start time to this key after first reading the cluster.
pub const READY: &str = "user.homelab-ops.ready";
/// On a storage volume: the name under which the app declares it in `volumes`, such as `data`.
pub const VOLUME: &str = "user.homelab-ops.volume";
/// Marks a storage volume that may still get its first content from an OCI image.
pub const NEW: &str = "user.homelab-ops.new";
/// The Incus project whose workloads use a storage volume. Needed because projects can share one set of volumes.
pub const PROJECT: &str = "user.homelab-ops.project";
/// The device settings, as JSON, that were removed from this workload so that its replacement can use them.
pub const RELEASED: &str = "user.homelab-ops.released";
/// The name that an existing instance had when an app adopted it as a workload. A copy of the instance has this key but
/// another name.
pub const ADOPTED: &str = "user.homelab-ops.adopted";
/// On a stopped instance that keeps the root disk of a replaced workload: the name of that workload's app.
pub const RESCUE_OF: &str = "user.homelab-ops.rescue-of";
/// On a rescue instance that only keeps edited files until the next workload has them: its former place and generation.
pub const EDITS_OF: &str = "user.homelab-ops.edits-of";
/// Marks a workload that may connect to the unpublished ports of all stacks on its member.
pub const REACHES_ALL_PORTS: &str = "user.homelab-ops.reaches-all-ports";
