//! Decides how an app or a stack moves to another member.
//!
//! A workload without local data moves in a rollout (`domain_workloads::rollout`). Apps with local volumes, and stacks,
//! go through the phases of a `MoveRecord`. [`Plan`] says which method applies, and why a move can't work.

mod arrival;
mod check;
pub mod effects;
mod evacuation;
pub mod home;
pub mod pin;
mod plan;
mod restore_content;
mod restore_plan;
mod upload;
mod whole_set;

pub use check::check_space;
pub use effects::describe_declared;
pub use evacuation::{Departure, evacuation_requests};
pub use pin::kept_member_warning;
pub use plan::{Plan, Request};
pub use restore_plan::{RestoreOptions, RestoreRequest};
pub use upload::check_upload;
