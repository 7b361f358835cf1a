//! Two emulated machines with encrypted ZFS pools, for the app `db`.

use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};

use crate::lab::{Lab, Machines};
use crate::observer::Observer;
use crate::process::{self, tool, wait_until};
use crate::scenario::Context;
use crate::scenarios::moves::database::now;
use crate::scenarios::protection::site::Point;
use crate::scenarios::{endpoint, exec_in};

pub(super) const TIMEOUT: Duration = Duration::from_secs(900);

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

pub(super) struct Site {
    pub(super) machines: Machines,
    pub(super) observer: Observer,
    pub(super) homelabctl: PathBuf,
    began: Instant,
}

impl Site {
    pub(super) fn up(context: &Context, lab: &Lab) -> Result<Site> {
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

    pub(super) fn log(&self, text: &str) {
        eprintln!("after {:.0?}: {text}", self.began.elapsed());
    }

    pub(super) fn ctl(&self, line: &str) -> Result<String> {
        let mut command = tool("ip", &["netns", "exec", &self.machines.namespace()]);
        process::run(
            command
                .arg(&self.homelabctl)
                .args(line.split(' '))
                .args(["--endpoint", &endpoint(self.observer.socket())]),
        )
    }

    pub(super) fn exec(&self, script: &str) -> Result<()> {
        exec_in(
            &self.observer,
            &self.observer.only_workload("db")?.name,
            script,
        )
        .map(drop)
    }

    /// Makes a change, and waits for the next copy. Returns how many bytes ZFS has received meanwhile.
    pub(super) fn round(&self, number: u8, change: impl FnOnce() -> Result<()>) -> Result<u64> {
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
    pub(super) fn next_copy(&self) -> Result<String> {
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
