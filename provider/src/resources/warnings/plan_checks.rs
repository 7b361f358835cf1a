//! Plan checks that query the server or the image's registry. They only run for an app that changes.

use domain_fleet::volume_copy::StoredVolume;
use domain_spec::app::noun::Noun;
use domain_spec::app::{AppSpec, Kind, key};
use domain_spec::image::{Track, expiry_warning};
use domain_workloads::preflight::image_volumes::{Loss, losses};
use domain_workloads::preflight::{changed_mounts, process, unsupported};
use reconcile::cluster::Cluster;
use reconcile::error::Error;
use reconcile::observe::facts;
use reconcile::{image, store};
use tfplugin::{Diagnostic, Diagnostics, Value};
use tokio::time::timeout;

use super::first_plan::unavailable_image;
use super::{TIME_LIMIT, image_home};
use crate::diagnose;
use crate::image_cache::LookupResult;
use crate::resources::app::disk_image;
use crate::resources::app::model::declared;
use crate::session::Session;
use crate::strict::{self, consent};

/// A followed tag brings a new image without a new declaration.
fn follows(spec: &AppSpec) -> bool {
    spec.image.track == Track::Follow
}

/// Whether this is the first plan of a new or changed app.
pub(crate) fn needs_check(session: &Session, spec: &AppSpec, before: Option<&AppSpec>) -> bool {
    (follows(spec) || before.is_none_or(|before| !before.declares_same(spec)))
        && !session.first_plan.has_ended()
}

/// Rejects settings that the server doesn't support, and warns about what an OCI image expects and won't get.
pub(crate) async fn check(
    session: &Session,
    spec: Option<&AppSpec>,
    config: &Value,
    prior: &Value,
) -> Diagnostics {
    let before = declared(prior).spec().ok();
    let spec = spec.filter(|spec| needs_check(session, spec, before.as_ref()));
    let (Some(spec), Ok(cluster)) = (spec, session.cluster()) else {
        return Diagnostics::new();
    };
    let same_image = before
        .as_ref()
        .filter(|before| before.names_same_image(spec) && !follows(spec));
    let digest = same_image.and(prior.attr("image_digest").as_str());
    let announced = |left| {
        let found = super::refusals::of_mounts(session, config, left).into_iter();
        let (refusals, warnings): (Vec<_>, Vec<_>) = found.partition(Diagnostic::is_error);
        strict::announce(
            warnings.into_iter().collect(),
            refusals.into_iter().collect(),
        )
    };
    let of_image = async {
        let known = with_image_config(session, &cluster, spec, digest).await;
        let mut found = Diagnostics::new();
        if let Some(spec) = &known {
            found.extend(diagnose::issues(spec.check_image_healthcheck().as_slice()));
            found.extend(
                volumes(session, &cluster, spec, config)
                    .await
                    .into_iter()
                    .flatten(),
            );
        }
        if let Some(before) = &before {
            let left =
                super::refusals::of_root_disk(session, &cluster, spec, known.as_ref(), before);
            found.extend(announced(Box::pin(left).await.unwrap_or_default()));
            let is_refused = session.strict.is_on() && !before.names_same_image(spec);
            let refusal = super::refusals::of_replicas(spec, before).filter(|_| is_refused);
            found.extend(strict::announce(
                Diagnostics::new(),
                refusal.into_iter().collect(),
            ));
        }
        Some(found)
    };
    // `first_plan` checks the image of a new app.
    let of_tag = async {
        spec.image.server.as_ref()?;
        before
            .as_ref()
            .filter(|before| !before.names_same_image(spec))?;
        match session.names.look_up(&cluster, spec).await {
            LookupResult::Failed(error) => Some(unavailable_image(spec, &error).into()),
            LookupResult::Digest(_) | LookupResult::Skipped => None,
        }
    };
    let of_files = async {
        let left = super::refusals::overwritten_files(&cluster, spec, before.as_ref()?, config);
        Some(announced(Box::pin(left).await.ok()?))
    };
    let checks = tokio::join!(
        timeout(TIME_LIMIT, of_files),
        timeout(TIME_LIMIT, of_tag),
        timeout(TIME_LIMIT, memory_limit(&cluster, spec)),
        timeout(
            TIME_LIMIT,
            Box::pin(new_stack(session, &cluster, spec, before.as_ref()))
        ),
        timeout(TIME_LIMIT, features(&cluster, spec)),
        timeout(TIME_LIMIT, project(&cluster, spec)),
        timeout(TIME_LIMIT, of_image),
        timeout(
            TIME_LIMIT,
            Box::pin(expiry(session, &cluster, spec, before.as_ref()))
        ),
    );
    let finished = <[_; 8]>::from(checks)
        .into_iter()
        .filter_map(|check| check.ok()?);
    let home = match before {
        Some(_) => Some(image_home::of_app(session, config).await),
        None => None,
    };
    let new_paths = before.map(|before| {
        let mut found = announced(changed_mounts::new_paths(spec, &before));
        found.extend(diagnose::warnings(&changed_mounts::ignored_files(
            spec, &before,
        )));
        found
    });
    finished
        .chain(new_paths)
        .chain(home)
        .flatten()
        .chain(disk_image::check_plan(config, prior))
        .collect()
}

async fn features(cluster: &Cluster, spec: &AppSpec) -> Option<Diagnostics> {
    if spec.settings().is_empty() && spec.mounts.is_empty() {
        return None;
    }
    let server = facts::server_info(cluster).await.ok()?;
    Some(diagnose::issues(&unsupported(spec, Noun::App, &server)))
}

