//! The user's commands that move or replace data. Each tells the judge which loss it has announced.

use domain_fleet::data::point::{Point, PointKind};
use domain_fleet::moves::{MoveRecord, Phase};
use domain_fleet::volume_copy::Role;
use domain_protection::moves::{Request, RestoreOptions};
use domain_spec::value::moment::Moment;
use judge::Values;
use reconcile::protection::{backup, catalog, collector, moves, restore, restore_test};
use reconcile::recovery::{self, Answer, FenceError};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::{Outcome, Printed, User};
use crate::checks::fail;
use crate::faults::Cause;
use crate::seconds;
use crate::story::App;
use crate::truth::origin;
use crate::world::PendingDelete;

impl User {
    pub(super) async fn move_to(&self, app: App, to: String) -> Outcome {
        let request = Request {
            unit: app.unit(),
            to,
            from: None,
            replica: None,
            allow_stop: true,
            reason: "`homelabctl move`".to_owned(),
        };
        self.switch(app, Box::pin(moves::run(&self.context, &request, &|_| {})))
            .await
    }

    /// Runs a move or a restore. It must refuse a protected workload before it stops the app.
    async fn switch(
        &self,
        app: App,
        work: impl Future<Output = Result<(), reconcile::error::Error>>,
    ) -> Outcome {
        let world = &self.world;
        let must_refuse = world.record("move", app).is_none()
            && world
                .reachable(app)
                .iter()
                .any(|workload| workload.is_protected);
        let outcome = work.await.map_err(Printed::from);
        let obstacle = world
            .moving(app)
            .filter(|record| record.owns_apps())
            .and_then(|record| record.obstacle);
        if let Some(obstacle) =
            obstacle.filter(|text| must_refuse && text.contains("Instance is protected"))
        {
            world.require(fail(
                "a command has stopped an app that it can't replace",
                obstacle,
            ));
        }
        outcome
    }

    pub(super) async fn abort(&self, app: App) -> Outcome {
        let Some(planned) = moves::plan_abort(&self.context.cluster, &app.unit()).await? else {
            return Ok(());
        };
        // The command says that the app returns to the data that it had when the move stopped it.
        if let Some(abort) = &planned.abort {
            let volumes = self.world.volumes();
            for holder in abort.holders(&planned.site).map_err(Printed)? {
                for old in volumes
                    .iter()
                    .filter(|volume| volume.name == holder.name && volume.member == holder.member)
                {
                    self.world.checks.borrow_mut().announce(
                        app,
                        origin(old),
                        old.records.clone(),
                        &self.process.end,
                    );
                }
            }
        }
        Ok(Box::pin(moves::abort(&self.context, planned, &|_| {})).await?)
    }

    /// Lists what `homelabctl snapshots` shows.
    pub(super) async fn points(&self, app: App, with_backups: bool) -> Result<Vec<Point>, Printed> {
        let mut catalog = catalog::read(&self.context.cluster, &app.unit(), None).await?;
        if with_backups {
            catalog::add_backups(&self.context, &mut catalog).await?;
        }
        Ok(catalog.points().cloned().collect())
    }

    pub(super) async fn restore_newest(&self, app: App, kind: PointKind) -> Outcome {
        let points = self.points(app, kind == PointKind::Backup).await?;
        self.restore(
            app,
            points
                .iter()
                .max_by_key(|point| (point.kind == kind, point.at)),
        )
        .await
    }

