//! The fixture: a cluster, and the owner who runs the scripts against it.

use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::projects::{FIXTURES, Project};
use crate::lab::{Lab, images};
use crate::scenario::Context;
use crate::scenarios::networks::site::{Site, eventually};
use crate::tofu::repository;
use crate::workspace::Run;

pub(super) struct Home {
    pub(super) site: Site,
    pub(super) projects: Vec<Project>,
}

impl Home {
    /// The folder `laptop` takes the files of the scripts.
    pub(super) fn on(
        context: &Context,
        name: &'static str,
        lab: Lab,
        laptop: &Path,
        projects: &[Project],
    ) -> Result<Home> {
        let mut site = Site::on(context, name, lab)?;
        let workspace = &mut site.workspace;
        workspace.set("TF_VAR_state_key", "correct horse battery staple");
        workspace.set("LAPTOP", &laptop.to_string_lossy());
        workspace.set("PROGRAMS", &images().join("bin").to_string_lossy());
        workspace.set("REPOSITORY", &repository().to_string_lossy());
        workspace.set_timeout(Duration::from_secs(1800));
        site.note("the lab is up");
        Ok(Home {
            site,
            projects: projects.to_vec(),
        })
    }

    /// Runs commands that may use the functions of a script.
    pub(super) fn call(&self, script: &str, commands: &str) -> Result<Run> {
        self.site.sh(&with_script(script, commands))
    }

    /// Runs a function of `owner.sh`.
    pub(super) fn owner(&self, function: &str) -> Result<()> {
        self.step(function, || self.call("owner", function).map(drop))
    }

    /// Copies the projects to the folder `compose`.
    pub(super) fn copy_projects(&self) -> Result<()> {
        for Project { parent, name, .. } in &self.projects {
            self.site.sh(&format!(
                "mkdir -p compose; cp -R \"$REPOSITORY/{parent}/{name}\" compose"
            ))?;
        }
        Ok(())
    }

    pub(super) fn with_data(&self) -> impl Iterator<Item = &Project> {
        self.projects.iter().filter(|project| project.has_data)
    }

    pub(super) fn fill(&self) -> Result<()> {
        self.with_data()
            .try_for_each(|project| self.wait_for(project.name, "fill"))
    }

    /// Waits until each project works and has its data. `stage` is a word for the last event.
    pub(super) fn check(&self, stage: &str) -> Result<()> {
        for project in &self.projects {
            let data = if project.has_data { "has_data; " } else { "" };
            self.wait_for(project.name, &format!("STAGE={stage}; {data}works"))?;
        }
        Ok(())
    }

    /// Repeats [`Home::call`] until it succeeds.
    pub(super) fn wait_for(&self, script: &str, commands: &str) -> Result<()> {
        self.step(&format!("{script}: {commands}"), || {
            eventually("the commands succeed", || {
                self.call(script, commands).map(drop)
            })
        })
    }

    /// Runs a step of the story, and prints its result.
    pub(super) fn step(&self, what: &str, step: impl Fn() -> Result<()>) -> Result<()> {
        let site = &self.site;
        while let Err(error) = step() {
            if std::env::var_os("KEEP_LAB").is_none() {
                return Err(error).context(what.to_owned());
            }
            site.workspace.write("paused", what)?;
            let paused = site.workspace.folder().join("paused");
            site.note(&format!(
                "FAILED: {what}: {error:#}\nEnter the lab with `sh {}`. Delete {} to repeat the step.",
                site.lab.enter_script().display(),
                paused.display()
            ));
            while paused.exists() {
                sleep(Duration::from_secs(1));
            }
        }
        site.note(&format!("ok: {what}"));
        Ok(())
    }
}

pub(super) fn with_script(script: &str, commands: &str) -> String {
    format!(
        "for name in common {script}; do . \"$REPOSITORY/{FIXTURES}/$name.sh\"; done; {commands}"
    )
}
