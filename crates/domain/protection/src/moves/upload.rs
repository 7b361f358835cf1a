//! Checks whether an upload by `homelabctl cp` has reached the live data. An upload is not recorded in the fleet, so
//! other operations don't wait for it.

use domain_fleet::observation::Workload;
use domain_fleet::operation::{self, Kind, Target};
use domain_fleet::view::FleetView;

/// Fails if an upload to `workload` may have been lost. `view` must have been read after the last write.
pub fn check_upload(view: &FleetView<'_>, app: &str, workload: &Workload) -> Result<(), String> {
    let now = view
        .apps
        .get(app)
        .and_then(|observation| observation.workload(&workload.name));
    let cause = match operation::blocker(view.fleet, Kind::FileCopy, &[Target::App(app)], view.now)
    {
        Some(other) => format!("{other} has begun"),
        // Checking the workload is enough: each move or restore that switches the volumes also replaces the workloads.
        None if now.is_none_or(|now| now.member != workload.member || now.released) => {
            format!("workload {} was replaced or moved", workload.name)
        }
        None => return Ok(()),
    };
    Err(format!(
        "{cause} during the copy, so app {app} may lack the files. Copy them again when `homelabctl status {app}` shows no operation"
    ))
}
