//! Decides which apps a stack admits, and what it needs on its member.

pub mod admit;
pub mod apps;
pub mod first_content;
pub mod hosts;
pub mod isolation;
pub mod observed;
pub mod step;
pub mod subpath;
#[cfg(test)]
mod tests;
