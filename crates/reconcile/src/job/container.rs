//! Creates and starts the container for one run of a job.

use core::time::Duration;

use domain_fleet::job::JobRecord;
use domain_fleet::job::record::{Outcome, Run};
use domain_fleet::store::private_network::Lease;
use domain_spec::app::device::devices_of_profiles;
use domain_spec::app::{AppSpec, Kind};
use domain_spec::logs::LogId;
use domain_workloads::render::{self, RenderContext, root_disk};
use domain_workloads::stack::apps;
use incus::instance::{self, InstancePost, Source};
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::{Error, RolloutError};
use crate::image::{self, PullContext};
use crate::logs::lxc;
use crate::observe::facts;
use crate::rollout::execute;
use crate::{networking, stack_app, store};

/// The time that LXC gets to log the end of a program that has exited during its start.
const LOG_DELAY: Duration = Duration::from_secs(2);

/// Pulls the image of a job, unless the cluster has it.
pub(super) async fn pull(fence: &Fence<'_>, spec: &AppSpec) -> Result<image::InUse, Error> {
    let pull = PullContext {
        app: &spec.name,
        kind: Kind::Container,
        deadline: &fence.context.deadline,
    };
    retry_transient(|| image::ensure(fence.cluster(), &spec.image, &pull)).await
}

/// Creates the container without starting it, and writes its files and the host names of its stack.
pub(super) async fn create(
    fence: &Fence<'_>,
    job: &JobRecord,
    spec: &AppSpec,
    run: &Run,
) -> Result<(), Error> {
    let cluster = fence.cluster();
    let image = Box::pin(pull(fence, spec)).await?;
    let mut context = retry_transient(|| render_context(cluster, job, spec)).await?;
    let lease = Lease::of_instance(&spec.name, &run.instance);
    context.cards =
        retry_transient(|| Box::pin(networking::cards(fence, spec, &lease, &run.member))).await?;
    let rendered = domain_automation::job::render(spec, run.number, &context);
    let post = InstancePost {
        description: rendered.description,
        config: rendered.config,
        devices: rendered.devices,
        profiles: rendered.profiles,
        ..InstancePost::new(
            &run.instance,
            Source::Fingerprint(image.fingerprint.clone()),
        )
    };
    let request = instance::create(&cluster.project, &post);
    let request = run
        .member
        .iter()
        .fold(request, |request, member| request.target(member));
    fence.finish(request).await?;
    retry_transient(|| async {
        execute::provision(fence, spec, &context, &run.instance, &rendered.files).await?;
        Box::pin(stack_app::before_start(
            fence,
            spec,
            &context,
            &run.instance,
        ))
        .await
        .map(drop)
    })
    .await
}

async fn render_context(
    cluster: &Cluster,
    job: &JobRecord,
    spec: &AppSpec,
) -> Result<RenderContext, Error> {
    let (facts, fleet) = (
        facts::known(cluster).await?,
        store::known_fleet(cluster).await?,
    );
    let stack = spec
        .stack
        .as_ref()
        .map(|name| apps::find(&fleet, name, &cluster.project));
    let stack = stack
        .transpose()
        .map_err(|issue| Error::refused(issue.summary))?;
    let of_profiles = devices_of_profiles(spec, &facts.profiles);
    Ok(RenderContext {
        secrets: job.secrets.clone().unwrap_or_default(),
        // Omit `volatile.*` keys, because the run has already chosen its member.
        forbids_volatile: true,
        root_disk: root_disk(spec, &of_profiles, cluster.root_pool(spec, stack)),
        target: render::Target::new(spec, &facts),
        stack: stack.cloned(),
        log_id: job
            .entry
            .as_ref()
            .map(|entry| LogId::new(&spec.name, &entry.owner)),
        ..RenderContext::default()
    })
}

/// Starts the container. Returns an outcome only if the program has certainly not run.
pub(super) async fn start(
    fence: &Fence<'_>,
    job: &JobRecord,
    spec: &AppSpec,
    run: &Run,
) -> Result<Option<Outcome>, Error> {
    let secrets = job.secrets.clone().unwrap_or_default();
    match Box::pin(execute::start_with_shares(
        fence,
        spec,
        &secrets,
        &run.instance,
    ))
    .await
    {
        Ok(()) => Ok(None),
        Err(Error::Rollout(RolloutError::Share(cause))) => Ok(Some(Outcome::NotStarted(cause))),
        Err(error) if error.is_overtaken() => Err(error),
        Err(error) if error.is_unanswered() => Ok(None),
        Err(error) => {
            sleep(LOG_DELAY).await;
            let cluster = fence.cluster();
            let state = async || {
                Ok(cluster
                    .client
                    .send(instance::state(&cluster.project, &run.instance))
                    .await?)
            };
            if retry_transient(state).await?.status != "Stopped" {
                return Ok(None);
            }
            let log =
                retry_transient(|| lxc::of_start(cluster, &run.instance, Kind::Container)).await?;
            Ok(Outcome::of_failed_start(&error.describe(), &log))
        }
    }
}
