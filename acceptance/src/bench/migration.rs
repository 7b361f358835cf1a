//! Measures how long a live migration stalls a connection to a service address. The peer is `incus move` of the same
//! machine on the LAN. A connection that breaks fails the benchmark.

use anyhow::Result;

use super::{median, ratio};
use crate::scenario::Context;
use crate::scenarios::virtual_machines::migration::Migrations;

const ROUNDS: usize = 7;

pub(super) fn run(context: &Context) -> Result<()> {
    let machines = Migrations::up(context, "bench-migration")?;
    let address = machines.launch_on_lan("peer")?;
    let rounds = (0..ROUNDS).map(|_| {
        Ok((
            machines.move_app()?,
            machines.move_with_incus("peer", address)?,
        ))
    });
    let (ours, peer): (Vec<_>, Vec<_>) = rounds.collect::<Result<_>>()?;
    println!("stalls at a service address: {ours:.2?}\nstalls on the LAN: {peer:.2?}");
    let (ours, peer) = (median(ours), median(peer));
    println!(
        "{ROUNDS} live migrations reset no connection, and stall one for {ours:.2?}; `incus move` on the LAN for {peer:.2?}: \
         {:.2} times (aim: at most 1.2)",
        ratio(ours, peer)
    );
    machines.site.lab.down()
}
