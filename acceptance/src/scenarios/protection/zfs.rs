//! Tests copies, backups, moves and restores on encrypted ZFS pools, in two emulated machines.

use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::site::Point;
use crate::lab::{Incus, Lab, Machines, VERSION_1, VERSION_2};
use crate::observer::Observer;
use crate::process::{self, tool, wait_until};
use crate::scenario::Context;
use crate::scenarios::agent::site::quick_agent;
use crate::scenarios::moves::database::now;
use crate::scenarios::{App, endpoint, exec_in, provider};

const TIMEOUT: Duration = Duration::from_secs(900);
const MEBIBYTE: u64 = 1 << 20;
/// Writes 24 MiB that no pool can compress.
const FILL: &str = "dd if=/dev/urandom of=/data/ballast bs=1M count=24 conv=notrunc,fsync";

/// Makes a pool with the options of IncusOS, and starts Incus. The default `spa_asize_inflation` makes writes crawl
/// under a small quota.
const BOOT: &str = "set -e
export PATH=/usr/libexec/incus:$PATH INCUS_SECURITY_APPARMOR=false INCUS_SKIP_INSTANCE_TYPES=true GOGC=400
mount -t cgroup2 none /sys/fs/cgroup; mkdir -p /dev/shm /run/lock; mount --make-rshared /
echo +cpu +memory +pids +cpuset +io >/sys/fs/cgroup/cgroup.subtree_control
modprobe zfs spa_asize_inflation=1
head -c 32 /dev/urandom >/etc/zfs/key; truncate -s 2G /pool.img
zpool create -o ashift=12 -O encryption=aes-256-gcm -O keyformat=raw -O keylocation=file:///etc/zfs/key -O mountpoint=none tank /pool.img
install /dev/stdin /usr/libexec/incus/zfs <<'END'
#!/bin/sh
# Counts the bytes that each copy sends.
[ $1 = receive ] || exec /usr/sbin/zfs \"$@\"
dd bs=1M 2>>/received | /usr/sbin/zfs \"$@\"
END
touch /received
setsid incusd --group root >/incusd.log 2>&1 &";

/// The root disks are on `dir`, because an emulated CPU needs minutes to encrypt an image.
const POOLS: &str = "set -e
incus config set cluster.offline_threshold=120
for member in m1 m2; do
    incus storage create local dir --target $member
    incus storage create data zfs source=tank/incus --target $member
    incus network create apps --target $member
done
incus storage create local dir
incus storage create data zfs
incus network create apps ipv4.address=10.97.0.1/24 ipv4.nat=true ipv6.address=none
incus profile device add default root disk path=/ pool=local
incus profile device add default eth0 nic network=apps";

struct Site {
    machines: Machines,
    observer: Observer,
    homelabctl: PathBuf,
    began: Instant,
}

pub(super) fn run(context: &Context) -> Result<()> {
    context.programs.agent()?;
    let lab = Lab::up_bare("zfs", 1, Incus::V7)?;
    let (_mirror, server) = (lab.mirror()?, lab.rest_server()?);
    let site = Site::up(context, &lab)?;
    let mut workspace = context.workspace("zfs")?;
    workspace.enter(&lab);
    workspace.set_timeout(TIMEOUT);
    let deploy = |image, size: &str, backup: &str| {
        let db = App {
            more: format!(
                "volumes = {{ data = {{ path = \"/data\", pool = \"data\", size = \"{size}\" }} }}\n\
                 standby = {{ every = \"1m\" }}\nsnapshot_before_upgrade = true\non_destroy = {{ delete_volumes = true }}\n\
                 depends_on = [homelab_app.agent]\n{backup}"
            ),
            ..App::new("db", 1, image)
        };
        let text = provider(&[endpoint(site.observer.socket())], "homelab")
            + &quick_agent()
            + &db.exclusive_hcl().replace("\"30s\"", "\"5m\"");
        workspace.main(&text)?;
        workspace.apply()?.succeeded().map(drop)
    };
    let backup = server.hcl("");
    site.log("the cluster is ready");

    deploy(VERSION_1, "40MiB", "")?;
    workspace
        .shell(&format!(
            "{} doctor --endpoint {}",
            site.homelabctl.display(),
            endpoint(site.observer.socket())
        ))?
        .says("incus storage set data volume.zfs.use_refquota=true")?;
    site.log("doctor has named the pool key");
    let first = site.round(1, || site.exec(FILL))?;
    ensure!(
        first > 24 * MEBIBYTE,
        "the first round has sent only {first} bytes"
    );
    let later = [
        site.round(2, || {
            deploy(VERSION_1, "40MiB", &backup).and_then(|()| site.ctl("backup db").map(drop))
        })?,
        site.round(3, || deploy(VERSION_2, "40MiB", &backup))?,
        site.round(4, || Ok(()))?,
        site.round(5, || deploy(VERSION_2, "44MiB", &backup))?,
    ];
    ensure!(
        later.iter().all(|sent| *sent < 4 * MEBIBYTE),
        "the later rounds have sent {later:?} bytes"
    );

    // The snapshots must not count against the size, and the copy must take more than the first size.
    site.round(6, || site.exec(&FILL.replace("count=24", "count=41")))?;
    site.exec("echo 7 >/data/round && truncate -s 1M /data/ballast")?;
    let home = site.observer.only_workload("db")?.location;
    for member in [if home == "m1" { "m2" } else { "m1" }, &home] {
        site.ctl(&format!("move db {member} --allow-stop --yes"))?;
        site.exec("grep -x 7 /data/round")?;
        site.log(&format!("db has moved to {member}"));
    }

    let copy = site.next_copy()?;
    site.exec("rm /data/round")?;
    site.ctl(&format!("restore db {copy} --yes"))?;
    site.exec("grep -x 7 /data/round")?;
    site.log("the copy is restored");
    // Only a person deletes a rescue volume.
    site.machines.shell(1, "incus storage volume delete data $(incus storage volume list data -f csv -c n | grep -x 'homelab.rescue[.0-9]*')")?;

    workspace.main(&provider(&[endpoint(site.observer.socket())], "homelab"))?;
    workspace.apply()?.succeeded()?;
    for machine in [1, 2] {
        let datasets = site.machines.shell(machine, "zfs list -H -o name -t all")?;
        ensure!(
            !datasets.contains("custom/"),
            "m{machine} still has {datasets}"
        );
    }
    Ok(())
}

