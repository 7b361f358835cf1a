//! Passes the `HOME` variable of an OCI image on to its workloads. By default, Incus replaces it with the user's folder
//! in `/etc/passwd`.
//!
//! An app that has already run with that folder may have its data there. So only new apps and jobs get the image's
//! value.

use super::Config;
use crate::app::AppSpec;
use crate::image::Image;
use crate::value::issue::{Issue, attribute};

pub const VARIABLE: &str = "environment.HOME";

/// The config key that marks a workload with the `HOME` of its image.
pub const MARK: &str = "user.homelab-ops.image-home";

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

/// Returns the value of [`Image::passes_home`] that is already in effect for an app or a job, or `None` if it is
/// undecided.
pub fn earlier_choice(
    published: Option<&AppSpec>,
    workloads: &[&Config],
    is_new: bool,
) -> Option<bool> {
    // Check the workloads first, because an earlier release drops `passes_home` when it publishes a revision.
    if workloads.iter().any(|config| config.contains_key(MARK)) {
        return Some(true);
    }
    match published {
        // A new app is undecided only if it has no workloads, because a create reuses those of an unfinished create.
        _ if is_new && workloads.is_empty() => None,
        Some(spec) => spec.image.is_oci().then_some(spec.image.passes_home),
        // The app adopts existing instances, which keep their `HOME`.
        None => Some(false),
    }
}

/// Decides [`Image::passes_home`]. If the registry is unreachable, a new app starts without the image's `HOME`, and
/// doesn't get it later either.
pub fn choose(image: &Image, earlier_choice: Option<bool>) -> bool {
    image.is_oci() && earlier_choice.unwrap_or(image.config.is_some())
}

/// Whether the user has set `HOME` in the spec.
pub fn is_declared(spec: &AppSpec) -> bool {
    spec.workload.environment.contains_key("HOME") || spec.workload.config.contains_key(VARIABLE)
}

/// Warns that an app with `passes_home = false` may have a different `HOME` than its image sets.
pub fn app_warning(spec: &AppSpec, workloads: &[&Config]) -> Option<Issue> {
    let (app, home) = (&spec.name, unusual_home(&spec.image)?);
    // Only some versions of Incus copy the variables of an image into the config.
    let has_it = |config: &&Config| config.get(VARIABLE).is_some_and(|own| own == home);
    (!workloads.iter().any(has_it)).then(|| {
        Issue::new(
            attribute("workload"),
            format!("App {app} may not get the HOME of its image"),
            format!(
                "The image sets HOME to {home:?}, and Incus replaces that with the user's folder in /etc/passwd. The app keeps \
                 that home, because it may have data there. `homelabctl exec {app} -- sh -c 'echo $HOME'` shows it.\n\n\
                 To change it, copy the files that the app needs, and add `HOME = {home:?}` to `workload.environment`. To keep \
                 it and end this warning, set `HOME` to the present folder. Both replace the app's instances."
            ),
        )
    })
}

/// Like [`app_warning`], for a job.
pub fn job_warning(spec: &AppSpec) -> Option<Issue> {
    let home = unusual_home(&spec.image)?;
    Some(Issue::new(
        attribute("workload"),
        format!("Job {} may not get the HOME of its image", spec.name),
        format!(
            "The image sets HOME to {home:?}, and Incus replaces that with the user's folder in /etc/passwd. The provider \
             passes the image's value only to new jobs. To change it, add `HOME = {home:?}` to `workload.environment`."
        ),
    ))
}

/// Returns the image's `HOME`, unless that is the folder which `/etc/passwd` usually has for the image's user.
fn unusual_home(image: &Image) -> Option<&str> {
    let user = image.config.as_ref()?.user.as_deref().unwrap_or("root");
    let usual = match user.split(':').next()? {
        "root" | "0" => "/root".to_owned(),
        name => format!("/home/{name}"),
    };
    image.home().filter(|home| *home != usual)
}
