//! The real `reconcile::member` against machines in memory: on IncusOS, which no lab runs, and with faults at every step.
//!
//! `fleet.rs` has the machines and `traffic.rs` records their requests. `site.rs` adds processes that fail, for the stories of
//! `disturbed.rs` and `removing.rs`. The scenarios in `acceptance/` show members on real servers.

mod absence;
mod disturbed;
mod fleet;
mod hand;
mod invariants;
mod joining;
mod leaving;
#[path = "../executor/random.rs"]
mod random;
mod removing;
mod repairing;
mod resuming;
mod seeding;
mod site;
mod traffic;
