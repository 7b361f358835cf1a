//! Finds what would stop a rollout, before its revision is published. `domain_workloads::preflight` makes the decisions.

mod dry_run;
pub(crate) mod hardware;
pub(crate) mod mounts;

use std::collections::BTreeMap;

use domain_fleet::facts::Facts;
use domain_fleet::observation::edits::Edits;
use domain_fleet::store::rollout_record::RolloutRecord;
use domain_spec::app::AppSpec;
use domain_spec::app::noun::Noun;
use domain_spec::value::issue::Issue;
use domain_workloads::{adoption, preflight, rollout};

use crate::cluster::Cluster;
use crate::error::{Error, RolloutError};
use crate::observe::{self, Listing};
use crate::service::Survey;
use crate::{clock, stack_app};

/// An empty set of manual edits, for a change that replaces all workloads anyway.
pub(crate) const NO_EDITS: &BTreeMap<String, Edits> = &BTreeMap::new();

/// Returns all issues that prevent applying `spec`. Changes no workload.
pub(crate) async fn check(
    cluster: &Cluster,
    spec: &AppSpec,
    noun: Noun,
    (rollout_record, edits): (&RolloutRecord, &BTreeMap<String, Edits>),
    facts: &Facts,
    listing: &Listing,
) -> Result<Vec<Issue>, Error> {
    let mut observation = listing.of_app(&spec.name, rollout_record);
    observation.edits.clone_from(edits);
    let mut observation = observation.with_edits_marked();
    if !spec.adopts.is_empty() {
        let refused = |refused| {
            Error::Rollout(RolloutError::Adoption {
                app: spec.name.clone(),
                refused,
            })
        };
        let found = adoption::find_adoptable(&spec.name, &spec.adopts, &listing.instances)
            .map_err(refused)?;
        let after = adoption::forecast(spec, &found, &observation, clock::now());
        observation = after.map_err(refused)?.1;
    }
    let mut others = Vec::new();
    if spec.has_data() {
        (observation.volumes, others) = observe::volumes_and_others(cluster, &spec.name).await?;
    }
    facts.annotate(spec, &mut observation);
    crate::preflight::hardware::annotate(cluster, spec, facts, &mut observation).await;
    let (spec, of_stack) =
        &Box::pin(stack_app::check(cluster, spec, noun, facts, &observation)).await?;
    let mut issues = preflight::check(spec, noun, facts, &observation, rollout_record);
    issues.retain(|issue| !stack_app::is_about_placement(spec, issue));
    issues.extend_from_slice(of_stack);
    issues.extend(Box::pin(crate::networking::check(cluster, spec, facts, listing)).await?);
    issues.extend(preflight::check_foreign_volumes(
        spec,
        facts,
        &observation,
        &others,
    ));
    if spec.service.is_some() && facts.project_config.is_some() {
        let survey = Box::pin(Survey::read(cluster)).await?;
        issues.extend(survey.check(cluster, spec).await);
    }
    let disputes = observation
        .disputes
        .iter()
        .filter(|one| one.stops_applies());
    issues.extend(disputes.map(|dispute| dispute.issue()));
    // The dry run and the mount probes create temporary objects, so they run only if the read-only checks pass.
    if issues.is_empty() {
        issues = dry_run::run(cluster, spec, facts, listing).await?;
        if !rollout::has_every_workload(spec, &observation) {
            issues.extend(mounts::check(cluster, spec, facts, &observation).await?);
        }
    }
    Ok(issues)
}
