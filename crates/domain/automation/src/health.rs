//! Turns the agent's own health checks into verdicts.

pub mod tally;
pub mod target;
#[cfg(test)]
mod tests;
