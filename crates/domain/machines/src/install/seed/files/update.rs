//! Renders `update.json`. The file exists only if `update` is set, because the defaults of IncusOS are fine.

use domain_spec::value::duration;
use serde::Serialize;

use super::{VERSION, if_known, to_json};
use crate::install::seed::declared::{DeclaredUpdate, DeclaredWindow};

#[derive(Serialize)]
struct File {
    version: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    auto_reboot: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    channel: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    check_frequency: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    maintenance_windows: Vec<Window>,
}

#[derive(Serialize)]
struct Window {
    #[serde(skip_serializing_if = "Option::is_none")]
    start_day_of_week: Option<String>,
    start_hour: u64,
    start_minute: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    end_day_of_week: Option<String>,
    end_hour: u64,
    end_minute: u64,
}

pub(super) fn render(update: &DeclaredUpdate) -> Option<String> {
    let windows = if_known(&update.maintenance_windows)?;
    to_json(&File {
        version: VERSION,
        auto_reboot: if_known(&update.auto_reboot)?.copied(),
        channel: if_known(&update.channel)?.cloned(),
        check_frequency: if_known(&update.check_frequency)?.map(|text| duration::for_go(text)),
        maintenance_windows: windows
            .into_iter()
            .flatten()
            .map(window)
            .collect::<Option<_>>()?,
    })
}

fn window(declared: &DeclaredWindow) -> Option<Window> {
    Some(Window {
        start_day_of_week: if_known(&declared.start_day_of_week)?.cloned(),
        start_hour: if_known(&declared.start_hour)?.copied().unwrap_or(0),
        start_minute: if_known(&declared.start_minute)?.copied().unwrap_or(0),
        end_day_of_week: if_known(&declared.end_day_of_week)?.cloned(),
        end_hour: if_known(&declared.end_hour)?.copied().unwrap_or(0),
        end_minute: if_known(&declared.end_minute)?.copied().unwrap_or(0),
    })
}

/// Renders a window for the API of IncusOS. Returns `None` if a value is unknown.
pub(crate) fn window_json(declared: &DeclaredWindow) -> Option<serde_json::Value> {
    serde_json::to_value(window(declared)?).ok()
}
