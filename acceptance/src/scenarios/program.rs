//! Applies, updates and destroys the example with a web app, a database and collectors on a real cluster. The scenario
//! changes only server addresses and waiting times, and uses test images in place of the real programs.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpStream;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::secrets::{machines, with_decoded_base64};
use super::{MIN_HEALTHY_TIME, endpoint, exec_in};
use crate::lab::{Incus, Kind, Lab, Lan, POOL, Registry};
use crate::observer::{Observer, Workload};
use crate::pair::ClientCertificate;
use crate::process::in_network;
use crate::scenario::{Context, Need, Scenario, Tier};
use crate::tofu::repository;
use crate::watch::watch;
use crate::workspace::Workspace;

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "the_program_of_apps_works_as_it_is_written",
    proves: "The apps example runs on three members with an empty second plan. The web app rolls out without a gap, \
             and the database keeps its data and port through an update. No secret is in the state or plan. A destroy \
             keeps the volume unless `delete_volumes` is set.",
    group: "app",
    needs: &[Need::Incus7, Need::Registry],
    seconds: 120,
    tier: Tier::Scenarios,
    run: program,
}];

const DATABASE_URL: &str = "postgres://web:correct-horse@db/web";
const TOKEN: &str = "glc_battery-staple";
/// A file that the test writes into the database's volume, to check that the data survives an upgrade.
const LEFT: &str = "/var/lib/postgresql/data/left";
const DATABASE_PORT: u16 = 5432;

/// The fixture: a lab with a registry and a LAN, and the operator's workspace.
struct Site {
    lab: Lab,
    observer: Observer,
    workspace: Workspace,
    registry: Registry,
    lan: Lan,
    /// The strings that no state or plan may contain: the secrets, and each machine's private metrics key.
    secret: Vec<String>,
}

fn program(context: &Context) -> Result<()> {
    let mut site = Site::up(context)?;
    let text = site.example()?;
    let write = |text: &str| site.workspace.write("main.tf", text);
    write(&text)?;
    site.workspace.expect_changes()?;
    site.expect_no_stored_secret()?;
    site.workspace.apply()?.succeeded()?;
    let web = site.expect("web", 2, "acme/web:1.4.2")?;
    site.expect_declared(&web)?;
    let database = site.expect("postgres", 1, "postgres:17")?.remove(0);
    site.write_marker(&database)?;
    site.expect_port(&database.location, true)?;
    site.expect_collectors()?;
    site.workspace.expect_empty_plan()?;
    site.expect_no_stored_secret()?;

    let text = text.replace("acme/web:1.4.2", "acme/web:1.5.0");
    write(&text)?;
    let (apply, seen) = watch(&site.observer, "web", || site.workspace.apply())?;
    apply.succeeded()?;
    seen.expect_served(2, MIN_HEALTHY_TIME)?;
    site.expect("web", 2, "acme/web:1.5.0")?;
    site.workspace.expect_empty_plan()?;

    let text = text.replace("postgres:17", "postgres:18");
    write(&text)?;
    let (apply, seen) = watch(&site.observer, "postgres", || site.workspace.apply())?;
    apply.succeeded()?;
    seen.expect_most(1)?;
    site.expect_data(&database.location)?;
    site.workspace.expect_empty_plan()?;
    site.expect_no_stored_secret()?;

    site.workspace.destroy()?.succeeded()?;
    site.expect_gone(&database.location, 1)?;
    site.expect_no_stored_secret()?;

    write(&text.replace("delete_volumes = false", "delete_volumes = true"))?;
    site.workspace.apply()?.succeeded()?;
    site.expect_data(&database.location)?;
    site.workspace.destroy_after_empty_plan()?;
    site.expect_gone(&database.location, 0)?;
    let Site {
        lab, lan, registry, ..
    } = site;
    drop((lan, registry));
    lab.down()
}

