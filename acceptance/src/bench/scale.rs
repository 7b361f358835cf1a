//! Times a plan of 300 apps or 10,000 workloads, and compares it with sending the same requests without OpenTofu. A lab
//! can't run that many instances, so both measurements use a debug build of the simulator and include its latency.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::{Value, json};

use super::plan::{AS_LARGE_AS_AN_APP, many_apps, many_built_in, timed};
use super::{median, ratio};
use crate::observer::{GENERATION_KEY, Observer};
use crate::process::wait_until;
use crate::proxy::Proxy;
use crate::scenario::Context;
use crate::scenarios::{endpoint, provider};
use crate::simulator::Simulator;
use crate::workspace::Workspace;

const ROUNDS: usize = 3;
const MEMBERS: usize = 5;
/// The number of parallel connections over which `add_replicas` creates instances.
const CONNECTIONS: usize = 4;

/// A simulated cluster and a workspace whose plans are measured.
struct PlanBench<'a> {
    context: &'a Context,
    simulator: Simulator,
    proxy: Proxy,
    workspace: Workspace,
}

pub(super) fn run(context: &Context) -> Result<()> {
    let few = PlanBench::new(context, "few")?;
    few.declare(300, 1)?;
    let one = few.measure("300 apps", 300, 1)?;
    drop(few);
    let many = PlanBench::large(context, "many")?;
    let other = many.measure("100 apps of 100 replicas", 100, 100)?;
    println!("requests             {one} for 300 workloads, {other} for 10,000 (aim: the same)");
    Ok(())
}

/// Returns a simulator with 100 apps of 100 replicas.
pub(super) fn ten_thousand(context: &Context) -> Result<Simulator> {
    Ok(PlanBench::large(context, "agent")?.simulator)
}

/// Returns a simulator with 300 apps of one replica.
pub(super) fn three_hundred(context: &Context) -> Result<Simulator> {
    let few = PlanBench::new(context, "page")?;
    few.declare(300, 1)?;
    Ok(few.simulator)
}

