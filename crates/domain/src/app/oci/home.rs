//! Passes the `HOME` of an OCI image on. Incus replaces it with the user's folder in `/etc/passwd`.
//!
//! An app that has run with that folder may have its data there. So only new apps and jobs get the image's value.

use super::Config;
use crate::app::observation::ListedInstance;
use crate::app::spec::{AppSpec, key};
use crate::image::Image;
use crate::value::issue::{Issue, attribute};

pub(crate) const VARIABLE: &str = "environment.HOME";

/// The config key that marks a workload with the `HOME` of its image.
pub(crate) const MARK: &str = "user.homelab-ops.image-home";

impl Image {
    /// Returns the `HOME` that new workloads get, unless the user sets one.
    pub fn passed_home(&self) -> Option<&str> {
        self.home().filter(|_| self.passes_home)
    }

    fn home(&self) -> Option<&str> {
        let home = self.config.as_ref()?.home.as_deref();
        home.filter(|home| !home.is_empty() && !home.contains(char::is_control))
    }
}

/// Returns the configs of the instances of an app.
pub fn workloads<'a>(app: &str, instances: &'a [ListedInstance]) -> Vec<&'a Config> {
    let configs = instances.iter().filter_map(|one| one.config.as_ref());
    configs
        .filter(|config| config.get(key::APP).is_some_and(|name| name == app))
        .collect()
}

/// Returns the choice that an app or a job has made for [`Image::passes_home`], or `None` if it has yet to choose.
pub fn earlier_choice(
    published: Option<&AppSpec>,
    workloads: &[&Config],
    is_new: bool,
) -> Option<bool> {
    // An earlier release drops the choice when it publishes a revision.
    if workloads.iter().any(|config| config.contains_key(MARK)) {
        return Some(true);
    }
    match published {
        // A create keeps the workloads of an unfinished one.
        _ if is_new && workloads.is_empty() => None,
        Some(spec) => spec.image.is_oci().then_some(spec.image.passes_home),
        // The app adopts its instances.
        None => Some(false),
    }
}

/// Decides [`Image::passes_home`]. A new app whose registry is out of reach starts without the image's value, and stays so.
pub fn choose(image: &Image, earlier_choice: Option<bool>) -> bool {
    image.is_oci() && earlier_choice.unwrap_or(image.config.is_some())
}

/// Whether the user has set `HOME` in the spec.
pub fn is_declared(spec: &AppSpec) -> bool {
    spec.workload.environment.contains_key("HOME") || spec.workload.config.contains_key(VARIABLE)
}

/// Warns that an app whose choice is `false` has another `HOME` than its image.
pub fn app_warning(spec: &AppSpec, workloads: &[&Config]) -> Option<Issue> {
    let home = spec.image.home()?;
    // A workload lacks the key if a profile sets it.
    let mut homes = workloads.iter().filter_map(|config| config.get(VARIABLE));
    let current = homes.find(|current| *current != home)?;
    Some(Issue::new(
        attribute("workload"),
        format!("App {} doesn't get the HOME of its image", spec.name),
        format!(
            "The image sets HOME to {home:?}, and the app has {current:?}. The provider passes the image's value only to new \
             apps, because this one may have data in its home.\n\n\
             To change it, add `HOME = {home:?}` to `workload.environment`. First copy the files that the app needs with \
             `homelabctl cp`. To keep the home and end this warning, add `HOME = {current:?}`. Both replace the app's instances."
        ),
    ))
}

/// Like [`app_warning`], for a job. It has no instance that would show its `HOME`.
pub fn job_warning(spec: &AppSpec) -> Option<Issue> {
    let home = spec.image.home().filter(|home| *home != "/root")?;
    Some(Issue::new(
        attribute("workload"),
        format!("Job {} may not get the HOME of its image", spec.name),
        format!(
            "The image sets HOME to {home:?}, and Incus replaces that with the user's folder in /etc/passwd. The provider \
             passes the image's value only to new jobs. To change it, add `HOME = {home:?}` to `workload.environment`."
        ),
    ))
}
