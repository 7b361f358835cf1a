//! Renders the LXC hooks that keep a workload's console output in a persistent log. Does nothing if the project forbids
//! `raw.lxc`, or if the user's own `raw.lxc` configures the console.

use domain_spec::app::AppSpec;
use domain_spec::app::place::Place;
use domain_spec::logs;

use super::{RenderContext, Rendered};
use crate::logs::hooks;

pub(super) fn render(
    rendered: &mut Rendered,
    spec: &AppSpec,
    place: &Place,
    generation: u64,
    context: &RenderContext,
) {
    let target = &context.target;
    if let Some(id) = &context.log_id
        && !target.forbids_low_level
        && !hooks::CONSOLE_KEYS
            .iter()
            .any(|key| rendered.sets_lxc(target, key))
    {
        let (segment, lines) = hooks::render(id, place, generation, spec.image.reference.as_str());
        rendered.append_raw_lxc(target, &lines);
        rendered.config.insert(logs::KEY.to_owned(), segment);
    }
}
