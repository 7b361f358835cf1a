//! The user's commands, which call `reconcile` as the provider and `homelabctl` do.

pub(crate) mod advice;
mod data;
mod jobs;
pub(crate) mod power;

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use domain_fleet::store::hold::Hold;
use domain_spec::agent::AgentSettings;
use domain_spec::app::AppSpec;
use domain_spec::app::secret::Secret;
use domain_workloads::power::Action;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use reconcile::app::{self, ApplyRequest, Destroy};
use reconcile::context::Context;
use reconcile::protection::moves::Activity;
use reconcile::store::hold;
use reconcile::{clock, reboot, store};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::task::spawn_local;

use crate::checks::fail;
use crate::faults::Cause;
use crate::fixtures::stacks::{OWNER, apply_stack_with};
use crate::fleet::{self, AGENT, STACK};
use crate::process::Process;
use crate::seconds;
use crate::story::{App, Command, Image};
use crate::world::World;

/// The error that a command prints.
#[derive(Debug)]
pub(crate) struct Printed(pub(crate) String);

pub(crate) type Outcome = Result<(), Printed>;

impl From<reconcile::error::Error> for Printed {
    fn from(error: reconcile::error::Error) -> Self {
        let mut text = error.describe();
        if let reconcile::error::Error::Preflight { issues, .. } = error {
            text.extend(issues.iter().map(|issue| format!(". {}", issue.detail)));
        }
        Self(text)
    }
}

/// One process of the user.
pub(crate) struct User {
    pub(crate) world: Rc<World>,
    pub(crate) context: Context,
    pub(crate) process: Arc<Process>,
    /// Whether the user has added the lost volumes to `start_without`.
    pub(crate) starts_without: Cell<bool>,
}

impl User {
    /// Runs a command of the story, until it ends or is killed.
    pub(crate) async fn run(self, command: Command) -> Outcome {
        let offset = || self.world.traffic.clocks().offset(&None);
        let outcome = self.process.run(offset, self.begin(command)).await;
        tracing::info!("{} {command:?} has ended: {outcome:?}", self.process.name);
        outcome.unwrap_or_else(|| Err(Printed("killed".to_owned())))
    }

