//! Executes automatic image updates: resolves images to their current digests, and runs the update steps.
//! `domain_automation::update` makes the decisions.

use domain_automation::update::{Step, check_volumes, describe_finished, short_digest};
use domain_fleet::store::history::EventKind;
use domain_fleet::store::lookup::{Lookup, LookupFailure};
use domain_fleet::store::update::{Pending, UpdateRecord};
use domain_fleet::store::{AppRecord, Fleet};
use domain_protection::failed_upgrade;
use domain_spec::app::AppSpec;
use domain_spec::app::noun::Noun;
use incus::image_server;

use crate::context::Context;
use crate::context::fence::Fence;
use crate::context::retry::retry_transient;
use crate::error::{Error, ImageError};
use crate::observe::facts;
use crate::protection::upgrade;
use crate::store::{history, note};
use crate::{clock, image, preflight, snapshot, store};

/// Resolves the digest of each image, one at a time, and stores the results. Skips image servers whose lookups are
/// paused.
pub(crate) async fn look_up(context: &Context, lookups: &[Lookup]) -> Result<(), Error> {
    let cluster = &context.cluster;
    if let Some(agent) = context.agent().filter(|_| {
        lookups
            .iter()
            .any(|lookup| lookup.spec.image.server.is_some())
    }) {
        agent.nic.wait_for_dns().await;
    }
    let fleet = store::read_fleet(cluster).await?;
    let mut record = fleet.lookups.pruned(&fleet);
    for lookup in lookups {
        if !record.is_paused(lookup, clock::now()) {
            let (cluster, spec) = (&cluster.with_resume_info(&lookup.resume_info), &lookup.spec);
            let result = match image::resolve(cluster, spec).await {
                Ok(digest) => Ok(image::known_equivalent(
                    cluster,
                    spec,
                    digest,
                    record.known_digests(lookup),
                )
                .await),
                Err(error) if error.is_transient() => return Err(error),
                Err(error) => Err((classify(&error), error.describe())),
            };
            record.add(lookup, result, fleet.image_check_interval(), clock::now());
        }
    }
    Fence::new(context).check_role().await?;
    retry_transient(|| note::write(cluster, &(), &record)).await
}

fn classify(error: &Error) -> LookupFailure {
    let Error::Image(ImageError::ImageServer { cause, .. }) = error else {
        return LookupFailure::Image;
    };
    match **cause {
        image_server::Error::WrongLogin | image_server::Error::Refused { status: 429, .. } => {
            LookupFailure::Refused
        }
        image_server::Error::Unreachable { .. }
        | image_server::Error::Proxy { .. }
        | image_server::Error::Refused { status: 500.., .. } => LookupFailure::Unavailable,
        _ => LookupFailure::Image,
    }
}

/// The inputs for one update step of one app.
struct Update<'a> {
    context: &'a Context,
    fleet: &'a Fleet,
    record: &'a AppRecord,
    spec: &'a AppSpec,
    stored: UpdateRecord,
}

/// Executes a step that was decided for `record`. Does nothing if the app has a newer revision by now.
pub(crate) async fn run(context: &Context, record: &AppRecord, step: Step) -> Result<(), Error> {
    let fleet = &store::read_fleet(&context.cluster).await?;
    let is_current = |spec: &&AppSpec| {
        fleet
            .apps
            .get(&spec.name)
            .is_some_and(|now| now.revision() == record.revision())
    };
    let Some(spec) = record.spec().filter(is_current) else {
        return Ok(());
    };
    let stored = fleet.updates.get(&spec.name).cloned().unwrap_or_default();
    let mut update = Update {
        context,
        fleet,
        record,
        spec,
        stored,
    };
    match step {
        Step::Begin { digest } => match Box::pin(update.prepare(&digest)).await {
            Ok(spec) => {
                update.stored.pending = Some(Pending {
                    revision: record.revision() + 1,
                    digest,
                });
                update.store().await?;
                update.publish(spec).await
            }
            Err(error) if error.is_overtaken() || context.deadline.stop.is_cancelled() => {
                Err(error)
            }
            Err(error) => update.reject(&digest, &error.describe(), false).await,
        },
        Step::Finish { digest } => {
            if update.stored.pending.take().is_some() {
                let facts = retry_transient(|| facts::known(&context.cluster)).await?;
                update.stored.rejected.retain(|one| one.digest != digest);
                update.store().await?;
                update
                    .log(
                        format!("was updated to image {}", short_digest(&digest)),
                        &describe_finished(spec, &facts),
                    )
                    .await;
            }
            Ok(())
        }
        Step::Revert {
            digest,
            error,
            is_final,
        } => {
            upgrade::keep_failed(&context.cluster, &spec.name, fleet).await?;
            update.reject(&digest, &error, is_final).await?;
            match record.last_good() {
                Some(last_good) => update.publish(last_good.clone()).await,
                None => Ok(()),
            }
        }
    }
}

