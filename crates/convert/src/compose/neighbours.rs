//! What a project knows of the other projects in its output folder.
//!
//! A run converts all projects in several passes. Each pass sees the facts that the one before it has published.

use super::existing::Existing;
use super::facts::Index;
use super::grouping::Grouping;

/// The facts that one project sees in one pass. `all` and `before` include those of earlier runs.
#[derive(Debug, Default)]
pub(super) struct Neighbours {
    /// Of the projects that the previous pass has converted, including this one.
    pub(super) all: Index,
    /// Of the projects that this pass has converted so far. Use it for what the first project gets, such as a port.
    pub(super) before: Index,
    /// Of the projects with errors. A later run may add them, but no HCL may refer to them.
    pub(super) failed: Index,
    pub(super) grouping: Grouping,
    /// The stacks, the private networks and the proxy of the output folder.
    pub(super) existing: Existing,
}
