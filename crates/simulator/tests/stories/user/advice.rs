//! Finds the commands in what `status` or a failed command prints, and runs them.

use domain_fleet::data::point::{Point, PointKind};
use judge::Values;
use reconcile::protection::{rescue, restore};
use reconcile::update;
use serde_json::json;

use super::{Outcome, User};
use crate::fleet;
use crate::story::{App, Image};

/// A command that the user has read.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Advice {
    Apply(App),
    /// Declares an image that works, and applies it.
    Correct(App),
    DeployAgent,
    Move(App, String),
    Abort(App),
    /// Without an id, the user chooses the newest copy.
    Restore(App, Option<String>),
    /// Restores what is left of lost data. If that is nothing, the user accepts an empty start.
    Salvage(App),
    Backup {
        starts_again: bool,
    },
    TestRestore,
    RunJob(String),
    AllowImage(App),
    Unhold(App),
    Start(App),
    Power {
        action: String,
        instance: String,
    },
    DeleteRescue(String),
    /// Deletes the rescue volumes that outages have left on this member.
    DeleteOutage(String),
    DeleteVolume {
        name: String,
        member: String,
    },
}

/// Returns the commands in `text` that change something. `subject` is the app that the text is about.
pub(crate) fn parse(text: &str, subject: Option<App>) -> Vec<Advice> {
    // The user wants the data back.
    let sentences = text
        .split(". ")
        .filter(|sentence| !sentence.starts_with("To start empty"));
    let in_sentence = |sentence: &str| {
        let quoted = sentence.split('`').skip(1).step_by(2);
        Vec::from_iter(quoted.filter_map(|command| parse_command(command, sentence, subject)))
    };
    sentences.flat_map(in_sentence).collect()
}

fn parse_command(command: &str, sentence: &str, subject: Option<App>) -> Option<Advice> {
    let words: Vec<&str> = command
        .split(' ')
        .filter(|word| *word != "--stack")
        .collect();
    Some(match words[..] {
        ["tofu", "apply"] if sentence.contains("Correct the declaration") => {
            subject.map_or(Advice::DeployAgent, Advice::Correct)
        }
        ["tofu", "apply"] => subject.map_or(Advice::DeployAgent, Advice::Apply),
        ["homelabctl", "agent", "deploy"] | ["type", "=", "\"agent\""] => Advice::DeployAgent,
        ["homelabctl", "move", app, "--abort"] => Advice::Abort(App::named(app)?),
        ["homelabctl", "move", app, member] => Advice::Move(App::named(app)?, member.to_owned()),
        ["homelabctl", "snapshots", app] if sentence.contains("what is left of the data") => {
            Advice::Salvage(App::named(app)?.writer())
        }
        ["homelabctl", "restore"] => Advice::Restore(subject?, None),
        ["homelabctl", "restore", app] | ["homelabctl", "restore", app, "ID"] => {
            Advice::Restore(App::named(app)?, None)
        }
        ["homelabctl", "restore", _, "--test"] => Advice::TestRestore,
        ["homelabctl", "restore", app, id] => {
            Advice::Restore(App::named(app)?, Some(id.to_owned()))
        }
        ["homelabctl", "backup", _, ref flags @ ..] => Advice::Backup {
            starts_again: flags == ["--start-again"],
        },
        ["homelabctl", "allow-image", app] => Advice::AllowImage(App::named(app)?),
        // The user reads the log of a failed job, and runs the job again.
        ["homelabctl", "logs", job] if App::named(job).is_none() => Advice::RunJob(job.to_owned()),
        ["homelabctl", "start", app] => Advice::Start(App::named(app)?),
        ["homelabctl", "unhold", app] => Advice::Unhold(App::named(app)?),
        ["incus", action @ ("start" | "restart"), instance] => Advice::Power {
            action: action.to_owned(),
            instance: instance.to_owned(),
        },
        ["homelabctl", "delete-rescue", "--outage", member] => {
            Advice::DeleteOutage(member.to_owned())
        }
        ["homelabctl", "delete-rescue", name] => Advice::DeleteRescue(name.to_owned()),
        ["homelabctl", "delete-rescue", name, "--member", member]
        | [
            "incus",
            "storage",
            "volume",
            "delete",
            _,
            name,
            "--target",
            member,
        ] => Advice::DeleteVolume {
            name: name.to_owned(),
            member: member.to_owned(),
        },
        _ => return None,
    })
}

