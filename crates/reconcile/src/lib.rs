//! Observe, let `domain` decide, record, execute: the middle of the walk, shared by everything that reconciles.
//!
//! ```text
//! provider/src/resources/app.rs ──> app.rs ──> rollout.rs ──┬─> observe.rs, health.rs   what is
//!                                   publish                 ├─> domain::app::rollout         what to do (pure)
//!                                                           ├─> store.rs                recorded, before it is done
//!                                                           └─> execute.rs, claim.rs    done: one arm per step
//! ```
//!
//! After this crate: `incus`, one request each. Deliberately not here: any choice between steps (`domain`), any
//! knowledge of OpenTofu (`provider`), any wire format (`incus`).

pub mod agent;
pub mod app;
pub mod cluster;
pub mod context;
pub mod error;
mod health;
pub mod image;
pub mod member;
pub mod observe;
pub mod service;
pub mod stack;
pub mod store;
