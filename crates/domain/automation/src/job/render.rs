//! Renders the container for one run of a job. It is like an app's workload, except that Incus never starts or moves it
//! automatically.

use domain_spec::app::AppSpec;
use domain_spec::app::keys::EVACUATE;
use domain_spec::app::place::Place;
use domain_workloads::render::{self, RenderContext, Rendered};

pub fn render(spec: &AppSpec, number: u64, context: &RenderContext) -> Rendered {
    let is_isolated = context.stack.as_ref().is_some_and(|stack| stack.isolated);
    let spec = &spec.clone().with_isolation(is_isolated);
    let mut rendered = render::render(spec, &Place::FIRST, number, &[], None, context);
    rendered.description = format!("Run {number} of job {}, kept by homelab.", spec.name);
    let keys = [
        ("boot.autostart", "false"),
        ("boot.autorestart", "false"),
        (EVACUATE, "stop"),
    ];
    let owned = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
    rendered.config.extend(keys.map(owned));
    rendered
}
