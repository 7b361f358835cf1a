//! Users find an app at the same address after every rollout.

use crate::scenario::Scenario;

pub(super) const SCENARIOS: &[Scenario] = &[];
