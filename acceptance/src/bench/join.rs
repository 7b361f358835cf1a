//! Times two ways to join a machine to a cluster: `tofu apply`, and raw API requests.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::{median, ratio};
use crate::lab::Incus;
use crate::scenario::Context;
use crate::scenarios::joins::{MemberConfig, Site, resource};

/// How often each way of joining is timed. The count is odd, so that the median is a measured value.
const ROUNDS: usize = 5;

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::clustered(context, "bench-join", &[Incus::V6; 2], 1)?;
    let joiner = site.lab.member("m2")?;
    site.declare(&["m1"], &[MemberConfig::join("m2")])?;
    let (mut ours, mut by_hand, mut floor) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        ours.push(site.workspace.apply()?.succeeded()?.took);
        floor.push(site.workspace.expect_empty_plan()?.took);
        site.workspace.forget(&resource("m2"))?;
        site.start_over(joiner)?;
        let since = Instant::now();
        site.lab.join(joiner)?;
        by_hand.push(since.elapsed());
        site.start_over(joiner)?;
    }
    site.down()?;
    let milliseconds = |time: Duration| time.as_secs_f64() * 1e3;
    let (ours, by_hand, floor) = (median(ours), median(by_hand), median(floor));
    // Subtract the time of an empty plan, because the fixed cost of `tofu` would dominate a short join.
    let rest = ours.saturating_sub(floor);
    println!(
        "join                 {:.0} ms, of which an empty plan takes {:.0} ms; the rest is {:.2} of {:.0} ms for the same by raw \
         API (aim: at most 1.3)",
        milliseconds(ours),
        milliseconds(floor),
        ratio(rest, by_hand),
        milliseconds(by_hand),
    );
    Ok(())
}
