//! Turns each step into Incus requests. Decisions belong in `domain_workloads::rollout`, where tests need no cluster. A step
//! may run twice: deletes treat 404 as success, and the next observation shows whether a create or start has worked.

mod container;
mod files;
mod first_volume;
mod owners;
mod released;
mod reload;
mod root_disk;
mod shares;

use std::collections::{BTreeMap, BTreeSet};

use domain_fleet::observation::Observation;
use domain_fleet::observation::network::Nic;
use domain_fleet::store::private_network::Lease;
use domain_protection::lost::{self, OnLoss};
use domain_spec::app::device::address::split_addresses;
use domain_spec::app::place::Place;
use domain_spec::app::secret::Secrets;
use domain_spec::app::{AppSpec, AppType, Strategy, Volume, key};
use domain_workloads::address::migration::is_followed;
use domain_workloads::render::{Cards, Files, RenderContext, render};
use domain_workloads::rollout::new_volume::NewVolume;
use domain_workloads::rollout::step::{AttachedVolume, Step, StepOutput, without_volume};
use incus::Request;
use incus::instance::{self, InstancePost, Source};
use incus::storage::volume;

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::error::Error;
use crate::observe::facts;
use crate::rollout::{failed_output, shared_network};
use crate::volume::Location;
use crate::volume::root_disk::machine;
use crate::workload::{delete, stop};
use crate::{clock, logs, network_lease, networking, service, stack_app, store};

pub(crate) use files::write as write_files;
use owners::Owners;
pub(crate) use shares::start_with_shares;

/// The inputs for executing the steps of one app.
pub(crate) struct Template<'a> {
    pub(crate) fence: Fence<'a>,
    pub(crate) spec: &'a AppSpec,
    /// The last spec whose rollout has succeeded.
    pub(crate) last_good: Option<&'a AppSpec>,
    /// The secrets of `last_good`.
    pub(crate) last_secrets: Option<&'a Secrets>,
    /// The observation from which the steps were decided.
    pub(crate) observation: &'a Observation,
    /// The workloads to keep as stopped rescue instances instead of deleting them.
    pub(crate) to_rescue: BTreeSet<String>,
    /// The fingerprint of the image for new workloads.
    pub(crate) fingerprint: &'a str,
    /// Maps a member to the image that replaces `fingerprint` there, because its CPU architecture differs.
    pub(crate) member_fingerprints: &'a BTreeMap<String, String>,
    pub(crate) render: &'a RenderContext,
    pub(crate) on_loss: OnLoss,
    /// Whether new workloads are left stopped.
    pub(crate) is_stopped: bool,
}

