//! Tests for membership decisions, with one module for each phase of a member's life.

mod capacity;
mod claims;
mod joining;
mod left;
mod leftovers;
mod listed;
mod refusing;
mod removing;
mod repairing;
mod voting;
