//! Executes the steps for a workload that keeps its root disk. A rollout edits such a workload in place instead of
//! replacing it with one from the image.

mod files;

use domain_fleet::data::survivors::{self, Creator};
use domain_fleet::root_disk::kept::{PREVIOUS, REVERT_RESTARTS};
use domain_fleet::store::private_network::Lease;
use domain_protection::lost;
use domain_spec::app::key;
use domain_spec::app::place::Place;
use domain_spec::app::root_disk::ROOT_DISK;
use domain_workloads::render;
use domain_workloads::rollout::root_disk::{DiskAction, DiskStep};
use domain_workloads::rollout::step::{AttachedVolume, StepOutput};
use domain_workloads::root_disk::{Machine, Settings, evacuation, marks};
use futures_util::future::BoxFuture;
use incus::instance::{self, InstancePost};

use super::{Template, on};
use crate::error::Error;
use crate::protection::upgrade;
use crate::volume::root_disk::machine;
use crate::volume::{Location, root_disk};
use crate::{networking, observe, store};

/// Creates a stopped workload: with the root disk among `volumes`, or else from the image.
pub(super) fn create<'a>(
    template: &'a Template<'_>,
    post: InstancePost,
    member: Option<&'a str>,
    volumes: &'a [AttachedVolume],
) -> BoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        let Template { fence, spec, .. } = template;
        let Some(disk) = volumes.iter().find(|one| one.is_root_disk()) else {
            check_is_first(template).await?;
            return fence
                .finish(on(
                    instance::create(&fence.cluster().project, &post),
                    member,
                ))
                .await
                .map(drop);
        };
        let (name, mut wanted) = (post.name.clone(), settings(post));
        wanted.config.extend(marks());
        let at = Location {
            pool: &disk.pool,
            name: &disk.source,
            member,
        };
        root_disk::attach(fence, at, &name, spec.workload.kind, &wanted).await
    })
}

/// Fails if the app has or once had a root disk, which a workload created from the image would replace.
async fn check_is_first(Template { fence, spec, .. }: &Template<'_>) -> Result<(), Error> {
    let fleet = store::read_fleet(fence.cluster()).await?;
    let name = spec.volume_name(&Place::FIRST, ROOT_DISK);
    let stored = observe::stored::of_volume(fence.cluster(), &name).await?;
    survivors::check_may_create(&fleet, &name, &stored, Creator::Rollout)
        .map_err(Error::refused)?;
    if let Some(disk) = stored.iter().find(|one| one.name == name) {
        return Err(Error::refused(format!(
            "volume {name} is on {}, apart from the app's other volumes",
            disk.member
        )));
    }
    lost::check_is_new(&fleet, spec, ROOT_DISK).map_err(Error::refused)
}

pub(super) fn execute<'a>(
    template: &'a Template<'_>,
    step: &'a DiskStep,
) -> BoxFuture<'a, Result<StepOutput, Error>> {
    Box::pin(async move {
        let (
            Template { fence, spec, .. },
            DiskStep {
                place,
                generation,
                name,
                ..
            },
        ) = (template, step);
        match &step.action {
            DiskAction::Claim { matches } => {
                let keys = matches
                    .iter()
                    .flat_map(|spec| spec.workload_keys(place, *generation));
                let keys = keys
                    .filter(|(name, _)| name != key::IMAGE)
                    .chain(evacuation(spec))
                    .collect();
                root_disk::claim(fence, spec, name, keys).await?;
            }
            DiskAction::Snapshot => {
                Box::pin(upgrade::before_first_edit(fence.context, spec)).await?
            }
            DiskAction::Edit {
                is_live,
                volumes,
                nic,
            } => {
                let lease = Lease::of_workload(spec, place, name);
                let cards = Box::pin(networking::cards(fence, spec, &lease, &step.member)).await?;
                let (post, files) =
                    template.post(place, *generation, name, volumes, nic.as_ref(), cards);
                let wanted = settings(post);
                return output_of_edit(if *is_live {
                    machine::update(fence, name, |machine| machine.edited_live(wanted.clone()))
                        .await
                } else {
                    let mut paths = undeclared_files(template);
                    paths.extend(files.0.into_iter().map(|file| file.path));
                    let saved = files::save(fence, name, &paths).await?;
                    machine::update(fence, name, |machine| {
                        machine.edited(wanted.clone(), saved.clone())
                    })
                    .await
                });
            }
            DiskAction::Commit => {
                let saved = files::saved(fence, name).await?;
                machine::patch(fence, name, |_| {
                    [PREVIOUS, REVERT_RESTARTS]
                        .map(|key| (key.to_owned(), String::new()))
                        .into()
                })
                .await?;
                files::discard(fence, name, &saved).await?;
            }
            DiskAction::Revert => {
                let saved = files::saved(fence, name).await?;
                files::restore(fence, name, &saved).await?;
                machine::update(fence, name, Machine::reverted).await?;
                files::discard(fence, name, &saved).await?;
            }
        }
        Ok(StepOutput::None)
    })
}

fn undeclared_files(template: &Template<'_>) -> Vec<String> {
    let (spec, target) = (template.spec, &template.render.target);
    template.last_good.map_or_else(Vec::new, |before| {
        render::undeclared_files(spec, before, target)
    })
}

/// Deletes the files that are no longer declared. The edit step has saved them for a revert.
pub(super) async fn delete_undeclared_files(
    template: &Template<'_>,
    name: &str,
) -> Result<(), Error> {
    for path in undeclared_files(template) {
        Box::pin(files::delete(&template.fence, name, &path)).await?;
    }
    Ok(())
}

/// Returns `StepOutput::Refused` if Incus rejected the settings. Other errors stay errors, because they may be
/// transient.
fn output_of_edit(result: Result<(), Error>) -> Result<StepOutput, Error> {
    match result {
        Err(Error::Incus(error)) => match &error {
            incus::Error::OperationFailed { message, .. }
            | incus::Error::Refused {
                message,
                code: 400 | 403,
                ..
            } if !error.is_instance_busy() => Ok(StepOutput::Refused(message.clone())),
            _ => Err(error.into()),
        },
        result => result.map(|()| StepOutput::None),
    }
}

fn settings(post: InstancePost) -> Settings {
    Settings::new(post.description, post.config, post.devices, post.profiles)
}