/// Executes one step. Returns what the next pass can't observe in Incus, such as a workload's console output.
pub(crate) async fn execute(template: &Template<'_>, step: &Step) -> Result<StepOutput, Error> {
    let fence = &template.fence;
    let Cluster { project, .. } = fence.cluster();
    match step {
        Step::Create {
            place,
            generation,
            name,
            member,
            volumes,
            nic,
        } => {
            let lease = Lease::of_workload(template.spec, place, name);
            let cards = Box::pin(networking::cards(fence, template.spec, &lease, member)).await?;
            let (post, files) =
                template.post(place, *generation, name, volumes, nic.as_ref(), cards);
            let starts = post.start;
            let member = member.as_deref();
            if template.spec.keeps_root_disk() {
                root_disk::create(template, post, member, volumes).await?;
            } else {
                fence
                    .finish(on(instance::create(project, &post), member))
                    .await?;
            }
            // If the workload was created stopped, write its files and then start it.
            if !starts {
                Box::pin(first_volume::fill(template, place, name, volumes)).await?;
                let files = Box::pin(files::with_edits(template, place, name, files)).await?;
                provision(fence, template.spec, template.render, name, &files).await?;
                if !template.is_stopped {
                    template.start(name, volumes).await?;
                }
            }
        }
        Step::CreateVolume {
            place,
            volume,
            name,
            declared,
            member,
        } => {
            template
                .create_volume(place, volume, name, declared, member.as_deref())
                .await?
        }
        Step::ResizeVolume {
            name,
            pool,
            member,
            size,
            ..
        } => {
            let size = BTreeMap::from([("size".to_owned(), size.to_string())]);
            let member = member.as_deref();
            crate::volume::configure(fence, Location { pool, name, member }, &size).await?;
        }
        Step::SetSpecHash {
            name,
            spec,
            unsized_spec,
            description,
        } => {
            let keys = [(key::SPEC, spec), (key::UNSIZED_SPEC, unsized_spec)];
            let keys = keys
                .map(|(key, hash)| (key.to_owned(), hash.clone()))
                .into();
            fence
                .send(instance::patch_config(project, name, &keys, description))
                .await?;
        }
        Step::Reload(step) => return Box::pin(reload::execute(template, step)).await,
        Step::RootDisk(step) => return root_disk::execute(template, step).await,
        Step::PinAddress {
            name,
            device,
            address,
            hwaddr,
        } => service::pin(fence, name, device, *address, *hwaddr).await?,
        Step::SetCheckProxy {
            name,
            proxy,
            description,
        } => service::bridge::set_check_proxy(fence, name, *proxy, description).await?,
        Step::Forward { routes } => {
            return service::forward(
                fence,
                &template.spec.name,
                routes,
                is_followed(template.spec),
            )
            .await
            .map(StepOutput::Unreachable);
        }
        Step::Stop { name, grace, .. } => return stop(fence, name, *grace).await,
        Step::ReleaseAddresses { name, .. } => {
            released::release(fence, name, split_addresses).await?;
        }
        Step::DetachVolumes { name, .. } => detach_volumes(fence, name).await?,
        Step::DisableAutostart { name, .. } => released::disable_autostart(fence, name).await?,
        Step::Start {
            place,
            generation,
            name,
            with_files,
            volumes,
            with_released,
        } => {
            if *with_released {
                released::restore(fence, name).await?;
            }
            if template.spec.r#type == AppType::Agent {
                crate::devices::agent::remove_before_start(fence, name).await?;
            }
            if *with_files {
                Box::pin(first_volume::fill(template, place, name, volumes)).await?;
                root_disk::delete_undeclared_files(template, name).await?;
                let (_, files) =
                    template.post(place, *generation, name, &[], None, Cards::default());
                let files = Box::pin(files::with_edits(template, place, name, files)).await?;
                provision(fence, template.spec, template.render, name, &files).await?;
            }
            template.start(name, volumes).await?;
        }
        Step::Migrate {
            name, to, is_live, ..
        } => {
            fence
                .finish(instance::migrate(project, name, *is_live).target(to))
                .await?;
        }
        Step::StampHealthy {
            name,
            since,
            start,
            description,
        } => {
            let stamp = BTreeMap::from([
                (key::HEALTHY_SINCE.to_owned(), clock::rfc3339(*since)),
                (key::HEALTHY_START.to_owned(), start.clone()),
            ]);
            fence
                .send(instance::patch_config(project, name, &stamp, description))
                .await?;
        }
        Step::ClearHealthy { name, description } => {
            let stamp = BTreeMap::from([(key::HEALTHY_SINCE.to_owned(), String::new())]);
            fence
                .send(instance::patch_config(project, name, &stamp, description))
                .await?;
        }
        Step::ReadOutput { name, never_ran } => {
            let output = Box::pin(failed_output::keep(template, name, *never_ran)).await?;
            return Ok(StepOutput::Console(logs::tail(&output)));
        }
        Step::ReadExitCode { name } => {
            let code = logs::lxc::exit_code(fence.cluster(), name).await?;
            return Ok(code.map_or(StepOutput::None, StepOutput::Exited));
        }
        Step::Delete { name, grace, .. } if template.to_rescue.contains(name) => {
            let stopped = Box::pin(stop(fence, name, *grace)).await?;
            let app = &template.spec.name;
            Box::pin(machine::update(fence, name, |machine| machine.rescue(app))).await?;
            return Ok(stopped);
        }
        Step::Delete { name, grace, .. } => {
            return delete(fence, name, *grace).await;
        }
    }
    Ok(StepOutput::None)
}

pub(crate) async fn detach_volumes(fence: &Fence<'_>, name: &str) -> Result<(), Error> {
    released::release(fence, name, without_volume).await
}

