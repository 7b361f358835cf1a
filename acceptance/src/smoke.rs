//! `make smoke`: one short scenario for each main feature, to run between two edits.

use anyhow::Result;

use crate::scenario::{self, Options, Tier};
use crate::{interrupt, scenarios};

pub fn run() -> Result<u8> {
    interrupt::listen()?;
    let options = Options::default().in_parallel()?;
    let tally = scenario::run(&scenarios::up_to(Tier::Smoke), &options)?;
    Ok(tally.exit_code(options.strict))
}
