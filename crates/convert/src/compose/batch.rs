//! Converts several projects into one folder. A project with errors doesn't stop the others.

pub(super) mod survey;

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use super::cache::Cache;
use super::discover::SearchResult;
use super::label::host_label;
use super::options::{Layout, Options};
use super::output_folder::OutputFolder;
use super::{naming, run};
use crate::report::{Location, Report};
use crate::{Conversion, hcl};
use survey::Survey;

/// The limit for a name that the converter makes up. It leaves room for a number, and for the name of a service.
const MAX_LENGTH: usize = 24;

/// The result for several projects.
#[derive(Debug)]
pub struct Batch {
    /// The files of the new projects without errors. Its report has what belongs to no single project.
    pub conversion: Conversion,
    /// The main file and the report of each new project. One with errors isn't converted.
    pub projects: Vec<(PathBuf, Report)>,
    /// The number of projects that the output folder has already.
    pub unchanged: usize,
}

/// Converts the projects that the output folder lacks. `options` apply to each of them, but for its files and its name.
pub fn convert_all(found: SearchResult, options: &Options) -> Result<Batch, Report> {
    let output = OutputFolder::read(options.out.as_deref())?;
    let (mut report, mut cache) = (found.report, Cache::default());
    let mut surveys = Vec::from_iter(found.candidates.into_iter().map(|candidate| {
        let mut own = Options {
            file: candidate.file,
            overrides: candidate.overrides,
            name: None,
            writes_proxy: true,
            layout: Layout::Shared,
            ..options.clone()
        };
        // The shell's value would give all projects one name.
        own.environment.remove("COMPOSE_PROJECT_NAME");
        Survey::of(own, &mut cache)
    }));
    survey::keep_projects(&mut surveys, &found.variants, &mut report);
    separate_names(&mut surveys, &output, &mut report);
    let out = Location::of_file(options.out.as_deref().unwrap_or(Path::new(".")));
    divide_flags(&mut surveys, options, &out, &mut report);
    if report.has_errors() {
        return Err(report);
    }
    let (old, new): (Vec<_>, Vec<_>) = surveys
        .into_iter()
        .partition(|survey| output.sources.contains_key(&survey.identity));
    let projects = Vec::from_iter(new.into_iter().map(|survey| survey.options));
    let (mut conversion, reports) = run::convert(&projects, &output, &mut cache)?;
    let versions = hcl::versions();
    if options.layout == Layout::Alone
        && !conversion.files.is_empty()
        && !output.existing.has_file(&versions.name)
    {
        conversion.files.insert(0, versions);
        report.todo(&out, "Run `homelabctl init` in the folder of the HCL. It adds the provider block, and the agent, which restarts apps.");
    }
    conversion.report = report;
    Ok(Batch {
        conversion,
        projects: projects
            .into_iter()
            .map(|project| project.file)
            .zip(reports)
            .collect(),
        unchanged: old.len(),
    })
}

/// Puts a folder's name before the name of a project if another project has it, or else a number after it.
fn separate_names(surveys: &mut [Survey], output: &OutputFolder, report: &mut Report) {
    // An earlier project that this run doesn't find may have moved. Its name stays an error, or its apps would run twice.
    let old = surveys
        .iter()
        .filter_map(|survey| output.sources.get(&survey.identity));
    let mut taken: HashSet<String> = old.cloned().collect();
    let mut losers = Vec::new();
    for survey in surveys {
        if let Some(name) = output.sources.get(&survey.identity) {
            survey.name.clone_from(name);
        } else if !survey.name.is_empty() && !taken.insert(survey.name.clone()) {
            losers.push(survey);
        }
    }
    let mut names = hcl::Names::default();
    for name in &taken {
        names.claim(name, '-');
    }
    for survey in losers {
        let wanted = survey.name.clone();
        let folder = naming::telling_folders(survey.identity.parent().unwrap_or(Path::new("/")))
            .find(|folder| host_label(folder, "project") != wanted)
            .unwrap_or_default();
        let mut longer = host_label(&format!("{folder}-{wanted}"), "project");
        if longer.len() > MAX_LENGTH {
            longer = wanted.chars().take(MAX_LENGTH).collect();
        }
        let name = names.claim(longer.trim_end_matches('-'), '-');
        report.warn(
            &Location::of_file(&survey.options.file),
            format!("Another project is called {wanted}, so this one is called {name}. The two share no default network and no named volume. Check that you need both."),
        );
        survey.rename(name);
    }
}

/// Leaves each project the flags that name its services and profiles. Removes a project whose services are all skipped.
fn divide_flags(
    surveys: &mut Vec<Survey>,
    options: &Options,
    location: &Location,
    report: &mut Report,
) {
    let mut used = HashSet::new();
    for survey in surveys.iter_mut() {
        let (own, prefix) = (&mut survey.options, format!("{}/", survey.name));
        for names in [&mut own.skip, &mut own.jobs, &mut own.apps] {
            for name in std::mem::take(names) {
                let service = name.strip_prefix(&prefix).unwrap_or(&name);
                if survey
                    .services
                    .as_ref()
                    .map_or(service != name, |all| all.contains(service))
                {
                    names.push(service.to_owned());
                    used.insert(name);
                }
            }
        }
        own.profiles
            .retain(|name| name == "*" || survey.profiles.contains(name));
    }
    for (flag, names) in [
        ("skip", &options.skip),
        ("job", &options.jobs),
        ("app", &options.apps),
    ] {
        for name in names.iter().filter(|name| !used.contains(*name)) {
            report.error(location, format!("`--{flag} {name}` names no service of any project. Write SERVICE or PROJECT/SERVICE."));
        }
    }
    for profile in &options.profiles {
        if !surveys
            .iter()
            .any(|survey| survey.options.profiles.contains(profile))
        {
            report.warn(
                location,
                format!("No service has the profile {profile}. Check its spelling."),
            );
        }
    }
    surveys.retain(
        |Survey {
             services, options, ..
         }| {
            let is_skipped = !options.skip.is_empty()
                && services
                    .as_ref()
                    .is_some_and(|all| all.iter().all(|one| options.skip.contains(one)));
            if is_skipped {
                report.ignore(
                    &Location::of_file(&options.file),
                    "`--skip` leaves out the whole project.",
                );
            }
            !is_skipped
        },
    );
}
