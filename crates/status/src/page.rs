//! Renders the status page. The templates are in `templates/`, and escape every value.

mod console;
#[cfg(test)]
mod tests;
mod text;
mod tone;
mod usage;

use std::collections::BTreeMap;

use askama::Template;
use domain_automation::console::View;
use jiff::Timestamp;

#[cfg(target_os = "linux")]
pub(crate) use self::console::console_asset;
pub(crate) use self::console::render_view;
use self::tone::Tone;
use crate::console::Viewer;
use crate::model::{App, AppState, DataCopy, Finding, Job, MemberState};
use crate::{AgentStatus, FleetStatus};

/// With more apps than this, the page folds the healthy ones away, and offers a filter.
const MAX_UNFOLDED_APPS: usize = 24;

/// The number of visible items in each other list.
const MAX_UNFOLDED_ITEMS: usize = 6;

pub(crate) fn render(status: &AgentStatus, now: Timestamp) -> askama::Result<String> {
    Page::new(status, now).render()
}

/// Returns the content type and the content of a file that the page loads.
pub(crate) fn asset(path: &str) -> Option<(&'static str, &'static str)> {
    const SVG: &str = "image/svg+xml";
    Some(match path {
        "/page.css" => (
            "text/css; charset=utf-8",
            include_str!("../assets/page.css"),
        ),
        "/page.js" => (
            "text/javascript; charset=utf-8",
            include_str!("../assets/page.js"),
        ),
        "/good.svg" => (SVG, include_str!("../assets/good.svg")),
        "/busy.svg" => (SVG, include_str!("../assets/busy.svg")),
        "/warning.svg" => (SVG, include_str!("../assets/warning.svg")),
        "/bad.svg" => (SVG, include_str!("../assets/bad.svg")),
        "/paused.svg" => (SVG, include_str!("../assets/paused.svg")),
        "/unknown.svg" => (SVG, include_str!("../assets/unknown.svg")),
        _ => return None,
    })
}

#[derive(Template)]
#[template(path = "page.html", whitespace = "minimize")]
struct Page<'a> {
    status: &'a AgentStatus,
    now: Timestamp,
    is_current: bool,
    shares: usage::Shares<'a>,
    tone: Tone,
    /// `None` on the open status page.
    viewer: Option<&'a Viewer>,
    view: &'a View,
}

impl<'a> Page<'a> {
    fn new(status: &'a AgentStatus, now: Timestamp) -> Self {
        let current = status.current_fleet(now);
        Self {
            status,
            shares: usage::Shares::new(&status.usage),
            now,
            is_current: current.is_some(),
            tone: current.map_or(Tone::Unknown, Tone::of_fleet),
            viewer: None,
            view: &View::Overview,
        }
    }

    /// Returns the first sentence. The summary of outdated data would mislead, so it gives way.
    fn headline(&self) -> String {
        match (&self.status.fleet, &self.status.read_error) {
            (_, Some(_)) => format!("{} can't read the cluster.", self.source()),
            (None, None) => "The agent is starting.".to_owned(),
            (Some(fleet), None) if self.is_current => fleet.summary.clone(),
            (Some(_), None) => "The agent has stopped reading the cluster.".to_owned(),
        }
    }

    /// Names the machine that serves the page, as the subject of a sentence.
    fn source(&self) -> String {
        let member = self.status.member.as_ref();
        member.map_or_else(
            || "The server".to_owned(),
            |member| format!("Member {member}"),
        )
    }

    fn age(&self, time: &Timestamp) -> i64 {
        self.now.duration_since(*time).as_secs().max(0)
    }

    fn ago(&self, time: &Timestamp) -> String {
        match self.age(time) {
            0 => "just now".to_owned(),
            seconds => format!("{} ago", text::duration(seconds)),
        }
    }

    fn until(&self, time: &Timestamp) -> String {
        match time.duration_since(self.now).as_secs() {
            ..=0 => "now".to_owned(),
            seconds => format!("in {}", text::duration(seconds)),
        }
    }
}

impl FleetStatus {
    fn healthy_apps(&self) -> usize {
        self.apps
            .iter()
            .filter(|app| app.state == AppState::Healthy)
            .count()
    }

    fn online_members(&self) -> usize {
        self.members
            .iter()
            .filter(|member| member.state == MemberState::Online)
            .count()
    }

    fn has_many_apps(&self) -> bool {
        self.apps.len() > MAX_UNFOLDED_APPS
    }

    /// Returns the problems, worst first.
    fn sorted_problems(&self) -> Vec<&Finding> {
        let mut problems = Vec::from_iter(self.problems.iter().filter(|one| !one.is_change));
        problems.sort_by_cached_key(|problem| problem.tone(self));
        problems
    }

    /// Returns the copies and backups with their nouns, worst first.
    fn sorted_copies(&self) -> Vec<(&str, &DataCopy)> {
        let backups = self.backups.iter().map(|backup| ("Backup", backup));
        let mut copies =
            Vec::from_iter(self.copies.iter().map(|copy| ("Copy", copy)).chain(backups));
        copies.sort_by_key(|(_, copy)| copy.verdict().0);
        copies
    }

    /// Returns the jobs, worst first.
    fn sorted_jobs(&self) -> Vec<&Job> {
        let mut jobs = Vec::from_iter(&self.jobs);
        jobs.sort_by_key(|job| job.tone());
        jobs
    }

    /// Returns the apps that are always visible, by stack and worst first, and those that are folded away.
    fn sorted_apps(&self) -> (Vec<&App>, Vec<&App>) {
        let mut apps = Vec::from_iter(&self.apps);
        let mut worst = BTreeMap::new();
        for app in &apps {
            let tone = worst.entry(&app.stack).or_insert(Tone::Good);
            *tone = app.tone().min(*tone);
        }
        apps.sort_by_key(|app| {
            (
                worst[&app.stack],
                app.stack.is_none(),
                &app.stack,
                app.tone(),
            )
        });
        apps.into_iter()
            .partition(|app| !self.has_many_apps() || app.state != AppState::Healthy)
    }
}

/// Returns the heading above the app at `index`, if it begins a group.
fn heading(apps: &[&App], index: &usize) -> Option<String> {
    let (stack, previous) = (
        &apps[*index].stack,
        index.checked_sub(1).map(|index| &apps[index].stack),
    );
    match stack {
        _ if previous == Some(stack) => None,
        Some(name) => Some(format!("Stack {name}")),
        None => apps
            .iter()
            .any(|app| app.stack.is_some())
            .then(|| "Without a stack".to_owned()),
    }
}
