//! What the console adds to the status page: its files, and the pages of apps and jobs.

use askama::Template as _;
use domain_automation::console::View;
use domain_fleet::store::audit::{AuditEntry, AuditOutcome};
use jiff::Timestamp;

use super::{Page, Tone, asset};
use crate::collect::time;
use crate::console::Viewer;
use crate::console::viewer::Button;
use crate::model::{App, DataCopy, Event, Finding, Job, NewerImage};
use crate::{AgentStatus, FleetStatus};

pub(crate) fn render_view(
    status: &AgentStatus,
    viewer: &Viewer,
    view: &View,
    now: Timestamp,
) -> askama::Result<String> {
    let page = Page {
        viewer: Some(viewer),
        view,
        ..Page::new(status, now)
    };
    page.render()
}

/// Like [`asset`]. None of these files says anything about the fleet.
#[cfg_attr(
    not(target_os = "linux"),
    expect(dead_code, reason = "only an agent serves the console")
)]
pub(crate) fn console_asset(path: &str) -> Option<(&'static str, &'static str)> {
    Some(match path {
        "/" => (
            "text/html; charset=utf-8",
            include_str!("../../assets/console.html"),
        ),
        "/console.css" => (
            "text/css; charset=utf-8",
            include_str!("../../assets/console.css"),
        ),
        "/console.js" => (
            "text/javascript; charset=utf-8",
            include_str!("../../assets/console.js"),
        ),
        _ => return asset(path),
    })
}

impl Page<'_> {
    pub(super) fn remedies(&self, finding: &Finding) -> Vec<Button> {
        let of_viewer = |viewer: &Viewer| viewer.remedies(finding, self.status.fleet.as_ref());
        self.viewer.map(of_viewer).unwrap_or_default()
    }

    /// Returns the link to the page of an object such as `app web`, unless this is that page.
    pub(super) fn link(&self, object: &str) -> Option<String> {
        let (kind, name) = object.split_once(' ').filter(|_| self.viewer.is_some())?;
        let is_here = matches!(self.view, View::App(own) | View::Job(own) if own == name);
        (["app", "job"].contains(&kind) && !is_here).then(|| format!("#{kind}/{name}"))
    }

    pub(super) fn newer_image(&self, app: &App) -> Option<&NewerImage> {
        self.status
            .newer_images
            .iter()
            .find(|one| one.app == app.name)
    }

    pub(super) fn time_of(&self, entry: &AuditEntry) -> Timestamp {
        time(entry.at)
    }

    pub(super) fn tone_of(&self, entry: &AuditEntry) -> Tone {
        match entry.outcome {
            Some(AuditOutcome::Succeeded) => Tone::Good,
            Some(AuditOutcome::Failed) => Tone::Warning,
            Some(AuditOutcome::Refused) => Tone::Bad,
            None => Tone::Unknown,
        }
    }
}

impl NewerImage {
    pub(super) fn describe(&self) -> String {
        let moved = self.has_moved.then_some("a new image under the same tag");
        let tags = [&self.minor, &self.major].map(Option::as_deref);
        Vec::from_iter(tags.into_iter().chain([moved]).flatten()).join(", ")
    }
}

impl FleetStatus {
    pub(super) fn app(&self, name: &str) -> Option<&App> {
        self.apps.iter().find(|app| app.name == name)
    }

    pub(super) fn job(&self, name: &str) -> Option<&Job> {
        self.jobs.iter().find(|job| job.name == name)
    }

    pub(super) fn problems_of(&self, app: &App) -> Vec<&Finding> {
        let mut problems = self.sorted_problems();
        problems.retain(|one| app.owns(&one.object));
        problems
    }

    pub(super) fn copies_of(&self, app: &App) -> Vec<(&str, &DataCopy)> {
        let mut copies = self.sorted_copies();
        copies.retain(|(_, one)| app.owns(&one.object));
        copies
    }

    pub(super) fn history_of(&self, app: &App) -> Vec<&Event> {
        self.history
            .iter()
            .filter(|one| app.owns(&one.subject))
            .collect()
    }
}
