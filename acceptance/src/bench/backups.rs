//! Measures a backup of 100,000 files of which ten have changed. The peer is restic in a running container, with a warm
//! cache and a repository of its own on the same server.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};

use super::{median, ratio};
use crate::lab::Repository;
use crate::scenario::Context;
use crate::scenarios::exec_in;
use crate::scenarios::protection::site;

const ROUNDS: u32 = 3;
const FILL: &str = "cd /data; for folder in $(seq 100); do mkdir $folder; for file in $(seq 1000); do echo $folder $file >$folder/$file; done; done";

pub(super) fn run(context: &Context) -> Result<()> {
    let (site, _mirror) = site::one_server(context, "bench-backups")?;
    let server = site.lab.rest_server()?;
    site.deploy(&site::small_app("db", &server.hcl("")))?;
    exec_in(&site.observer, "db-g0", FILL)?;
    site.ctl("backup db")?;

    let images = site.observer.list("/1.0/images?recursion=1")?;
    let image = images
        .iter()
        .find(|image| image.to_string().contains("restic"))
        .context("restic's image is missing")?;
    let peer = serde_json::json!({
        "name": "peer", "start": true, "source": { "type": "image", "fingerprint": image["fingerprint"] },
        "config": { "oci.entrypoint": "sleep 3600" },
        "devices": {
            "root": { "type": "disk", "path": "/", "pool": "local" },
            "data": { "type": "disk", "path": "/data", "pool": "data", "source": "db-data" },
        },
    });
    let start = time(|| site.observer.post("/1.0/instances", &peer))?;
    let restic = |line: &str| {
        let script = format!(
            "RESTIC_PASSWORD={} restic --quiet --repo {}-peer {line}",
            Repository::PASSWORD,
            server.url
        );
        exec_in(&site.observer, "peer", &script)
    };
    restic("init")?;
    restic("backup /data")?;

    let (mut ours, mut alone) = (Vec::new(), Vec::new());
    for round in 0..ROUNDS {
        exec_in(
            &site.observer,
            "db-g0",
            &format!("for folder in $(seq 10); do echo {round} >>/data/$folder/1; done"),
        )?;
        alone.push(time(|| restic("backup /data"))?);
        ours.push(time(|| site.ctl("backup db"))?);
    }
    let (ours, alone) = (median(ours), median(alone));
    println!(
        "a backup of 100,000 files with ten changed takes {ours:.2?}, restic alone {alone:.2?}, and the start of a container {start:.2?}: {:.2} times without that start",
        ratio(ours.saturating_sub(start), alone)
    );
    Ok(())
}

fn time<T>(work: impl FnOnce() -> Result<T>) -> Result<Duration> {
    let since = Instant::now();
    work().map(|_| since.elapsed())
}
