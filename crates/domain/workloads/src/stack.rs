//! Decides which apps may join a stack, and what the stack needs on its member. A stack is a group of apps that run on
//! one member, reach each other by name and can share volumes.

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
