//! Tests for membership decisions, with one module for each phase of a member's life.

mod capacity;
mod claims;
mod document;
mod evacuating;
mod joining;
mod leftovers;
mod listed;
mod os;
mod overlap;
mod refusing;
mod removal_cleanup;
mod removing;
mod repairing;
mod voting;
