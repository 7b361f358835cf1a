//! Seeded stories of copies, failovers and restores, with a fault at a random moment of each.
//!
//! A story does the agent's duties itself, so that it can kill each of them, and is short enough to run thousands of
//! times. `DATA_SEEDS=0..10000` selects the stories.

use core::cell::RefCell;
use core::time::Duration;

use domain::app::spec::AppSpec;
use domain::protection::PointKind;
use domain::protection::duty::Duty;
use reconcile::error::Error;
use reconcile::{moves, protection};
use serde_json::json;
use simulator::server::{Driver, Fate};
use tokio::time::{sleep, timeout};

use super::truth::Truth;
use super::{db, protected, standby};
use crate::random::Random;
use crate::site::{Site, play, seconds};

const CHAPTERS: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    None,
    Kill,
    SourceDies,
    SourceIsCutOff,
    TargetDies,
    TargetIsFull,
    ResponseIsLost,
    RequestIsLate,
}

struct Story {
    site: Site,
    spec: AppSpec,
    random: Random,
    truth: RefCell<Truth>,
}

impl Story {
    async fn duty(&self, duty: Duty) -> Result<(), Error> {
        protection::run(&self.site.person(), &db(), &duty).await
    }

    fn write(&self) {
        let confirmed = &mut self.truth.borrow_mut().confirmed;
        let record = confirmed.len() as u64;
        if self
            .site
            .running_db()
            .is_some_and(|(name, _)| self.site.control.write(&name, [record]))
        {
            confirmed.insert(record);
        }
    }

    /// Runs `work` under writes, with `fault` after `delay`. `members` are the source and the target.
    async fn disturbed(
        &self,
        (fault, delay, request): (Fault, Duration, u64),
        members: &[String; 2],
        work: impl Future<Output = Result<(), Error>>,
    ) -> bool {
        let (control, mut count) = (&self.site.control, 0);
        self.site.disturb(move |_, line| {
            count += u64::from(!line.starts_with("GET"));
            match fault {
                Fault::ResponseIsLost if count == request && !line.starts_with("GET") => {
                    Fate::ResponseLost
                }
                Fault::RequestIsLate if count == request && !line.starts_with("GET") => {
                    Fate::Held(seconds(3))
                }
                _ => Fate::Answered,
            }
        });
        let strike = async {
            sleep(delay).await;
            match fault {
                Fault::Kill | Fault::RequestIsLate => return,
                Fault::SourceDies => control.power_off(&members[0]),
                Fault::SourceIsCutOff => control.cut_off(&members[0]),
                Fault::TargetDies => control.power_off(&members[1]),
                Fault::TargetIsFull => control.fill_pool(&members[1]),
                Fault::None | Fault::ResponseIsLost => {}
            }
            // The agent ends a job whose member has failed.
            sleep(seconds(20)).await;
        };
        let write = async {
            loop {
                self.write();
                sleep(seconds(1) / 3).await;
            }
        };
        let has_succeeded = tokio::select! {
            biased;
            result = Box::pin(work) => result.is_ok(),
            () = strike => false,
            () = write => unreachable!("the client writes for ever"),
        };
        self.site.disturb(|_, _| Fate::Answered);
        has_succeeded
    }

    fn fault(&mut self, faults: &[Fault], within_ms: u64) -> (Fault, Duration, u64) {
        (
            self.random.pick(faults),
            Duration::from_millis(self.random.below(within_ms)),
            1 + self.random.below(16),
        )
    }

    async fn check(&self) -> Option<Vec<u64>> {
        let mut truth = self.truth.take();
        let newest = truth.check(&self.site).await;
        self.truth.replace(truth);
        newest.map(Vec::from_iter)
    }

    /// Ends all faults, and does what the agent would do then.
    async fn heal(&self) {
        let site = &self.site;
        for member in site.control.members() {
            site.control.free_pool(&member);
            if !site.control.answers(&member) {
                site.control.bring_back(&member);
            }
        }
        sleep(seconds(5)).await;
        let look = reconcile::observe::snapshot::read_basic(&site.cluster)
            .await
            .expect("a look");
        let record = look.fleet.data_of(&db());
        if let Some(freeze) = record.and_then(|record| {
            record
                .freeze
                .as_ref()
                .or(record.late_freeze(&look.view("default")))
        }) {
            self.duty(Duty::Thaw(freeze.clone())).await.expect("a thaw");
        }
        moves::settle(&site.person(), &db(), &|_| {})
            .await
            .expect("the end of a restore");
        if site
            .fleet()
            .await
            .data_of(&db())
            .is_some_and(|record| !record.stale.is_empty())
        {
            self.duty(Duty::Retire).await.expect("a rescue volume");
        }
        if site.running_db().is_none() {
            site.apply(&self.spec).await.expect("a start");
        }
        self.check().await;
    }

