//! Decides when and where a run of a `homelab_job` begins, and reports its result.

pub mod admit;
mod render;
pub mod report;
pub mod start;
#[cfg(test)]
mod tests;

pub use render::render;
