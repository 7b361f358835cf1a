//! The clients of the apps. They write numbered values, and tell the judge what they see.

mod copies;
mod leases;
mod networks;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use judge::{AnnouncementId, Judge, Values, Violation, Workload};
use simulator::server::TrueInstance;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::fleet::ROOT_DISK;
use crate::seconds;
use crate::story::App;
use crate::world::World;

/// The time between two writes while Incus changes instances or volumes.
const BUSY_INTERVAL: Duration = Duration::from_millis(150);
/// The time between two writes otherwise.
const IDLE_INTERVAL: Duration = seconds(15);
/// The time between two checks of all stores, which are expensive. A value that is gone doesn't come back meanwhile.
const STORE_INTERVAL: Duration = seconds(40);
/// How long the last request of a killed command may still be on its way.
const REQUEST_DELAY: Duration = seconds(20);

/// A broken promise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Failure {
    /// The same text for all failures of a kind.
    pub(crate) title: String,
    pub(crate) detail: String,
}

impl From<Violation> for Failure {
    fn from(violation: Violation) -> Self {
        Self {
            title: violation.title().to_owned(),
            detail: violation.to_string(),
        }
    }
}

pub(crate) fn fail<T>(title: &str, detail: impl Into<String>) -> Result<T, Failure> {
    Err(Failure {
        title: title.to_owned(),
        detail: detail.into(),
    })
}

#[derive(Default)]
pub(crate) struct Checks {
    pub(crate) judge: Judge,
    pub(crate) last_value: u64,

    pub(crate) copies: copies::Copies,
    /// The workload to which each app's client is connected.
    connections: BTreeMap<App, String>,
    /// The workloads that still run, although the user has confirmed that their member is off.
    survivors: Vec<TrueInstance>,
    announcements: Vec<Announcement>,
    leases: leases::Leases,
    /// The first workload of each exclusive app.
    first_hosts: Vec<judge::network::Host>,
}

struct Announcement {
    app: App,
    id: AnnouncementId,
    /// Cancelled when the operation can no longer begin.
    expiry: CancellationToken,
    /// When a client has first noticed that.
    expired_at: Option<Instant>,
}

impl Checks {
    /// Notes that a command has announced other data for a volume, which has the values `kept`.
    pub(crate) fn announce(
        &mut self,
        app: App,
        volume: &str,
        kept: Values,
        expiry: &CancellationToken,
    ) {
        let id = self.judge.announce_loss(volume, kept);
        self.announcements.push(Announcement {
            app: app.writer(),
            id,
            expiry: expiry.clone(),
            expired_at: None,
        });
    }

    pub(crate) fn confirm_falsely(&mut self, survivor: TrueInstance) {
        self.survivors.push(survivor);
    }

    /// Checks that an app runs only once, except on a member where a workload of this app has survived a confirmation.
    fn check_exclusive(&mut self, app: App, workloads: &[TrueInstance]) -> Result<(), Violation> {
        let is_own = |one: &&TrueInstance| one.name.split('-').next() == Some(app.name());
        for survivor in self.survivors.iter().filter(is_own) {
            self.judge.confirm_falsely(&survivor.member);
        }
        let workloads = workloads
            .iter()
            .cloned()
            .map(|TrueInstance { name, member, .. }| Workload { name, member });
        let verdict = self
            .judge
            .check_reachable(app.name(), &Vec::from_iter(workloads));
        for survivor in &self.survivors {
            self.judge.end_false_confirmation(&survivor.member);
        }
        verdict
    }

    /// Returns the workload that the app's client uses now.
    fn connect(&mut self, world: &World, app: App) -> Result<Option<TrueInstance>, Failure> {
        let is_same =
            |a: &TrueInstance, b: &TrueInstance| a.name == b.name && a.started_at == b.started_at;
        self.survivors
            .retain(|survivor| world.writers().any(|workload| is_same(&workload, survivor)));
        let mut reachable = world.reachable(app);
        self.check_exclusive(app, &reachable)?;
        // A client that has reached the new workload doesn't return to a survivor.
        let is_alone = reachable.len() == 1;
        reachable.retain(|workload| {
            !self
                .survivors
                .iter()
                .any(|survivor| is_same(workload, survivor))
                || is_alone && self.connections.get(&app) == Some(&workload.name)
        });
        Ok(reachable.pop())
    }

    /// Reads the app's data, and writes the next value.
    fn visit(&mut self, world: &World, app: App) -> Result<(), Failure> {
        if app == App::Db && world.setup.has_auto_failover {
            self.check_lease(world)?;
        }
        let Some(workload) = self.connect(world, app)? else {
            return Ok(());
        };
        let (now, volumes) = (world.began.elapsed(), world.setup.volumes(app));
        let read = |volume: &String| {
            match volume.as_str() {
                ROOT_DISK => world.control.read_root_disk(&workload.name),
                _ => world.control.read_volume(&workload.name, volume),
            }
            .unwrap_or_default()
        };
        let contents: Vec<Values> = volumes.iter().map(read).collect();
        for (volume, held) in volumes.iter().zip(&contents) {
            self.judge.check_data(volume, held, now)?;
        }
        if contents[1..].iter().any(|held| *held != contents[0]) {
            return fail("an app runs on volumes of different times", workload.name);
        }
        // A survivor answers with the old data, although the announced switch has happened.
        let is_survivor = self
            .survivors
            .iter()
            .any(|survivor| survivor.name == workload.name);
        let is_over = |announced: &mut Announcement| {
            announced.app == app
                && !is_survivor
                && announced.expiry.is_cancelled()
                && announced
                    .expired_at
                    .get_or_insert_with(Instant::now)
                    .elapsed()
                    > REQUEST_DELAY
                && world.record("move", app).is_none()
        };
        for announced in self.announcements.extract_if(.., is_over) {
            self.judge.withdraw(announced.id);
        }
        if world.control.write(&workload.name, [self.last_value]) {
            for volume in &volumes {
                self.judge.confirm(volume, self.last_value, now);
            }
            if app == App::Db {
                self.leases.written_at = now;
            }
        }

        self.connections.insert(app, workload.name);
        Ok(())
    }
}

impl World {
    pub(crate) fn visit_apps(&self) {
        let mut checks = self.checks.borrow_mut();
        checks.last_value += 1;
        self.require(self.check_stops());
        self.require(self.check_jobs());
        for app in App::WITH_DATA {
            self.require(checks.visit(self, app));
        }
    }

    pub(crate) fn check_stores(&self) -> Result<(), Failure> {
        let volumes = self.volumes();
        let Checks {
            judge,
            copies,
            announcements,
            ..
        } = &mut *self.checks.borrow_mut();
        if let Some(torn) = volumes
            .iter()
            .find(|volume| !volume.is_complete && !volume.name.starts_with("homelab."))
        {
            return fail("a live volume is incomplete", &torn.name);
        }
        judge.check_stores(&self.stores(&volumes))?;
        // After an announcement, the volumes may hold other data before any client has seen it.
        let checks_age = !self.had_wrong_clock.get()
            && announcements
                .iter()
                .all(|announced| announced.app != App::Db);
        copies.check(self, judge, &volumes, checks_age)
    }

    pub(crate) async fn run_clients(self: Rc<Self>) {
        let mut checked_at = Instant::now();
        loop {
            self.visit_apps();
            if checked_at.elapsed() >= STORE_INTERVAL {
                self.require(self.check_stores());
                checked_at = Instant::now();
            }
            sleep(BUSY_INTERVAL).await;
            let _ = timeout(IDLE_INTERVAL, self.traffic.changed.notified()).await;
        }
    }
}
