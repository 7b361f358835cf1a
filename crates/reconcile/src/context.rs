//! The caller of a change.

pub mod clock;
pub mod deadline;
pub(crate) mod fence;
pub(crate) mod journal;
pub mod retry;