impl Site {
    fn up(context: &Context) -> Result<Site> {
        context.programs.agent()?;
        let lab = Lab::up_with("program", 3, Incus::V7)?;
        let observer = lab.observer();
        let registry = lab.registry()?;
        for (repository, kind, version) in [
            ("acme/web", Kind::On(8080), "1.4.2"),
            ("acme/web", Kind::On(8080), "1.5.0"),
            ("postgres", Kind::On(DATABASE_PORT), "17"),
            ("postgres", Kind::On(DATABASE_PORT), "18"),
            ("grafana/alloy", Kind::Collector, "v1.10.0"),
        ] {
            registry.push_kind(repository, kind, version)?;
        }
        let mut workspace = context.workspace("program")?;
        // Run `tofu` on the LAN, from where the workloads are reachable.
        workspace.inside(lab.operator()?);
        let mut secret = vec![DATABASE_URL.to_owned(), TOKEN.to_owned()];
        let mut metrics = BTreeMap::new();
        for machine in machines(&observer)? {
            let pair = ClientCertificate::new(2200)?;
            pair.add_as(&observer, "metrics", &format!("{machine}-metrics"))?;
            // Search for one line of the key, because JSON escapes the line breaks in the whole key.
            secret.extend(pair.key.lines().nth(1).map(str::to_owned));
            let of_machine =
                json!({ "metrics_key": pair.key, "metrics_certificate": pair.certificate });
            metrics.insert(machine, of_machine);
        }
        workspace.set("TF_VAR_database_url", DATABASE_URL);
        workspace.set("TF_VAR_database_password", "correct-horse");
        workspace.set("TF_VAR_grafana_token", TOKEN);
        workspace.set("TF_VAR_metrics", &json!(metrics).to_string());
        Ok(Site {
            lan: lab.lan()?,
            lab,
            observer,
            workspace,
            registry,
            secret,
        })
    }

