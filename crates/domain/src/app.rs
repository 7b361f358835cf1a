//! Apps: the spec, the observed state, the checks before an apply, the rollout, and the Incus instances to create.

pub mod adoption;
pub mod observation;
pub mod preflight;
pub mod render;
pub mod rollout;
pub mod spec;
