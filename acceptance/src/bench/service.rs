//! Compares the throughput through a service's address with that through the replica's own address.

use std::io::{self, Read as _};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::{median, ratio};
use crate::lab::Lab;
use crate::process::{self, tool};
use crate::scenario::Context;
use crate::scenarios::service::client::Client;
use crate::scenarios::service::site::Site;

pub(super) const MEBIBYTES: u64 = 256;

const ZEROS: &str = "/cgi-bin/zeros";

const ROUNDS: usize = 9;

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = Lab::up("bench", 1)?;
    let site = Site::new(context, &lab, "web", 80)?;
    site.apply()?;
    let state = site.workspace.attributes("homelab_app.app")?;
    let own = state["workloads"]["0"]["addresses"][0]
        .as_str()
        .context("an address")?;
    // Route the replica's address through its member, so that direct and service traffic take the same path.
    process::run(&mut tool(
        "ip",
        &[
            "-n",
            lab.operator()?,
            "route",
            "add",
            own,
            "via",
            lab.first().address(),
        ],
    ))?;
    let (service, replica) = (site.client()?, Client::new(&lab, &format!("{own}:80"))?);
    let rounds = (0..ROUNDS).map(|_| Ok((download(&service, ZEROS)?, download(&replica, ZEROS)?)));
    let (forwarded, direct): (Vec<_>, Vec<_>) = rounds.collect::<Result<_>>()?;
    let (forwarded, direct) = (median(forwarded), median(direct));
    println!(
        "Service: {MEBIBYTES} MiB take {forwarded:.0?} through its address and {direct:.0?} from the replica's own: {:.2} times \
         the throughput",
        ratio(direct, forwarded)
    );
    lab.down()
}

pub(super) fn download(client: &Client, path: &str) -> Result<Duration> {
    let mut stream = client.download(path)?.take(MEBIBYTES << 20);
    let began = Instant::now();
    let bytes = io::copy(&mut stream, &mut io::sink())?;
    ensure!(
        bytes == MEBIBYTES << 20,
        "the download ended after {bytes} bytes"
    );
    Ok(began.elapsed())
}
