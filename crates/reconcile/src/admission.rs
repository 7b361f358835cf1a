//! Checks whether this process may publish the next revision of an app. The checks write nothing. The rules are in
//! `domain_fleet::store::entry`.

use domain_fleet::store::entry::{self, Refusal};
use domain_spec::app::AppSpec;

use crate::cluster::Cluster;
use crate::error::{Error, StoreError};
use crate::observe::{self, Listing};
use crate::store::AppRecord;

/// Checks that the app may be created, and returns the number of the revision to publish.
///
/// # Errors
/// `StoreError::Refused` if the app exists, this provider may not change it, or it has workloads that the fleet project
/// doesn't know.
pub(crate) fn create(
    cluster: &Cluster,
    record: &AppRecord,
    listing: &Listing,
    app: &str,
) -> Result<u64, Error> {
    let number = entry::admit_create(record.entry.as_ref());
    let number = number.map_err(|refusal| refused(app, refusal))?;
    check_may_change(cluster, record, app)?;
    check_strays(listing, record, app, &[])?;
    Ok(number)
}

/// Checks that the OpenTofu configuration `owner` may update the app, and returns the next revision number. If the
/// update adopts imported Incus instances, it is checked like the creation of an app.
///
/// # Errors
/// As for [`create`], or if the app is gone or has another owner.
pub(crate) fn change(
    cluster: &Cluster,
    record: &AppRecord,
    listing: &Listing,
    spec: &AppSpec,
    owner: &str,
) -> Result<u64, Error> {
    let highest = record.entry.as_ref();
    let number = if spec.adopts.is_empty() {
        entry::admit_change(highest, owner)
    } else {
        entry::admit_adoption(highest, owner)
    };
    let number = number.map_err(|refusal| refused(&spec.name, refusal))?;
    check_may_change(cluster, record, &spec.name)?;
    check_strays(listing, record, &spec.name, &spec.adopts)?;
    Ok(number)
}

/// Checks that the app may be destroyed. The caller has already checked the owner.
///
/// # Errors
/// `StoreError::Refused` if this provider may not change the app, or if a workload is protected against deletion.
pub(crate) async fn removal(cluster: &Cluster, record: &AppRecord, app: &str) -> Result<(), Error> {
    check_may_change(cluster, record, app)?;
    let seen = observe::list(cluster)
        .await?
        .of_app(app, &record.rollout_record);
    entry::check_protected(&seen).map_err(|refusal| refused(app, refusal))
}

/// Checks that this provider may change the app.
pub(crate) fn check_may_change(
    cluster: &Cluster,
    record: &AppRecord,
    app: &str,
) -> Result<(), Error> {
    let checked = record.admission_state(app).check(&cluster.project);
    checked.map_err(|refusal| refused(app, refusal))
}

fn check_strays(
    listing: &Listing,
    record: &AppRecord,
    app: &str,
    adopts: &[String],
) -> Result<(), Error> {
    let (highest, observation) = (
        record.entry.as_ref(),
        listing.of_app(app, &record.rollout_record),
    );
    let checked = entry::check_strays(highest, &observation.workloads, adopts);
    checked.map_err(|refusal| refused(app, refusal))
}

fn refused(app: &str, refusal: Refusal) -> Error {
    Error::Store(StoreError::Refused {
        app: app.to_owned(),
        refusal,
    })
}