/// Targets the request at `member`, if given.
fn on<T>(request: Request<T>, member: Option<&str>) -> Request<T> {
    match member {
        Some(member) => request.target(member),
        None => request,
    }
}

/// Gives a new, stopped workload all that it needs before its first start.
pub(crate) async fn provision(
    fence: &Fence<'_>,
    spec: &AppSpec,
    render: &RenderContext,
    name: &str,
    files: &Files,
) -> Result<(), Error> {
    files::write(fence, name, files).await?;
    Box::pin(files::keep_originals(fence, name, spec)).await?;
    Box::pin(container::prepare(fence, spec, &render.target, name)).await
}

impl Template<'_> {
    async fn start(&self, name: &str, volumes: &[AttachedVolume]) -> Result<(), Error> {
        self.fence.context.start_gate.until_open().await;
        let start = Box::pin(self.prepare_and_start(name, volumes));
        Box::pin(shared_network::around_start(
            &self.fence,
            self.spec,
            name,
            start,
        ))
        .await
    }

    /// Starts a workload. Before that, guards its new NICs, writes its hosts file, and sets the owners of its volumes.
    async fn prepare_and_start(&self, name: &str, volumes: &[AttachedVolume]) -> Result<(), Error> {
        if self.spec.keeps_root_disk() {
            Box::pin(network_lease::extend_guard(
                self.fence.cluster(),
                self.spec,
                name,
            ))
            .await?;
        }
        let in_stack = stack_app::before_start(&self.fence, self.spec, self.render, name);
        let _stack_lock = Box::pin(in_stack).await?;
        let owners = Owners {
            fence: &self.fence,
            target: &self.render.target,
            workload: name,
            volumes,
        };
        Box::pin(owners.before_start()).await?;
        Box::pin(start_with_shares(
            &self.fence,
            self.spec,
            &self.render.secrets,
            name,
        ))
        .await?;
        Box::pin(owners.after_start()).await
    }

    /// Creates a storage volume.
    async fn create_volume(
        &self,
        place: &Place,
        volume: &str,
        name: &str,
        declared: &Volume,
        member: Option<&str>,
    ) -> Result<(), Error> {
        let pool = self.fence.cluster().pool_of(declared).unwrap_or_default();
        Box::pin(crate::volume::guard::check_no_copy(
            self.fence.cluster(),
            name,
        ))
        .await?;
        let cluster = self.fence.cluster();
        if self.on_loss == OnLoss::Refuse {
            lost::check_is_new(&*store::read_fleet(cluster).await?, self.spec, volume)
                .map_err(Error::refused)?;
        }
        let facts = Box::pin(facts::known(cluster)).await?;
        let new = NewVolume::new(self.spec, place, member, volume, declared, pool, &facts);
        let request = volume::create(pool, name, &new.config).project(&cluster.project);
        self.fence.send(on(request, new.member)).await?;
        Ok(())
    }

    /// Returns the create request and the files of a workload. A workload with files or shares is created stopped.
    fn post(
        &self,
        place: &Place,
        generation: u64,
        name: &str,
        volumes: &[AttachedVolume],
        nic: Option<&Nic>,
        cards: Cards,
    ) -> (InstancePost, Files) {
        let own = place
            .machine()
            .and_then(|member| self.member_fingerprints.get(member));
        let fingerprint = own.map_or(self.fingerprint, String::as_str).to_owned();
        let mut post = InstancePost::new(name, Source::Fingerprint(fingerprint));
        post.r#type = self.spec.workload.kind.instance_type().to_owned();
        let context = RenderContext {
            cards,
            ..self.render.clone()
        };
        let rendered = render(self.spec, place, generation, volumes, nic, &context);
        post.description = rendered.description;
        post.config = rendered.config;
        post.devices = rendered.devices;
        post.profiles = rendered.profiles;
        // Incus may execute a create request late, when another generation is already running. So set `start` in the
        // request only if the app allows two generations to run at once.
        let may_overlap = self.spec.strategy() == Strategy::BlueGreen;
        post.start = rendered.files.0.is_empty()
            && !self.spec.has_host_names()
            && !self.spec.has_shares()
            && !container::needs_preparation(self.spec, &self.render.target)
            && self.fence.context.start_gate.is_open()
            && may_overlap;
        (post, rendered.files)
    }
}