impl<'a> PlanBench<'a> {
    fn large(context: &'a Context, name: &str) -> Result<PlanBench<'a>> {
        let many = PlanBench::new(context, name)?;
        many.declare(100, 1)?;
        many.add_replicas(100, 100)?;
        many.declare(100, 100)?;
        Ok(many)
    }

    fn new(context: &'a Context, name: &str) -> Result<PlanBench<'a>> {
        let name = format!("bench-scale-{name}");
        let members = MEMBERS.to_string();
        let simulator = Simulator::start(context, &name, &["--members", &members])?;
        let proxy = context.file(&format!("{name}-proxy.socket"));
        Ok(PlanBench {
            proxy: Proxy::start(&proxy, &simulator.socket())?,
            workspace: context.workspace(&name)?,
            context,
            simulator,
        })
    }

    /// Creates `apps` apps. The apply bypasses the request-recording proxy, which needs a thread for each connection.
    fn declare(&self, apps: usize, replicas: usize) -> Result<()> {
        let write = |endpoint: String| {
            let apps = many_apps(apps).replace("replicas = 1", &format!("replicas = {replicas}"));
            let block = provider(&[endpoint], "bench-scale");
            self.workspace.main(&format!("{block}{apps}"))
        };
        write(endpoint(&self.simulator.socket()))?;
        self.workspace.apply()?.succeeded()?;
        write(self.proxy.endpoint())
    }

    /// Copies the first workload of each app through the raw API, until the app has `replicas` workloads. A plan treats
    /// the copies like workloads that the provider created.
    fn add_replicas(&self, apps: usize, replicas: usize) -> Result<()> {
        let observer = self.simulator.observer();
        let firsts = observer.instances("default")?;
        ensure!(firsts.len() == apps, "{} workloads", firsts.len());
        thread::scope(|scope| -> Result<()> {
            let hands: Vec<_> = firsts
                .chunks(firsts.len().div_ceil(CONNECTIONS))
                .map(|firsts| scope.spawn(|| copy(&self.simulator.observer(), firsts, replicas)))
                .collect();
            for hand in hands {
                hand.join()
                    .map_err(|_| anyhow!("a worker thread panicked"))??;
            }
            Ok(())
        })?;
        wait_until("all replicas run", Duration::from_secs(60), || {
            let instances = observer.instances("default")?;
            let running = instances.iter().filter(|one| one["status"] == "Running");
            Ok(running.count() == apps * replicas)
        })
    }

    /// Times empty plans and prints the result. Returns the number of requests of one plan.
    fn measure(&self, what: &str, apps: usize, replicas: usize) -> Result<usize> {
        let built_in = self.context.workspace("bench-scale-built-in")?;
        built_in.deploy(&many_built_in(apps, &as_large(replicas)))?;
        let (mut ours, mut raw, mut floor) = (Vec::new(), Vec::new(), Vec::new());
        let (mut requests, mut bytes) = (0, 0);
        for _ in 0..ROUNDS {
            self.proxy.clear();
            ours.push(timed(&self.workspace)?);
            let seen = self.proxy.seen();
            requests = seen.len();
            let since = Instant::now();
            let paths = seen.iter().map(|request| request.target.as_str());
            bytes = self.fetch(paths)?;
            raw.push(since.elapsed());
            floor.push(timed(&built_in)?);
        }
        let [ours, raw, floor] = [ours, raw, floor].map(median);
        println!(
            "plan of {what}\n                     {:.0} ms, {:.2} of {:.0} ms for the same {requests} requests by raw API \
             ({:.1} MB), {:.2} of OpenTofu's own {:.0} ms for {apps} built-in resources that hold an object as large",
            ours.as_secs_f64() * 1e3,
            ratio(ours, raw),
            raw.as_secs_f64() * 1e3,
            bytes as f64 / 1e6,
            ratio(ours, floor),
            floor.as_secs_f64() * 1e3,
        );
        Ok(requests)
    }

    /// Sends a GET for each path in turn. Returns the total size of the responses in bytes.
    fn fetch<'b>(&self, paths: impl Iterator<Item = &'b str>) -> Result<usize> {
        let socket = self.proxy.endpoint();
        let socket = socket.strip_prefix("unix://").context("a socket")?;
        let observer = Observer::new(socket.as_ref());
        let mut size = 0;
        for path in paths {
            size += observer.exchange("GET", path, &[], &[])?.1.len();
        }
        Ok(size)
    }
}

/// Returns an input for `terraform_data` that is about as large as the state of an app with `replicas` workloads.
fn as_large(replicas: usize) -> String {
    format!(
        r#"merge({AS_LARGE_AS_AN_APP}, {{
    workloads = {{ for ordinal in range({replicas}) : ordinal => {{
      addresses = [], generation = 0, image = "app/v1", instance = "many-${{ordinal}}-g0", member = "m1", status = "running"
    }} }}
  }})"#
    )
}

/// Creates and starts the remaining replicas of these apps. Each new replica gets the config keys of the app's first
/// replica, so the provider treats it as healthy.
fn copy(observer: &Observer, firsts: &[Value], replicas: usize) -> Result<()> {
    for first in firsts {
        let keys = first["config"].as_object().context("configuration")?;
        let ours = keys.iter().filter(|(key, _)| key.starts_with("user."));
        let ours: serde_json::Map<String, Value> = ours
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        let app = ours["user.homelab-ops.app"].as_str().context("an app")?;
        let generation = ours[GENERATION_KEY].as_str().context("a generation")?;
        for ordinal in 1..replicas {
            let mut config = ours.clone();
            config.insert(
                "user.homelab-ops.member".to_owned(),
                json!(ordinal.to_string()),
            );
            let post = json!({
                "name": format!("{app}-{ordinal}-g{generation}"), "config": config, "devices": first["devices"],
                "description": first["description"], "start": true,
                "source": { "type": "image", "fingerprint": first["config"]["volatile.base_image"] },
            });
            let member = ordinal % MEMBERS + 1;
            let path = format!("/1.0/instances?target=m{member}");
            observer.request("POST", &path, Some(&post))?;
        }
    }
    Ok(())
}