/// Warns if Incus ignores the app's `limits.memory`.
async fn memory_limit(cluster: &Cluster, spec: &AppSpec) -> Option<Diagnostics> {
    spec.workload
        .config
        .get("limits.memory")
        .filter(|_| spec.workload.kind != Kind::Vm)?;
    let members = facts::without_memory_controller(cluster).await.ok()?;
    let place = match &members[..] {
        [] => return None,
        [one] if one.is_empty() || one == "none" => "The server".to_owned(),
        _ => format!("Member {}", members.join(", ")),
    };
    let warning = Diagnostic::warning("Incus ignores `limits.memory`").detail(format!(
        "{place} lacks the memory controller of cgroups, so app {} can use all memory. Add `cgroup_enable=memory` to \
         the kernel's command line, and reboot.",
        spec.name
    ));
    Some(warning.at("workload").into())
}

/// Warns if the app joins a stack that may be on another member than the app's data.
async fn new_stack(
    session: &Session,
    cluster: &Cluster,
    spec: &AppSpec,
    before: Option<&AppSpec>,
) -> Option<Diagnostics> {
    let stack = spec
        .stack
        .as_ref()
        .filter(|_| before.is_some_and(|before| before.stack != spec.stack))?;
    let snapshot = session.look(cluster).await.ok()?;
    let is_own = |one: &&StoredVolume| {
        !one.member.is_empty()
            && !one.users.is_empty()
            && one.config.get(key::APP) == Some(&spec.name)
    };
    let home = &snapshot.stored_volumes.iter().find(is_own)?.member;
    let stored = || snapshot.fleet.stack(stack)?.spec.as_ref()?.member.clone();
    let member = session.stacks.declared_member(stack).or_else(stored);
    (snapshot.listing.members.len() > 1 && member.as_ref() != Some(home)).then(|| {
        let warning = Diagnostic::warning(format!("The data of app {} is on member {home}", spec.name));
        let detail = format!("The apply refuses the app if stack {stack} is on another member. Set `member = {home:?}` on that stack.");
        warning.detail(detail).at("stack").into()
    })
}

async fn project(cluster: &Cluster, spec: &AppSpec) -> Option<Diagnostics> {
    if !spec.image.is_oci() {
        return None;
    }
    let facts = facts::known(cluster).await.ok()?;
    Some(diagnose::warnings(
        process::of_project(spec, &facts).as_slice(),
    ))
}

/// Warns if a newly declared image is one that Incus has cached. A pull replaces an OCI image that was cached by its tag.
async fn expiry(
    session: &Session,
    cluster: &Cluster,
    spec: &AppSpec,
    before: Option<&AppSpec>,
) -> Option<Diagnostics> {
    if spec.image.server.is_none()
        || spec.image.is_oci()
        || before.is_some_and(|before| before.names_same_image(spec))
    {
        return None;
    }
    let cached = image::expiring(cluster)
        .await
        .ok()
        .filter(|all| !all.is_empty())?;
    match session.names.look_up(cluster, spec).await {
        LookupResult::Digest(digest) if cached.contains(&digest) => {
            Some(diagnose::warnings(&[expiry_warning(
                &spec.name,
                &digest,
                &cluster.project,
            )]))
        }
        _ => None,
    }
}

/// Returns the spec with the digest and the configuration of its OCI image.
pub(crate) async fn with_image_config(
    session: &Session,
    cluster: &Cluster,
    spec: &AppSpec,
    digest: Option<&str>,
) -> Option<AppSpec> {
    if !spec.image.is_oci() {
        return None;
    }
    let digest = match digest {
        Some(digest) => digest.to_owned(),
        None => match session.names.look_up(cluster, spec).await {
            LookupResult::Digest(digest) => digest,
            LookupResult::Failed(_) | LookupResult::Skipped => return None,
        },
    };
    let config = match image::config(cluster, spec, &digest).await {
        Ok(config) => config?,
        Err(_) => {
            let record = store::read_fleet(cluster).await.ok()?.app(&spec.name);
            let image = &record.last_good()?.image;
            image
                .config
                .clone()
                .filter(|_| image.digest.as_ref() == Some(&digest))?
        }
    };
    let mut spec = spec.clone();
    (spec.image.digest, spec.image.config) = (Some(digest), Some(config));
    Some(spec)
}

/// Returns the VOLUMEs whose data the app doesn't keep, except those of `start_without`.
pub(crate) async fn unaccepted_losses(
    cluster: &Cluster,
    spec: &AppSpec,
    config: &Value,
) -> Result<Vec<Loss>, Error> {
    let facts = facts::known(cluster).await?;
    let find = |before: Option<&AppSpec>| {
        let mut found = losses(spec, before, &facts);
        found.retain(|loss| loss.is_refused() || !consent::is_given(config, &loss.path));
        found
    };
    // Most apps have no loss, and their plan needn't read the fleet.
    if find(None).is_empty() {
        return Ok(Vec::new());
    }
    let record = store::read_fleet(cluster).await?.app(&spec.name);
    Ok(find(record.last_good().filter(|_| !record.is_destroyed())))
}

async fn volumes(
    session: &Session,
    cluster: &Cluster,
    spec: &AppSpec,
    config: &Value,
) -> Option<Diagnostics> {
    let losses = unaccepted_losses(cluster, spec, config).await.ok()?;
    let diagnose = |loss: &Loss| {
        let issue = loss.issue(&spec.name);
        let diagnostic = if loss.is_refused() {
            Diagnostic::error(issue.summary)
        } else {
            Diagnostic::warning(issue.summary)
        };
        diagnostic.detail(issue.detail).at("image")
    };
    let found = losses.iter().map(diagnose).collect();
    if !session.strict.is_on() {
        return Some(found);
    }
    Some(strict::announce(
        found,
        super::refusals::of_image(spec, config, &losses),
    ))
}
