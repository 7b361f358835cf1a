//! Holds, which keep the agent from changing an app. `homelabctl` sets them, and so does an apply after Ctrl-C.

use domain_fleet::store::hold::Hold;

use crate::clock;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::store::{Fleet, note};

/// Stores a hold.
pub async fn set(cluster: &Cluster, hold: &Hold) -> Result<(), Error> {
    note::write(cluster, clock::writer().as_str(), hold).await
}

/// Deletes the holds for which `is_chosen` is true, and returns how many it deleted.
pub async fn end(
    cluster: &Cluster,
    fleet: &Fleet,
    is_chosen: impl Fn(&Hold) -> bool,
) -> Result<usize, Error> {
    let chosen = fleet.holds.iter().filter(|(_, hold)| is_chosen(hold));
    let ids: Vec<&String> = chosen.map(|(id, _)| id).collect();
    for id in &ids {
        note::delete::<Hold>(cluster, id).await?;
    }
    Ok(ids.len())
}

/// After Ctrl-C, puts the app on hold so that the agent doesn't continue the rollout. Does nothing if the fleet has no
/// agent. Returns the error to report.
pub(crate) async fn after(cluster: &Cluster, fleet: &Fleet, error: Error) -> Error {
    let (Error::Stopped { app, phase }, Some(_)) = (&error, fleet.agent()) else {
        return error;
    };
    let hold = Hold {
        interrupted: true,
        ..Hold::new(Some(app), &crate::context::person(), clock::now(), None)
            .with_reason("an apply was stopped with Ctrl-C")
    };
    match set(cluster, &hold).await {
        Ok(()) => Error::Held {
            app: app.clone(),
            phase,
        },
        Err(_) => error,
    }
}

/// Deletes the holds that interrupted applies have put on `app`. Ignores errors: the next plan shows remaining holds.
pub(crate) async fn after_success(cluster: &Cluster, fleet: &Fleet, app: &str) {
    let _ = end(cluster, fleet, |hold| {
        hold.interrupted && hold.app.as_deref() == Some(app)
    })
    .await;
}
