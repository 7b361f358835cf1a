//! Starts and stops labs. A lab is up to six real Incus daemons on this machine, each in its own network namespace. A
//! lab changes nothing in the host's network namespace, and touches only its own folder, namespaces and processes.

mod acme;
mod bridge;
pub(crate) mod cluster;
pub(crate) mod containers;
mod device;
mod disk;
mod disks;
mod docker;
mod enter;
mod exchange;
mod files;
pub mod guard;
mod guests;
mod image;
pub mod incusos;
mod lan;
mod member;
mod mirror;
mod namespaces;
mod nats;
mod network;
mod ntfy;
mod oci;
mod open;
mod peer;
mod power;
mod record;
mod registry;
mod repositories;
mod s3;
mod sites;
mod teardown;
mod tunnel;
mod user_tunnel;
mod version;
mod vm;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, ensure};

use crate::observer::Observer;
use crate::process::{Missing, run, tool};

pub use acme::Acme;
pub use bridge::SocketForwarder;
pub use device::Device;
pub(crate) use disk::Disk;
pub(crate) use disks::Disks;
pub use docker::Docker;
pub use exchange::Exchange;
pub use files::FileServer;
pub use image::{Archive, BROKEN, COLLECTOR, VERSION_1, VERSION_2};
pub use lan::Lan;
pub use member::Member;
pub use mirror::Mirror;
pub(crate) use mirror::images;
pub use nats::{Nats, NatsClient};
pub use ntfy::Ntfy;
pub use oci::Kind;
pub use peer::Peer;
pub use record::Record;
pub use registry::{Login, Registry};
pub use repositories::{Repository, SshClient};
pub use s3::S3;
pub use sites::Sites;
pub use tunnel::{Keypair, Tunnel};
pub use user_tunnel::UserTunnel;
pub use version::Incus;
pub use vm::Machines;

/// The storage pool on every member. The provider uses this name by default.
pub const POOL: &str = "local";

/// The managed bridge on every member, for workloads with a NIC.
pub const NETWORK: &str = "lab0";

/// The labs that this process started and must take down.
static LIVE: Mutex<Vec<Record>> = Mutex::new(Vec::new());

/// A running lab; dropping it takes it down.
#[derive(Debug)]
pub struct Lab {
    record: Record,
    members: Vec<Member>,
    /// The index of [`Lab::gateway`].
    gateway: usize,
    guard: Option<guard::Guard>,
}

impl Lab {
    /// Starts a lab with the Incus release that `LAB_INCUS` names. Returns when every member is ready and has the
    /// images. Leaves nothing behind on an error.
    pub fn up(slug: &str, members: usize) -> Result<Lab> {
        Lab::up_with(slug, members, Incus::chosen()?)
    }

    /// Starts a lab with the given Incus release.
    pub fn up_with(slug: &str, members: usize, incus: Incus) -> Result<Lab> {
        let mut lab = Lab::make(slug, &vec![incus; members], |lab| lab.provision(members))?;
        lab.gateway = usize::from(members >= 3);
        Ok(lab)
    }

    /// Starts a cluster of `members` daemons, and a second cluster of one daemon on the same network. That extra daemon
    /// is the last in [`Lab::members`].
    pub fn up_with_second_cluster(slug: &str, members: usize) -> Result<Lab> {
        let daemons = vec![Incus::chosen()?; members + 1];
        Lab::make(slug, &daemons, |lab| {
            lab.provision(members)?;
            cluster::bootstrap(&lab.members[members])
        })
    }

    /// Starts a lab with `members + 1` daemons. The last daemon in [`Lab::members`] stays unconfigured.
    pub fn up_with_spare_machine(slug: &str, members: usize, incus: Incus) -> Result<Lab> {
        let daemons = vec![incus; members + 1];
        Lab::make(slug, &daemons, |lab| lab.provision(members))
    }

    /// Starts three members like IncusOS, whose pool is on btrfs. They have no images. Keep the disks as long as the lab.
    pub(crate) fn up_on_btrfs(slug: &str) -> Result<(Lab, [Disk; 3])> {
        let lab = Lab::up_bare(slug, 3, Incus::Os)?;
        lab.cluster(3)?;
        let disks = Disk::for_all_members(&lab, POOL)?;
        cluster::create_network(&lab.members)?;
        Ok((lab, disks))
    }

    /// Starts unconfigured daemons, without cluster, pool, network or images.
    pub fn up_bare(slug: &str, members: usize, incus: Incus) -> Result<Lab> {
        Lab::up_mixed(slug, &vec![incus; members])
    }

    /// Starts one unconfigured daemon for each of the given releases.
    pub fn up_mixed(slug: &str, members: &[Incus]) -> Result<Lab> {
        Lab::make(slug, members, |_| Ok(()))
    }