impl Site {
    fn up(context: &Context, lab: &Lab) -> Result<Site> {
        let (machines, began) = (Machines::new("zfs")?, Instant::now());
        machines.control("start 1")?;
        machines.control("start 2")?;
        machines.connect(lab)?;
        for machine in [1, 2] {
            machines.wait_for_boot(machine)?;
            machines.use_mirror(machine, lab)?;
            machines.shell(
                machine,
                &format!("ip address add 10.99.0.23{machine}/24 dev eth0; {BOOT}"),
            )?;
        }
        for machine in [1, 2] {
            machines.shell(machine, "incus admin waitready")?;
        }
        let observer = machines.form_cluster()?;
        machines.shell(1, POOLS)?;
        Ok(Site {
            machines,
            observer,
            homelabctl: context.programs.homelabctl()?,
            began,
        })
    }

    fn log(&self, text: &str) {
        eprintln!("after {:.0?}: {text}", self.began.elapsed());
    }

    fn ctl(&self, line: &str) -> Result<String> {
        let mut command = tool("ip", &["netns", "exec", &self.machines.namespace()]);
        process::run(
            command
                .arg(&self.homelabctl)
                .args(line.split(' '))
                .args(["--endpoint", &endpoint(self.observer.socket())]),
        )
    }

    fn exec(&self, script: &str) -> Result<()> {
        exec_in(
            &self.observer,
            &self.observer.only_workload("db")?.name,
            script,
        )
        .map(drop)
    }

    /// Makes a change, and waits for the next copy. Returns how many bytes ZFS has received meanwhile.
    fn round(&self, number: u8, change: impl FnOnce() -> Result<()>) -> Result<u64> {
        let before = self.received()?;
        change()?;
        self.exec(&format!("echo {number} >/data/round"))?;
        self.next_copy()?;
        let sent = self.received()? - before;
        self.log(&format!("round {number} has sent {sent} bytes"));
        Ok(sent)
    }

    fn received(&self) -> Result<u64> {
        let mut bytes = 0;
        for machine in [1, 2] {
            let sum = self.machines.shell(
                machine,
                "awk '/bytes/ { sum += $1 } END { print sum + 0 }' /received",
            )?;
            bytes += sum.trim().parse::<u64>()?;
        }
        Ok(bytes)
    }

    /// Waits for a good copy of a snapshot that is taken from now on, and returns its id.
    fn next_copy(&self) -> Result<String> {
        let (since, mut found) = (now(), None);
        wait_until("a new copy is good", TIMEOUT, || {
            thread::sleep(Duration::from_secs(10));
            let points: Vec<Point> =
                serde_json::from_str(&self.ctl("snapshots db --local --json")?)?;
            found = points
                .into_iter()
                .find(|point| point.kind == "copy" && point.at > since);
            Ok(found.is_some())
        })
        .with_context(|| format!("{:?}", self.ctl("status")))?;
        Ok(found.context("db has no copy")?.id)
    }
}
