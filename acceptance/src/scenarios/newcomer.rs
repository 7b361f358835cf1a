//! The first hour of a new user.

use crate::scenario::Scenario;

pub(super) const SCENARIOS: &[Scenario] = &[];