    async fn chapter(&mut self) {
        let (home, before) = (self.site.member_of("db"), self.site.records());
        let last = self
            .site
            .fleet()
            .await
            .data_of(&db())
            .and_then(|record| Some(record.standby.as_ref()?.copy.to.clone()));
        let members = [
            home.clone(),
            last.filter(|member| *member != home)
                .unwrap_or_else(|| self.site.other_than(&home)),
        ];
        let all = [
            Fault::None,
            Fault::Kill,
            Fault::SourceDies,
            Fault::SourceDies,
            Fault::SourceIsCutOff,
            Fault::TargetDies,
            Fault::TargetIsFull,
            Fault::ResponseIsLost,
            Fault::RequestIsLate,
        ];
        let fault = self.fault(&all, 4000);
        let is_copied = self.disturbed(fault, &members, self.duty(Duty::Copy)).await;
        let copy = self.check().await;
        assert!(
            !is_copied
                || copy
                    .as_ref()
                    .is_some_and(|copy| before.iter().all(|record| copy.contains(record))),
            "the copy lacks earlier records"
        );
        match self.random.below(6) {
            _ if fault.0 == Fault::SourceDies => self.fail_over(&members, copy).await,
            0 | 1 => self.restore().await,
            2 if fault.0 == Fault::None => self.delete_snapshots(&home).await,
            _ => {}
        }
        self.heal().await;
    }

    async fn fail_over(&mut self, members: &[String; 2], copy: Option<Vec<u64>>) {
        self.site.control.power_off(&members[0]);
        self.site.fence(&members[0]).await;
        let fault = self.fault(
            &[
                Fault::None,
                Fault::None,
                Fault::Kill,
                Fault::ResponseIsLost,
                Fault::RequestIsLate,
            ],
            3000,
        );
        self.disturbed(fault, members, self.duty(Duty::FailOver))
            .await;
        self.check().await;
        // Otherwise the old member returns in the middle of the failover.
        if self.random.below(3) > 0 {
            sleep(seconds(4)).await;
            moves::settle(&self.site.person(), &db(), &|_| {})
                .await
                .expect("the end of a failover");
            self.duty(Duty::FailOver).await.expect("a failover");
            let record = self
                .site
                .fleet()
                .await
                .data_of(&db())
                .cloned()
                .unwrap_or_default();
            if record.stale.is_empty() {
                assert!(
                    record
                        .newest(PointKind::Copy)
                        .all(|point| Some(point.at) < record.switched_at),
                    "no failover despite a good copy"
                );
            } else {
                assert!(
                    self.site.records().starts_with(&copy.expect("a copy")),
                    "the app lacks records of the copy"
                );
            }
        }
    }

    async fn restore(&mut self) {
        self.heal().await;
        let points = [
            self.site.points(&db(), PointKind::Copy).await,
            self.site.points(&db(), PointKind::Rescue).await,
        ]
        .concat();
        let Some(point) = points.get(self.random.below(points.len() as u64) as usize) else {
            return;
        };
        let members = [self.site.member_of("db"), point.member.clone()];
        let fault = self.fault(
            &[
                Fault::None,
                Fault::Kill,
                Fault::SourceDies,
                Fault::TargetDies,
                Fault::TargetIsFull,
                Fault::ResponseIsLost,
            ],
            3000,
        );
        self.disturbed(fault, &members, super::restore::restore(&self.site, point))
            .await;
    }

    async fn delete_snapshots(&self, home: &str) {
        for point in self.site.points(&db(), PointKind::Copy).await {
            let path = format!(
                "db-data/snapshots/{}?target={home}",
                point.snapshot.expect("a snapshot")
            );
            self.site
                .control
                .ask(
                    &format!("DELETE /1.0/storage-pools/local/volumes/custom/{path}"),
                    &json!(null),
                )
                .await;
        }
    }
}

async fn story(seed: u64) {
    let mut random = Random::new(seed);
    let site = Site::on_driver(3, random.pick(&[Driver::Dir, Driver::Btrfs, Driver::Zfs])).await;
    let mut spec = AppSpec {
        protection: standby(random.pick(&[Some("m2"), None])),
        ..protected("v1")
    };
    // The agent would set this.
    spec.workload
        .config
        .insert("boot.autostart".to_owned(), "false".to_owned());
    spec.health.min_healthy_time = Duration::ZERO;
    if random.below(2) == 0 {
        let second = domain::app::spec::Volume {
            path: "/log".to_owned(),
            ..spec.volumes["data"].clone()
        };
        spec.volumes.insert("log".to_owned(), second);
    }
    site.apply(&spec).await.expect("an app");
    let mut story = Story {
        site,
        spec,
        random,
        truth: RefCell::default(),
    };
    story.write();
    if story.random.below(4) > 0 {
        story.duty(Duty::Copy).await.expect("a first copy");
    }
    for _ in 0..CHAPTERS {
        story.chapter().await;
    }
    // Incus lists all members as offline for some seconds after an election.
    sleep(seconds(30)).await;
    story.heal().await;
    story.write();
    story.duty(Duty::Copy).await.expect("a last copy");
    assert_eq!(story.check().await, Some(story.site.records()));
}

#[test]
fn no_story_has_two_writers_or_loses_the_last_complete_data() {
    let seeds = std::env::var("DATA_SEEDS").unwrap_or_else(|_| "0..24".to_owned());
    let (first, end) = seeds.split_once("..").expect("a range such as 0..100");
    let fails = |seed: &u64| {
        std::panic::catch_unwind(|| {
            play(async {
                timeout(seconds(3600), Box::pin(story(*seed)))
                    .await
                    .expect("the end of the story")
            })
        })
        .is_err()
    };
    let failed: Vec<u64> = (first.parse().expect("a seed")..end.parse().expect("a seed"))
        .filter(fails)
        .take(10)
        .collect();
    assert_eq!(failed, [0; 0], "repeat a story with DATA_SEEDS=N..N+1");
}

#[test]
fn a_freeze_that_arrives_after_its_thaw_is_ended_too() {
    play(Box::pin(story(463)));
}
