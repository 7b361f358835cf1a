//! Runs the real `reconcile::member` code against simulated machines. This covers IncusOS, which the acceptance tests
//! can't run, and faults at every step.

mod absence;
mod direct;
mod disturbed;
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
mod testbed;
mod traffic;