    fn make(
        slug: &str,
        daemons: &[Incus],
        furnish: impl FnOnce(&Lab) -> Result<()>,
    ) -> Result<Lab> {
        ensure!(
            (1..=6).contains(&daemons.len()),
            "a lab has one to six daemons, not {}",
            daemons.len()
        );
        check_machine()?;
        daemons.iter().try_for_each(|incus| incus.check())?;
        let record = Record::create(slug, daemons)?;
        let members = record.members.iter().cloned().map(Member::new);
        let mut lab = Lab {
            gateway: 0,
            guard: None,
            members: members.collect(),
            record,
        };
        // From here on an early return drops the lab, which takes it down.
        lab.guard = Some(register_lab(&lab.record)?);
        lab.start()
            .and_then(|()| furnish(&lab))
            .with_context(|| format!("bringing up the lab {}", lab.record.id))?;
        Ok(lab)
    }

    fn start(&self) -> Result<()> {
        {
            // Only one lab at a time may create namespaces. If two labs create the machine's first namespaces
            // concurrently, the kernel or iproute2 returns an error.
            let _alone = lock("network")?;
            network::create(&self.record)?;
        }
        self.prepare_names()?;
        for member in &self.members {
            member.launch()?;
        }
        self.members.iter().try_for_each(Member::wait_ready)
    }

    /// Clusters the first `own` daemons, and creates the pool, the network and the images.
    fn provision(&self, own: usize) -> Result<()> {
        let images = image::build(&self.record.directory)?;
        cluster::form(&self.members[..own])?;
        image::import(&self.observer(), &images)
    }

    /// Clusters the first `members` daemons, without pool, network or images.
    pub fn cluster(&self, members: usize) -> Result<()> {
        cluster::form_cluster(&self.members[..members])
    }

    /// Joins a daemon to the first member's cluster with the fewest possible requests.
    pub fn join(&self, member: &Member) -> Result<()> {
        cluster::join(self.first(), member, member.name())?;
        member.wait_listed(&self.observer(), "Online")
    }

    /// Joins a daemon under another name than its own.
    pub fn join_as(&self, member: &Member, name: &str) -> Result<()> {
        cluster::join(self.first(), member, name)
    }

    /// Adds a NIC on the bridge to the `default` profile, as `incus admin init` does.
    pub fn connect_default_profile(&self) -> Result<()> {
        let card =
            serde_json::json!({ "devices": { "eth0": { "type": "nic", "network": NETWORK } } });
        self.observer()
            .request("PATCH", "/1.0/profiles/default", Some(&card))
            .map(drop)
    }

    /// Enables NAT on [`NETWORK`], so that workloads reach the lab's LAN. Members have no route beyond it.
    pub fn enable_nat(&self) -> Result<()> {
        let nat = serde_json::json!({ "config": { "ipv4.nat": "true" } });
        self.observer()
            .request("PATCH", &format!("/1.0/networks/{NETWORK}"), Some(&nat))
            .map(drop)
    }

    /// Gives the operator a route to [`NETWORK`] through the first member, as any host of the LAN can add one.
    pub(crate) fn route_operator_to_bridge(&self) -> Result<()> {
        let bridge = self.observer().get(&format!("/1.0/networks/{NETWORK}"))?;
        let gateway = bridge["config"]["ipv4.address"].as_str();
        let subnet = gateway.context("no subnet")?.replace(".1/", ".0/");
        let (lan, member) = (self.operator()?, self.first().address());
        let route = ["-n", lan, "route", "add", &subnet, "via", member];
        run(&mut tool("ip", &route)).map(drop)
    }

    /// Sets after how many seconds of silence Incus lists a member as offline.
    pub fn set_offline_threshold(&self, seconds: u32) -> Result<()> {
        let config =
            serde_json::json!({ "config": { "cluster.offline_threshold": seconds.to_string() } });
        self.observer()
            .request("PATCH", "/1.0", Some(&config))
            .map(drop)
    }

    /// Creates a further pool on every member. `config` has the keys that belong to one member, such as `size`.
    pub fn add_pool(&self, name: &str, driver: &str, config: &serde_json::Value) -> Result<()> {
        let pool = serde_json::json!({ "name": name, "driver": driver, "config": config });
        cluster::create_on_all_members(
            "/1.0/storage-pools",
            &pool,
            &serde_json::json!({}),
            &self.members,
        )
    }

    /// Returns the lab's name, which is unique on this machine.
    pub fn id(&self) -> &str {
        &self.record.id
    }

    /// Returns the folder that holds all files of the lab.
    pub fn directory(&self) -> &Path {
        &self.record.directory
    }

    pub fn members(&self) -> &[Member] {
        &self.members
    }

    pub fn first(&self) -> &Member {
        &self.members[0]
    }

    /// Returns the member to which the programs under test connect. In a cluster of three or more, that is the second
    /// member. The first workload goes to the first member, so Incus must relay the requests about it.
    pub fn gateway(&self) -> &Member {
        &self.members[self.gateway]
    }

    /// Makes the first member the gateway, for a scenario that stops the second.
    #[must_use]
    pub fn through_first(mut self) -> Lab {
        self.gateway = 0;
        self
    }

    pub fn member(&self, name: &str) -> Result<&Member> {
        self.members
            .iter()
            .find(|member| member.name() == name)
            .with_context(|| format!("no member {name}"))
    }

