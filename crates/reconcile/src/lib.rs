//! Observe, let `domain` decide, record, execute: the middle of the walk, shared by everything that reconciles.
//!
//! ```text
//! provider/src/resources/app.rs ──> app.rs ──> rollout.rs ──┬─> observe.rs, health.rs   what is
//!                                   publish                 ├─> domain::rollout         what to do (pure)
//!                                                           ├─> store.rs                recorded, before it is done
//!                                                           └─> execute.rs, claim.rs    done: one arm per step
//! ```
//!
//! After this crate: `incus`, one request each. Deliberately not here: any choice between steps (`domain`), any
//! knowledge of OpenTofu (`provider`), any wire format (`incus`).

pub mod agent;
pub mod app;
pub mod cluster;
mod cohort;
pub mod ends;
pub mod error;
pub mod hold;
pub mod member;
pub mod rollout;
pub mod stack;

mod admission;
mod adoption;
pub mod calm;
pub mod image;
pub mod look;
pub mod observe;
pub mod preflight;
pub mod service;
pub mod store;

mod claim;
pub mod clock;
mod execute;
mod health;
mod journal;
mod reach;
mod run;
mod together;
mod volume;
mod wake;
