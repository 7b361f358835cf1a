//! Times a plan of unchanged apps against a plan of as many `terraform_data` resources. Also counts the API requests.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::{median, ratio};
use crate::lab::{Lab, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::provider;
use crate::workspace::Workspace;

const ROUNDS: usize = 7;

/// An input for `terraform_data` that is about as large as the state of an app.
pub(super) const AS_LARGE_AS_AN_APP: &str = r#"{
    name = "many-${count.index}", type = "generic-stateless", replicas = "1", image = { alias = "app/v1" }
    health = { check = { running = {} }, min_healthy_time = "0s", healthy_deadline = "2m" }
  }"#;

pub(super) fn run(context: &Context, lab: &Lab) -> Result<()> {
    let proxy = context.proxy("bench-plan", lab)?;
    let mut apps = context.workspace("bench-plan-apps")?;
    // Incus needs about five minutes to create the last 240 apps.
    apps.set_timeout(Duration::from_secs(20 * 60));
    let (small, large) = (
        context.workspace("bench-plan-small")?,
        context.workspace("bench-plan-large")?,
    );
    let block = provider(&[proxy.endpoint()], "bench-plan");
    let mut requests = Vec::new();
    for count in [10, 60, 300] {
        apps.main(&format!("{block}{}", many_apps(count)))?;
        let made = apps.apply()?.succeeded()?;
        small.main(&many_built_in(count, "\"x\""))?;
        large.main(&many_built_in(count, AS_LARGE_AS_AN_APP))?;
        small.apply()?.succeeded()?;
        large.apply()?.succeeded()?;
        let mut times = [Vec::new(), Vec::new(), Vec::new()];
        let (mut unrefreshed, mut listed) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            unrefreshed.push(
                apps.run(&["plan", "-input=false", "-refresh=false"])?
                    .succeeded()?
                    .took,
            );
            let since = Instant::now();
            lab.observer().get("/1.0/instances?recursion=1")?;
            listed.push(since.elapsed());
            proxy.clear();
            for (times, workspace) in times.iter_mut().zip([&apps, &small, &large]) {
                times.push(timed(workspace)?);
            }
        }
        requests.push(proxy.seen().len());
        let [ours, small, large] = times.map(median);
        println!(
            "plan of {count:>3} apps     {:.0} ms, {:.2} of OpenTofu's own {:.0} ms for {count} built-in resources, {:.2} of \
             {:.0} ms for {count} that hold an object as large{}; {} requests to Incus (creating the apps took {:.0?})",
            ours.as_secs_f64() * 1e3,
            ratio(ours, small),
            small.as_secs_f64() * 1e3,
            ratio(ours, large),
            large.as_secs_f64() * 1e3,
            if count == 300 {
                " (aim: at most 1.5)"
            } else {
                ""
            },
            requests[requests.len() - 1],
            made.took
        );
        println!(
            "                     of the second peer: {:.2} for a plan with -refresh=false, {:.2} for a raw list of the instances",
            ratio(median(unrefreshed), large),
            ratio(median(listed), large),
        );
    }
    println!(
        "requests             {} for 10 apps, {} for 60, {} for 300 (aim: the same)",
        requests[0], requests[1], requests[2]
    );
    Ok(())
}

pub(super) fn timed(workspace: &Workspace) -> Result<Duration> {
    let plan = workspace.run(&["plan", "-no-color", "-input=false", "-detailed-exitcode"])?;
    ensure!(
        plan.code == Some(0),
        "the plan is not empty: {}",
        plan.describe()
    );
    Ok(plan.took)
}

// All resources use `count`. With `for_each`, OpenTofu evaluates the whole set again for each instance, which would
// dominate the measurement.

pub(super) fn many_apps(count: usize) -> String {
    format!(
        r#"
resource "homelab_app" "many" {{
  count    = {count}
  name     = "many-${{count.index}}"
  type     = "generic-stateless"
  replicas = 1
  image    = {{ alias = "{VERSION_1}" }}
  health   = {{ check = {{ running = {{}} }}, min_healthy_time = "0s", healthy_deadline = "2m" }}
}}
"#
    )
}

pub(super) fn many_built_in(count: usize, input: &str) -> String {
    format!("resource \"terraform_data\" \"many\" {{\n  count = {count}\n  input = {input}\n}}\n")
}