    pub(super) async fn restore(&self, app: App, point: Option<&Point>) -> Outcome {
        let (unit, point) = (
            app.unit(),
            point.ok_or_else(|| Printed("nothing to restore".to_owned()))?,
        );
        let options = RestoreOptions::default();
        let (site, plan) = Box::pin(restore::plan(&self.context, &unit, point, &options)).await?;
        let printed = plan.describe_restore(&site).concat();
        // The command refuses this without a flag. The user takes a backup if there is one, and else adds the flag.
        if plan.may_be_inconsistent(&site) {
            let points = self.points(app, true).await?;
            if let Some(backup) = points.iter().rfind(|one| one.kind == PointKind::Backup) {
                return Box::pin(self.restore(app, Some(backup))).await;
            }
            if let Some((set, snapshot)) = point.set.as_ref().zip(point.snapshot.as_ref()) {
                self.world.control.accept_snapshot(set, snapshot);
            }
        }
        if printed.contains("returns to the current data") {
            let mut checks = self.world.checks.borrow_mut();
            for volume in self.world.setup.volumes(app) {
                let seen = checks.judge.held_at(&volume, self.world.began.elapsed());
                let current = self.switched_data(app, &volume).unwrap_or(seen);
                checks.announce(app, &volume, current, &self.process.end);
            }
        }
        self.announce(app, point, &self.process.end);
        self.switch(
            app,
            Box::pin(restore::run(&self.context, &unit, point, &options, &|_| {})),
        )
        .await
    }

    /// Returns what a live volume gets from a committed move, which a restore finishes first. No client may have seen that.
    fn switched_data(&self, app: App, name: &str) -> Option<Values> {
        let MoveRecord { phase, copy, .. } = self.world.moving(app)?;
        let index = copy.volumes.iter().position(|one| one.name == name)?;
        let volumes = self.world.volumes();
        let find = |name: &str| {
            volumes
                .iter()
                .find(|one| one.name == name && one.member == copy.to)
        };
        let new = find(&copy.name(Role::Clone, index)).or(find(name))?;
        matches!(phase, Phase::Committed | Phase::Starting).then(|| new.records.clone())
    }

    /// Runs the collector, and lets the judge check what it has deleted.
    pub(super) async fn collect(&self) -> Outcome {
        // A real volume has had a day for its successor to fail. So no member is lost between the read and the delete.
        let _pending = PendingDelete::new(&self.world);
        let outcome = Box::pin(collector::run(&self.context, Moment(i64::MAX))).await;
        self.world.require(self.world.check_stores());
        Ok(outcome?)
    }

    /// A test announces no loss, so the judge accepts none.
    pub(super) async fn test_restore(&self) -> Outcome {
        let (context, unit) = (&self.context, App::Db.unit());
        let mut catalog = catalog::read(&context.cluster, &unit, None).await?;
        catalog::add_backups(context, &mut catalog).await?;
        let point = catalog.choose_backup(None).map_err(Printed)?;
        let (site, plan) = Box::pin(restore_test::plan(
            context,
            &unit,
            point,
            &RestoreOptions::default(),
        ))
        .await?;
        Ok(Box::pin(restore_test::run(context, &site, &plan, &|_| {})).await?)
    }

    fn announce(&self, app: App, point: &Point, expiry: &CancellationToken) {
        let volumes = self.world.volumes();
        for name in self.world.setup.volumes(app) {
            if let Some(kept) = self.world.content(point, &name, &volumes) {
                self.world
                    .checks
                    .borrow_mut()
                    .announce(app, &name, kept, expiry);
            }
        }
    }

    pub(super) async fn back_up(&self, starts_again: bool) -> Outcome {
        backup::request(&self.context, &App::Db.unit(), starts_again).await?;
        Ok(())
    }

    /// Confirms a member that doesn't answer. The user thereby accepts the copy of `db` whose age the command prints:
    /// the newest one on another member.
    pub(super) async fn fence_confirm(&self) -> Outcome {
        let world = &self.world;
        loop {
            let Some((member, outage)) = world.outages.borrow().clone().pop_first() else {
                return Err(Printed("all members answer".to_owned()));
            };
            let probe = async |_| {
                let is_usable = |one: &Point| one.kind == PointKind::Copy && one.member != member;
                if let Some(copy) = world.points().into_iter().flatten().rfind(is_usable) {
                    self.announce(App::Db, &copy, &outage.end);
                }
                for workload in world.writers() {
                    if outage.cause == Cause::Cable && workload.member == member {
                        world.checks.borrow_mut().confirm_falsely(workload);
                    }
                }
                Answer::Nothing
            };
            match recovery::confirm(&self.context, &member, probe).await {
                Err(FenceError::NotOffline(_)) => sleep(seconds(5)).await,
                result => return result.map_err(|error| Printed(error.to_string())),
            }
        }
    }
}