    /// Returns the HCL of `examples/apps`, changed to use the lab's servers and shorter durations.
    fn example(&mut self) -> Result<String> {
        let path = repository().join("examples/apps/main.tf");
        let mut text = fs::read_to_string(&path).context("reading the example")?;
        let mut replace = |from: &str, to: &str| {
            ensure!(text.contains(from), "the example has no {from}");
            text = text.replace(from, to);
            Ok(())
        };
        for (number, member) in self.lab.members().iter().enumerate() {
            let from = format!("https://10.0.0.{}:8443", 11 + number);
            replace(&from, &endpoint(&member.socket()))?;
        }
        // A unix socket needs no client certificate.
        for credential in ["client_certificate", "client_key"] {
            replace(&format!("var.{credential}"), "null")?;
            self.workspace.set(&format!("TF_VAR_{credential}"), "none");
        }
        let stand_in =
            r#"server = "https://registry.example.net", protocol = "oci", alias = "postgres:17""#;
        replace(r#"reference = "postgres:17""#, stand_in)?;
        replace("https://registry.example.net", &self.registry.server())?;
        replace(
            "healthy_deadline",
            "min_healthy_time = \"2s\", healthy_deadline",
        )?;
        replace("\"5m\"", "\"40s\"")?;
        replace("\"10m\"", "\"40s\"")?;
        Ok(text)
    }

    /// Checks that all replicas run and serve the version of `image`.
    fn expect(&self, app: &str, replicas: usize, image: &str) -> Result<Vec<Workload>> {
        let workloads = self.observer.workloads(app)?;
        ensure!(workloads.len() == replicas, "{workloads:#?}");
        let version = image.rsplit(':').next().unwrap_or(image);
        for workload in &workloads {
            ensure!(
                workload.is_running() && workload.image == image,
                "{workload:#?}"
            );
            let answer = self.observer.http_get(&workload.name, "/version")?;
            ensure!(answer == version, "{} serves {answer}", workload.name);
        }
        Ok(workloads)
    }

    /// Checks that the web replicas are on different members, and have the example's settings.
    fn expect_declared(&self, web: &[Workload]) -> Result<()> {
        ensure!(web[0].location != web[1].location, "{web:#?}");
        for workload in web {
            let path = format!("/1.0/instances/{}", workload.name);
            let config = self.observer.get(&path)?["config"].take();
            for (key, value) in [
                ("environment.LOG_LEVEL", "info"),
                ("environment.DATABASE_URL", DATABASE_URL),
                ("limits.memory", "512MiB"),
            ] {
                ensure!(config[key] == value, "{key} is {}", config[key]);
            }
        }
        Ok(())
    }

    /// Checks that each machine runs a collector that found its configuration and a metrics key.
    fn expect_collectors(&self) -> Result<()> {
        for machine in machines(&self.observer)? {
            let name = format!("alloy-{machine}-g0");
            let line = self.observer.instance(&name)?["config"]["oci.entrypoint"].to_string();
            ensure!(
                line.ends_with(" run /etc/alloy/config.alloy --disable-reporting\""),
                "{name} runs {line}"
            );
            let config = self.observer.http_get(&name, "/config")?;
            for expected in [
                "https://prom.example.net/write",
                "http://10.0.0.5:9090/api/v1/write",
                "password = sys.env(\"cloud\")",
                &format!("machine = \"{machine}\""),
            ] {
                ensure!(
                    config.contains(expected),
                    "{name} lacks {expected}: {config}"
                );
            }
            let files = self.observer.http_get(&name, "/files")?;
            ensure!(files.contains("metrics.key"), "{name} has {files}");
            let path = format!("/1.0/instances/{name}");
            let keys = self.observer.get(&path)?["config"].take();
            ensure!(keys["environment.cloud"] == TOKEN, "{name} has no token");
        }
        Ok(())
    }

    /// Writes a marker file into the database's volume.
    fn write_marker(&self, database: &Workload) -> Result<()> {
        exec_in(
            &self.observer,
            &database.name,
            &format!("echo kept >{LEFT}"),
        )
    }

    /// Checks that the upgraded database still runs on member `location`, has kept its data, and listens on its port.
    fn expect_data(&self, location: &str) -> Result<()> {
        let database = self.expect("postgres", 1, "postgres:18")?.remove(0);
        ensure!(database.location == location, "{database:#?}");
        let marker = self.observer.read_file(&database.name, LEFT)?;
        ensure!(marker == "kept\n", "the data is gone: {marker:?}");
        self.expect_port(location, true)
    }

    /// Checks that the database port on `member` is open if `taken` is true, and closed otherwise.
    fn expect_port(&self, member: &str, taken: bool) -> Result<()> {
        let address = self.lab.member(member)?.address().to_owned();
        let network = Path::new("/run/netns").join(self.lab.operator()?);
        let connected = in_network(&network, || {
            Ok(TcpStream::connect((&*address, DATABASE_PORT)).is_ok())
        })?;
        ensure!(
            connected == taken,
            "{member}:{DATABASE_PORT} accepts connections: {connected}, expected {taken}"
        );
        Ok(())
    }

    /// Checks that no instance, pulled image or open database port remains. `volumes` is how many volumes must remain.
    fn expect_gone(&self, location: &str, volumes: usize) -> Result<()> {
        let instances = self.observer.instances("default")?;
        ensure!(instances.is_empty(), "{instances:#?}");
        let path = format!("/1.0/storage-pools/{POOL}/volumes/custom?recursion=1");
        let left = self.observer.list(&path)?;
        ensure!(left.len() == volumes, "{left:#?}");
        let images = self.observer.list("/1.0/images?recursion=1")?;
        let pulled = |image: &&Value| image["properties"]["type"] == "oci";
        let pulled: Vec<&Value> = images.iter().filter(pulled).collect();
        ensure!(pulled.is_empty(), "{pulled:#?}");
        self.expect_port(location, false)
    }

    /// Checks that no secret is in the state, its backup or the last saved plan.
    fn expect_no_stored_secret(&self) -> Result<()> {
        let folder = self.workspace.folder();
        let mut texts = vec![("the plan", self.workspace.plan_file()?)];
        for name in ["terraform.tfstate", "terraform.tfstate.backup"] {
            let bytes = fs::read(folder.join(name)).unwrap_or_default();
            texts.push((name, String::from_utf8_lossy(&bytes).into_owned()));
        }
        texts.push(("the plan as JSON", self.workspace.planned()?.to_string()));
        for (name, text) in texts {
            for text in with_decoded_base64(&text) {
                let found = self.secret.iter().any(|secret| text.contains(&**secret));
                ensure!(!found, "{name} holds a secret");
            }
        }
        Ok(())
    }
}
