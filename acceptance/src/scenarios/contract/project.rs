//! A copy of the Compose project for one engine, and the reports that its probes write.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Map, Value, json};

use crate::process::{run, tool, wait_until};
use crate::tofu::{docker_compose, repository};

/// The value of each service and fact. A fact that has changed has all its values, with commas between them.
pub(super) type Facts = BTreeMap<(String, String), String>;

pub(super) struct Project {
    pub(super) folder: PathBuf,
    /// The output of `docker compose config` for each service.
    pub(super) services: Map<String, Value>,
}

impl Project {
    pub(super) fn create(folder: &Path, registry: &str) -> Result<Project> {
        run(tool("cp", &["-r"])
            .arg(repository().join("acceptance/contract/project"))
            .arg(folder))?;
        run(tool("chmod", &["-R", "u=rwX,go=rX"]).arg(folder))?;
        let media = folder.join("media");
        fs::create_dir(&media)?;
        fs::write(media.join("film"), "film")?;
        fs::set_permissions(&media, Permissions::from_mode(0o750))?;
        chown(&media, Some(1000), Some(1001))?;
        fs::write(
            folder.join(".env"),
            format!(
                "REGISTRY={registry}\nMEDIA={}\nRELEASE=1\n",
                media.display()
            ),
        )?;

        let mut project = Project {
            folder: folder.to_owned(),
            services: Map::new(),
        };
        let config = run(&mut project.compose(&["config", "--no-consistency", "--format=json"]))?;
        project.services =
            serde_json::from_value(serde_json::from_str::<Value>(&config)?["services"].take())?;
        ensure!(
            project.services.len() >= 30,
            "services are missing: {config}"
        );
        project.connect_probes()?;
        Ok(project)
    }

    /// Writes the override file that gives each service its image and its report.
    fn connect_probes(&self) -> Result<()> {
        fs::create_dir(self.reports())?;
        let mut services = Map::new();
        for (name, service) in &self.services {
            let report = self.reports().join(name);
            fs::write(&report, "")?;
            fs::set_permissions(&report, Permissions::from_mode(0o666))?;
            let additions = json!({
                "image": service["image"].as_str().unwrap_or("${REGISTRY}/probe:plain"),
                "environment": { "SERVICE": name },
                "volumes": [format!("{}:/reports", self.reports().display())],
            });
            services.insert(name.clone(), additions);
        }
        let text = format!("{:#}", json!({ "services": services }));
        Ok(fs::write(self.folder.join("compose.override.yaml"), text)?)
    }

    /// The converter leaves a folder of this name on the member.
    fn reports(&self) -> PathBuf {
        self.folder.join("share")
    }

    pub(super) fn compose(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(docker_compose());
        command
            .args(arguments)
            .current_dir(&self.folder)
            .env_clear()
            .env("HOME", &self.folder);
        command
    }

    /// Takes the services through a start, a crash and an upgrade. `deploy` gets the value of `$RELEASE`.
    pub(super) fn exercise(&self, mut deploy: impl FnMut(&str) -> Result<()>) -> Result<()> {
        deploy("1")?;
        self.wait_for_start(1, |_| true)?;
        fs::write(self.reports().join("crash"), "")?;
        deploy("2")?;
        self.wait_for_start(2, |name| {
            self.has_variable(name, "CRASH") || self.has_variable(name, "RELEASE")
        })
    }

    pub(super) fn has_variable(&self, service: &str, variable: &str) -> bool {
        self.services[service]["environment"]
            .get(variable)
            .is_some()
    }

    fn wait_for_start(&self, count: u32, applies: impl Fn(&str) -> bool) -> Result<()> {
        for name in self.services.keys().filter(|name| applies(name)) {
            let report = self.reports().join(name);
            let line = format!("start: {count}");
            wait_until(
                &format!("{} has `{line}`", report.display()),
                Duration::from_secs(120),
                || Ok(fs::read_to_string(&report)?.lines().any(|one| one == line)),
            )?;
        }
        Ok(())
    }

    pub(super) fn facts(&self) -> Result<Facts> {
        let mut facts = Facts::new();
        for name in self.services.keys() {
            let report = fs::read_to_string(self.reports().join(name))?;
            let mut values = BTreeMap::<_, Vec<_>>::new();
            for line in report.lines() {
                let (fact, value) = line
                    .split_once(": ")
                    .with_context(|| format!("{name} reports {line:?}"))?;
                values.entry(fact).or_default().push(value);
            }
            for (fact, mut values) in values {
                values.dedup();
                facts.insert((name.clone(), fact.to_owned()), values.join(", "));
            }
        }
        Ok(facts)
    }
}
