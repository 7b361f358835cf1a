//! Converts the projects that a Docker host runs, as their containers are.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::batch::survey::Survey;
use super::batch::{self, Fate};
use super::cache::Cache;
use super::context::Context;
use super::docker::{Deployment, DockerHost, RUNNING, Running};
use super::neighbours::Neighbours;
use super::options::{Layout, Options};
use super::output_folder::OutputFolder;
use super::run::Batch;
use super::{load, lost_shell};
use crate::input::Remembered;
use crate::report::{Location, Report};

/// Like [`convert_all`](super::convert_all) for these projects. [`Batch::projects`] has an entry for each, in their order.
pub fn convert_running(
    projects: &[Running],
    host: &DockerHost,
    options: &Options,
) -> Result<Batch, Report> {
    let output = OutputFolder::read(options.out.as_deref())?;
    let host = DockerHost {
        files: Arc::new(Remembered::new(Arc::clone(&host.files))),
        ..host.clone()
    };
    let options = Options {
        environment: BTreeMap::new(),
        profiles: Vec::new(),
        ..options.clone()
    };
    let mut cache = Cache::default();
    let surveys = Vec::from_iter(projects.iter().map(|project| {
        let mut own = Options {
            file: project.file.clone(),
            overrides: project.overrides.clone(),
            env_files: project.env_files.clone(),
            name: None,
            writes_proxy: true,
            layout: Layout::Shared,
            deployment: Some(Arc::new(Deployment {
                project: project.clone(),
                host: host.clone(),
            })),
            ..options.clone()
        };
        own.environment = shell(&own, &mut cache).unwrap_or_default();
        let mut survey = Survey::of(own, &mut cache);
        survey.earlier = earlier_name(project, &survey, &output);
        survey
    }));
    let (mut batch, fates) =
        batch::convert_new(surveys, &options, &output, Report::default(), &mut cache)?;
    let mut new = std::mem::take(&mut batch.projects).into_iter();
    for (project, fate) in projects.iter().zip(fates) {
        let mut report = Report::default();
        match fate {
            Fate::New => (_, report) = new.next().unwrap_or_default(),
            Fate::Skipped => {}
            Fate::Earlier(name) => report.error(
                &Location::of_file(&project.file),
                format!("The output folder has this project already, as {name}. If you have not applied it yet, delete {name}.tf to convert it again."),
            ),
        }
        batch.projects.push((project.file.clone(), report));
    }
    Ok(batch)
}

/// Returns the variables of the shell that started the project. The conversion reports the errors.
fn shell(options: &Options, cache: &mut Cache) -> Option<BTreeMap<String, String>> {
    let neighbours = Neighbours::default();
    let mut context = Context::new(options, &neighbours, cache).ok()?;
    let document = load::document(&mut context, cache).0?;
    Some(lost_shell::infer(document.get("services")?, &mut context))
}

/// Returns the name that an earlier run has given the project. The other projects of its file don't count.
fn earlier_name(project: &Running, survey: &Survey, output: &OutputFolder) -> Option<String> {
    let mut same = output.facts.users(RUNNING, &project.name).iter();
    let same = same.find(|user| project.file.as_os_str() == user.value.as_str());
    let was_running = |name: &String| {
        let mut users = output
            .facts
            .with_prefix(RUNNING, "")
            .flat_map(|(_, users)| users);
        users.any(|user| user.project == *name)
    };
    let of_file = output
        .sources
        .get(&survey.identity)
        .filter(|name| !was_running(name));
    same.map(|user| &user.project).or(of_file).cloned()
}
