//! The fixture of the kill scenarios: operations on one app, and the invariants to check after a kill.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::super::{exclusive, expect_serving, provider, quick_app};
use super::{AppOperation, Declared};
use crate::observer::Observer;
use crate::proxy::Proxy;
use crate::scenario::Context;
use crate::watch::watch;
use crate::workspace::{Run, Workspace};

const MIN_HEALTHY_TIME: Duration = Duration::from_secs(1);

/// One app, a proxy between the provider and Incus, and an unrelated instance that must never change.
pub(super) struct KillFixture<'a> {
    workspace: Workspace,
    observer: Observer,
    proxy: &'a Proxy,
    name: String,
    act: AppOperation,
    foreign: Value,
}

impl<'a> KillFixture<'a> {
    pub(super) fn set(
        context: &Context,
        observer: &Observer,
        proxy: &'a Proxy,
        (name, act): (&str, AppOperation),
    ) -> Result<KillFixture<'a>> {
        observer.create_empty(&format!("{name}-foreign"), "")?;
        let mut stage = KillFixture {
            workspace: context.workspace(name)?,
            observer: observer.clone(),
            proxy,
            name: name.to_owned(),
            act,
            foreign: Value::Null,
        };
        stage.foreign = stage.foreign_now()?;
        Ok(stage)
    }

    pub(super) fn tear_down(&self) -> Result<()> {
        self.workspace.destroy()?.succeeded()?;
        self.observer.delete(&format!("{}-foreign", self.name))
    }

    fn foreign_now(&self) -> Result<Value> {
        self.observer
            .get(&format!("/1.0/instances/{}-foreign", self.name))
    }

    /// Creates the app before the first interruption.
    pub(super) fn begin(&self, declared: Declared) -> Result<()> {
        self.apply(declared)?.succeeded()?;
        if self.act == AppOperation::Replace {
            let serving = self.observer.workloads(&self.name)?;
            let serving = serving.first().context("a workload")?;
            exclusive::write_marker(&self.observer, &serving.name, "kept")?;
        }
        Ok(())
    }

    /// Checks that the app's volume has kept the file `/data/left`, which was written before the first kill.
    fn expect_left(&self) -> Result<()> {
        for workload in self.observer.workloads(&self.name)? {
            let left = self.observer.http_get(&workload.name, "/data/left")?;
            ensure!(left == "kept", "{} has {left:?}", workload.name);
        }
        Ok(())
    }

    fn declare(&self, declared: Declared) -> Result<()> {
        let app = if self.act == AppOperation::Replace {
            let with_it = "  on_destroy = { delete_volumes = true }\n";
            exclusive::app(&self.name, declared.replicas, declared.image, with_it)
                .replace("\"2s\"", "\"0s\"")
        } else {
            quick_app(&self.name, declared.replicas, declared.image)
        };
        let fleet = format!("validate-{}", self.name);
        let block = provider(&[self.proxy.endpoint()], &fleet);
        self.workspace.main(&format!("{block}{app}"))
    }

    fn apply(&self, declared: Declared) -> Result<Run> {
        self.declare(declared)?;
        self.workspace.apply()
    }

    pub(super) fn perform(&self, wanted: Declared) -> Result<Run> {
        match self.act {
            AppOperation::Destroy => self.workspace.destroy(),
            AppOperation::Create
            | AppOperation::Roll
            | AppOperation::Replace
            | AppOperation::Scale => self.apply(wanted),
        }
    }

    /// Samples the app's workloads while `happens` runs the killed apply and the recovery. One watch covers both, so it
    /// notices if the recovery promotes the killed apply's candidate before `min_healthy_time` has passed.
    pub(super) fn watched<T>(&self, happens: impl FnOnce() -> Result<T>) -> Result<T> {
        if matches!(self.act, AppOperation::Create | AppOperation::Destroy) {
            return happens();
        }
        let (happened, seen) = watch(&self.observer, &self.name, happens)?;
        if self.act == AppOperation::Replace {
            ensure!(seen.most() <= 1, "{} workloads ran at once", seen.most());
        } else {
            seen.expect_served(2, MIN_HEALTHY_TIME)?;
        }
        Ok(happened)
    }

    /// Repeats the interrupted command, as a user would. Returns whether the recovery needed an import.
    pub(super) fn recover(&self, wanted: Declared) -> Result<bool> {
        let again = self.perform(wanted)?;
        if self.act == AppOperation::Create
            && again.code == Some(1)
            && again.output.contains("import")
        {
            self.workspace
                .import(&format!("homelab_app.{}", self.name), &self.name)?
                .succeeded()?;
            return Ok(true);
        }
        again.succeeded()?;
        Ok(false)
    }

    pub(super) fn check(&self, wanted: Declared) -> Result<()> {
        if self.act == AppOperation::Destroy {
            let left = self.observer.workloads(&self.name)?;
            ensure!(left.is_empty(), "workloads are left: {left:#?}");
        } else {
            expect_serving(
                &self.observer,
                &self.name,
                wanted.replicas as usize,
                wanted.image,
            )?;
            self.workspace.expect_empty_plan()?;
        }
        if self.act == AppOperation::Replace {
            self.expect_left()?;
        }
        let foreign = self.foreign_now()?;
        ensure!(
            foreign == self.foreign,
            "the unrelated instance was changed: {foreign}"
        );
        Ok(())
    }

    /// Restores the starting state for the next interruption, and returns the current declaration.
    pub(super) fn reset(&self, declared: Declared) -> Result<Declared> {
        match self.act {
            AppOperation::Create => self.workspace.destroy()?.succeeded().map(drop)?,
            AppOperation::Destroy => self.apply(declared)?.succeeded().map(drop)?,
            AppOperation::Roll | AppOperation::Replace | AppOperation::Scale => {}
        }
        Ok(declared)
    }
}