impl User {
    pub(crate) async fn follow(&self, advice: Advice) -> Outcome {
        let world = &self.world;
        match advice {
            Advice::Apply(app) => self.apply_declared(app).await?,
            Advice::Correct(app) => {
                world.declared.borrow_mut().insert(app, Image::V1);
                self.apply_declared(app).await?;
            }
            Advice::DeployAgent => self.apply(fleet::agent()).await?,
            Advice::Move(app, to) => self.move_to(app, to).await?,
            Advice::Abort(app) => self.abort(app).await?,
            Advice::Restore(app, None) => self.restore_newest(app, PointKind::Copy).await?,
            Advice::Restore(app, Some(id)) => {
                let points = self.points(app, true).await?;
                self.restore(app, points.iter().find(|point| point.id == id))
                    .await?;
            }
            Advice::Salvage(app) => self.salvage(app).await?,
            Advice::Backup { starts_again } => self.back_up(starts_again).await?,
            Advice::Start(app) => {
                self.power(app, domain_workloads::power::Action::Start)
                    .await?
            }
            Advice::RunJob(job) => self.run_job(&job).await?,
            Advice::TestRestore => self.test_restore().await?,
            Advice::AllowImage(app) => {
                restore::allow_image(&self.context, app.name()).await?;
                update::allow_rejected(&self.context, app.name()).await?;
            }
            Advice::Unhold(app) => {
                self.unhold(|hold| hold.app.as_deref() == Some(app.name()))
                    .await?
            }
            Advice::Power { action, instance } => {
                let line = format!("PUT /1.0/instances/{instance}/state");
                world.control.ask(&line, &json!({ "action": action })).await;
            }
            Advice::DeleteRescue(name) => {
                let volumes = world.volumes();
                if let Some(volume) = volumes.iter().find(|one| one.name == name) {
                    world.delete_volume(&name, &volume.member).await;
                }
            }
            Advice::DeleteOutage(member) => {
                let planned = rescue::plan_outage(&self.context.cluster, &member, true);
                for rescue in Box::pin(planned).await?.0 {
                    world.delete_volume(&rescue.volume.name, &member).await;
                }
            }
            Advice::DeleteVolume { name, member } => world.delete_volume(&name, &member).await,
        }
        Ok(())
    }

    async fn salvage(&self, app: App) -> Outcome {
        let (world, points) = (&self.world, self.points(app, true).await?);
        let lost = world.lost_volumes(app);
        let has_data = |point: &&Point| {
            lost.iter()
                .all(|name| point.volumes.iter().any(|one| one.name == *name))
        };
        if let Some(point) = points.iter().filter(has_data).max_by_key(|one| one.at) {
            return self.restore(app, Some(point)).await;
        }
        for name in &lost {
            let mut checks = world.checks.borrow_mut();
            checks.announce(app, name, Values::new(), &self.process.end);
        }
        self.starts_without.set(true);
        // One apply changes all apps of a stack.
        for other in App::ALL
            .into_iter()
            .filter(|other| other.unit() == app.unit())
        {
            self.apply_declared(other).await?;
        }
        Ok(())
    }

    /// Applies an app after its stack, as OpenTofu does.
    async fn apply_declared(&self, app: App) -> Outcome {
        let spec = self.world.spec(app);
        if spec.stack.is_some() {
            self.apply_stack().await?;
        }
        self.apply(spec).await
    }
}