    fn begin(&self, command: Command) -> LocalBoxFuture<'_, Outcome> {
        let world = &self.world;
        match command {
            Command::Apply(app, image) => {
                world.declared.borrow_mut().insert(app, image);
                self.apply(world.spec(app)).boxed_local()
            }
            Command::DeclareVolume(number) => {
                world.further_volume.set(number);
                self.apply(world.spec(App::Db)).boxed_local()
            }
            Command::Push(app, image) => self.push(app, image).boxed_local(),
            Command::Move(app, to) => self.move_to(app, world.member(to)).boxed_local(),
            Command::Abort(app) => self.abort(app).boxed_local(),
            Command::Restore(app, kind) => self.restore_newest(app, kind).boxed_local(),
            Command::Backup => self.back_up(false).boxed_local(),
            Command::TestRestore => self.test_restore().boxed_local(),
            Command::FenceConfirm => self.fence_confirm().boxed_local(),
            Command::Reboot(first, count) => self.reboot(world.member(first), count).boxed_local(),
            Command::Stop(app) => self.power(app, Action::Stop).boxed_local(),
            Command::Start(app) => self.power(app, Action::Start).boxed_local(),
            Command::Restart(app) => self.power(app, Action::Restart).boxed_local(),
            Command::Migrate(seconds) => self.migrate(seconds).boxed_local(),
            Command::ScheduleDump(seconds) => self.schedule_dump(seconds).boxed_local(),
            Command::Hold(app) => self.hold(app).boxed_local(),
            Command::Unhold => self.unhold(|hold| !hold.interrupted).boxed_local(),
            Command::RemoveAgent => self.remove_agent().boxed_local(),
            Command::Collect => self.collect().boxed_local(),
            Command::AddAgent => self.apply(fleet::agent()).boxed_local(),
        }
    }

    /// Fails as the provider's plan does while the stack has lost a volume that `start_without` doesn't name.
    fn plan_stack(&self) -> Outcome {
        match self.world.lost_volumes(App::Store).first() {
            Some(name) if !self.starts_without.get() => Err(Printed(format!(
                "the plan refuses to create the lost volume {name} again"
            ))),
            _ => Ok(()),
        }
    }

    async fn apply(&self, spec: AppSpec) -> Outcome {
        if spec.stack.is_some() {
            self.plan_stack()?;
        }
        if spec.name == App::Db.name() && self.world.has_only_backups() {
            return Err(Printed(
                "the user declines the plan, which warns about a lost volume".to_owned(),
            ));
        }
        let record = store::read_fleet(&self.context.cluster)
            .await?
            .app(&spec.name);
        let password = |_| ("RESTIC_PASSWORD".to_owned(), Secret::new("correct horse"));
        let request = ApplyRequest {
            backup_secrets: spec.protection.backup.iter().map(password).collect(),
            declaration: json!(spec.image.reference.as_str()),
            secrets: Default::default(),
            owner: OWNER.to_owned(),
            is_new: record.is_destroyed()
                || record.entry.is_none_or(|entry| entry.created.is_none()),
            imported: Vec::new(),
            waits: true,
            needs: None,
            agent_settings: AgentSettings {
                image_check_interval: (spec.name == AGENT).then_some(seconds(60)),
                ..AgentSettings::default()
            },
            spec,
        };
        let applied = Box::pin(app::apply(&self.context, request)).await;
        applied.map(drop).map_err(|failed| failed.error.into())
    }

    pub(crate) async fn apply_stack(&self) -> Outcome {
        self.plan_stack()?;
        let (cluster, is_isolated) = (&self.context.cluster, self.world.setup.has_networks);
        let applied = apply_stack_with(cluster, STACK, fleet::snapshots(), is_isolated).await;
        applied
            .map(drop)
            .map_err(|error| Printed(format!("{error:?}")))
    }

    async fn remove_agent(&self) -> Outcome {
        let destroy = Destroy {
            app: AGENT.to_owned(),
            owner: Some(OWNER.to_owned()),
            volumes: None,
            keeps_unfinished: false,
        };
        app::destroy(&self.context, destroy).await?;
        Ok(())
    }

    async fn push(&self, app: App, image: Image) -> Outcome {
        let (control, tag) = (&self.world.control, Image::Tag.alias(app));
        let found = control
            .ask(
                &format!("GET /1.0/images/aliases/{}", image.alias(app)),
                &Value::Null,
            )
            .await;
        let target = found["metadata"]["target"]
            .as_str()
            .ok_or_else(|| Printed(found.to_string()))?;
        control
            .ask(&format!("DELETE /1.0/images/aliases/{tag}"), &Value::Null)
            .await;
        control
            .ask(
                "POST /1.0/images/aliases",
                &json!({ "name": tag, "target": target }),
            )
            .await;
        Ok(())
    }

    async fn hold(&self, app: App) -> Outcome {
        let hold = Hold::new(Some(app.name()), "root@laptop", clock::now(), None);
        Ok(hold::set(&self.context.cluster, &hold).await?)
    }

    async fn unhold(&self, is_chosen: impl Fn(&Hold) -> bool) -> Outcome {
        let cluster = &self.context.cluster;
        hold::end(cluster, &*store::read_fleet(cluster).await?, is_chosen).await?;
        Ok(())
    }

    /// The members don't run IncusOS, so the user reboots each one when the command asks for it.
    async fn reboot(&self, first: String, count: usize) -> Outcome {
        let mut members = self.world.control.members();
        members.sort_by_key(|member| *member != first);
        members.truncate(count);
        let (sender, mut requests) = mpsc::channel(16);
        let on_progress = |activity: Activity<'_>| {
            if let Some(member) = activity
                .text
                .split(' ')
                .nth(1)
                .filter(|_| activity.text.contains("Reboot it now"))
            {
                let _ = sender.try_send(member.to_owned());
            }
        };
        let world = Rc::clone(&self.world);
        spawn_local(async move {
            while let Some(member) = requests.recv().await {
                if let Some(operation) = world.operation_on(&member) {
                    world.require(fail(
                        "a reboot interrupts another operation",
                        format!("{member}: {operation}"),
                    ));
                }
                world.interrupt(&member, Cause::Reboot, 25).await;
            }
        });
        reboot::run(&self.context, members, &on_progress)
            .await
            .map_err(|error| Printed(error.to_string()))
    }
}

impl Drop for User {
    fn drop(&mut self) {
        self.process.end.cancel();
    }
}

impl World {
    /// Describes the move, the restore or the upload of a backup that needs a member now.
    fn operation_on(&self, member: &str) -> Option<String> {
        let mut moves = App::WITH_DATA
            .into_iter()
            .filter_map(|app| self.moving(app));
        let moving = moves.find(|record| {
            record.owns_apps()
                && !record.abandons()
                && (record.copy.from == member || record.copy.to == member)
        });
        let mut uploads = self
            .control
            .instances_with("user.homelab-ops.backup-of", "app-db")
            .into_iter();
        let upload = uploads.find(|restic| {
            restic.is_running
                && restic.member == member
                && self.control.runs_restic(&restic.name)
                && !self.control.read(&restic.name).is_empty()
        });
        moving
            .map(|record| record.activity())
            .or(upload.map(|restic| restic.name))
    }
}
