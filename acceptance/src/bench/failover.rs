//! Measures the automatic failover after a power cut of each member, and a rolling reboot.

use anyhow::Result;

use crate::scenario::Context;
use crate::scenarios::auto_failover::power;

pub(super) fn run(context: &Context) -> Result<()> {
    println!("{}", power::cuts_and_reboots(context)?);
    Ok(())
}