    /// Returns the network namespace of the operator, a client on the lab's network that is not a member.
    pub fn operator(&self) -> Result<&str> {
        Ok(&self.operators_place()?.namespace)
    }

    /// Diverts requests that the operator's namespace sends to `member`, so that a proxy can intercept them. To do so,
    /// it assigns the member's IP address to that namespace too. All other hosts still reach the real member.
    pub fn divert(&self, member: &Member) -> Result<()> {
        network::add_address(self.operators_place()?, member.address())
    }

    fn operators_place(&self) -> Result<&record::Host> {
        let operator = self.record.operator.as_ref();
        operator.context("this lab has no operator namespace")
    }

    /// Disconnects a member from the network. Its packets are dropped silently in both directions.
    pub fn cut(&self, member: &Member) -> Result<()> {
        network::unplug(&self.record.hub, member.place())
    }

    /// Reconnects a member after [`Lab::cut`].
    pub fn reconnect(&self, member: &Member) -> Result<()> {
        network::plug(&self.record.hub, member.place())
    }

    /// Returns an observer for the first member's socket.
    pub fn observer(&self) -> Observer {
        self.first().observer()
    }

    /// Leaves the lab running after this process exits. Pass the returned record to [`down`] to stop it.
    pub fn keep(mut self) -> Result<Record> {
        self.record.kept_by = Some(crate::tofu::repository().to_owned());
        self.record.write()?;
        unregister_lab(&self.record);
        if let Some(guard) = self.guard.take() {
            guard.dismiss();
        }
        for member in &self.members {
            member.release();
        }
        let record = self.record.clone();
        // Dropping the lab would take it down.
        std::mem::forget(self);
        Ok(record)
    }

    /// Takes the lab down. Unlike a drop, this returns the errors.
    pub fn down(self) -> Result<()> {
        self.take_down()
    }

    fn take_down(&self) -> Result<()> {
        let taken_down = teardown::take_down(&self.record);
        for member in &self.members {
            member.reap();
        }
        unregister_lab(&self.record);
        taken_down
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        if !is_live(&self.record) {
            return;
        }
        if let Err(error) = self.take_down() {
            eprintln!("{error:#}");
        }
    }
}

/// Adds a lab to `LIVE`, and starts a guard process that takes the lab down if this process is killed.
fn register_lab(record: &Record) -> Result<guard::Guard> {
    live(|live| live.push(record.clone()));
    guard::Guard::watch(record)
}

fn unregister_lab(record: &Record) {
    live(|live| live.retain(|other| other.id != record.id));
}

fn is_live(record: &Record) -> bool {
    live(|live| live.iter().any(|other| other.id == record.id))
}

/// Takes down every lab of this process. Call it just before exiting.
pub fn take_down_all() {
    for record in live(std::mem::take) {
        if let Err(error) = teardown::take_down(&record) {
            eprintln!("{error:#}");
        }
    }
}

/// Takes down the lab with this record, even if another process started it.
pub fn down(record: &Record) -> Result<()> {
    teardown::take_down(record)
}

/// Simulates a power cut by killing a member's daemon, containers and helper processes.
fn power_off(place: &record::Host) -> Result<()> {
    teardown::power_off(place)
}

fn live<T>(change: impl FnOnce(&mut Vec<Record>) -> T) -> T {
    change(&mut LIVE.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Takes a machine-wide file lock. Dropping the file releases it.
pub fn lock(what: &str) -> Result<File> {
    let path = std::env::temp_dir().join(format!("validate-{what}.lock"));
    let file = File::options().create(true).append(true).open(&path);
    let file = file.with_context(|| format!("opening {}", path.display()))?;
    file.lock()
        .with_context(|| format!("locking {}", path.display()))?;
    Ok(file)
}

/// Fails with [`Missing`] if this machine can't run a lab.
pub fn check_machine() -> Result<()> {
    if !rustix::process::geteuid().is_root() {
        return Err(Missing("root (a lab needs network namespaces)".into()).into());
    }
    for (file, package) in [
        (image::BUSYBOX, "busybox-static"),
        ("/usr/bin/unshare", "util-linux"),
    ] {
        if !Path::new(file).exists() {
            return Err(Missing(format!(
                "{file} (run acceptance/prerequisites, it installs {package})"
            ))
            .into());
        }
    }
    Incus::default().check()
}

/// Builds the lab's images in `folder` and imports them into another server, such as the simulator.
pub fn give_images(observer: &Observer, folder: &Path) -> Result<()> {
    image::import(observer, &image::build(folder)?)
}

/// Imports one image file under an alias.
pub fn give_image(observer: &Observer, alias: &str, file: &Path) -> Result<()> {
    image::import(observer, &[(alias, file.to_owned())])
}

fn folder_of_labs() -> PathBuf {
    std::env::temp_dir()
}

/// Removes a folder recursively. Treats a missing folder as success.
fn remove_folder(path: &Path) -> Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("removing {}", path.display()))
        }
        _ => Ok(()),
    }
}
