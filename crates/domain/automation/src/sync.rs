//! The decisions of `homelabctl sync`, which applies the commits of a git branch.

mod review;
mod source;
#[cfg(test)]
mod tests;

pub use review::{Approval, Plan, WAITS, is_created, needs_person};
pub use source::{Login, Source, SourceError};