impl Update<'_> {
    /// Checks the app with the new image as an apply does, and takes the snapshot. Returns the new spec.
    async fn prepare(&self, digest: &str) -> Result<AppSpec, Error> {
        let (context, record) = (self.context, self.record);
        let cluster = &record.resume_info().map_or_else(
            || context.cluster.clone(),
            |info| context.cluster.with_resume_info(info),
        );
        let mut spec = self.spec.clone();
        spec.image.digest = Some(digest.to_owned());
        spec.image.config = image::config(cluster, &spec, digest).await?;
        let (seen, facts) = tokio::try_join!(
            retry_transient(|| snapshot::read_basic(cluster)),
            retry_transient(|| facts::read(cluster))
        )?;
        check_volumes(&spec, self.spec, &facts).map_err(Error::refused)?;
        let issues = retry_transient(|| {
            preflight::check(
                cluster,
                &spec,
                Noun::App,
                (&record.rollout_record, preflight::NO_EDITS),
                &facts,
                &seen.listing,
            )
        })
        .await?;
        Error::unless_empty(&spec.name, issues)?;
        let run = format!("update-{}", clock::unique().0);
        Box::pin(upgrade::prepare(context, &spec, record, self.fleet, &run)).await?;
        Ok(spec)
    }

    async fn reject(&mut self, digest: &str, error: &str, is_final: bool) -> Result<(), Error> {
        let retry = (!is_final).then(|| self.fleet.image_check_interval());
        let is_news = self.stored.reject(digest, error, retry, clock::now());
        self.store().await?;
        if is_news {
            // Put the advice first, because a notification cuts off the app's output and everything after it.
            let way_back = failed_upgrade::way_back(self.spec, self.fleet).filter(|_| is_final);
            let error = &way_back.map_or(error.to_owned(), |advice| {
                format!("{advice} The cause: {error}")
            });
            self.log(
                format!(
                    "keeps its image, because the update to {} has failed",
                    short_digest(digest)
                ),
                error,
            )
            .await;
        }
        Ok(())
    }

    async fn store(&self) -> Result<(), Error> {
        Fence::new(self.context).check_role().await?;
        store(self.context, &self.spec.name, &self.stored).await
    }

    async fn publish(&self, spec: AppSpec) -> Result<(), Error> {
        let Some(entry) = self.record.next_entry(spec, self.fleet) else {
            return Ok(());
        };
        Fence::new(self.context).check_role().await?;
        store::publish(&self.context.cluster, &self.spec.name, &entry).await
    }

    async fn log(&self, text: String, reason: &str) {
        let event =
            self.context
                .author()
                .event(EventKind::Update, format!("app {}", self.spec.name), text);
        history::add(&self.context.cluster, event.because(reason)).await;
    }
}

async fn store(context: &Context, app: &str, record: &UpdateRecord) -> Result<(), Error> {
    retry_transient(|| note::write(&context.cluster, app, record)).await
}

/// Lets the agent retry the images whose updates have failed. Returns whether there were any.
pub async fn allow_rejected(context: &Context, app: &str) -> Result<bool, Error> {
    let fleet = store::read_fleet(&context.cluster).await?;
    let Some(record) = fleet
        .updates
        .get(app)
        .filter(|record| !record.rejected.is_empty())
    else {
        return Ok(false);
    };
    store(
        context,
        app,
        &UpdateRecord {
            rejected: Vec::new(),
            ..record.clone()
        },
    )
    .await?;
    let event = context.author().event(
        EventKind::Confirmation,
        format!("app {app}"),
        "may get the images again whose updates have failed",
    );
    history::add(&context.cluster, event).await;
    Ok(true)
}
