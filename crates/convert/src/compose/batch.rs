//! Converts several projects into one folder. A project with errors doesn't stop the others.

pub(super) mod survey;

use std::collections::HashSet;
use std::path::Path;

use super::cache::Cache;
use super::discover::SearchResult;
use super::label::host_label;
use super::naming;
use super::options::{Layout, Options};
use super::output_folder::OutputFolder;
use super::run::{self, Batch, RESERVED_FILES};
use crate::hcl;
use crate::report::{Location, Report, Severity};
use survey::Survey;

/// The limit for a name that the converter makes up. It leaves room for a number, and for the name of a service.
const MAX_LENGTH: usize = 24;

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
    for survey in &mut surveys {
        survey.earlier = output.sources.get(&survey.identity).cloned();
    }
    let (mut batch, fates) = convert_new(surveys, options, &output, report, &mut cache)?;
    if batch
        .services
        .iter()
        .any(|service| !service.volumes.is_empty())
    {
        let out = Location::of_file(options.out.as_deref().unwrap_or(Path::new(".")));
        batch.conversion.report.add_urgent(Severity::Todo, &out, "The new volumes are empty. For projects that Docker still runs, `homelabctl migrate` converts them and copies their data, instead of this command. Otherwise the full report has the commands for each volume.");
    }
    batch.unchanged = fates
        .iter()
        .filter(|fate| matches!(fate, Fate::Earlier(_)))
        .count();
    Ok(batch)
}

/// What becomes of a project.
pub(super) enum Fate {
    /// The batch has its report.
    New,
    /// `--skip` leaves out all its services.
    Skipped,
    /// The output folder has it under this name.
    Earlier(String),
}

/// Converts the projects that are new and not skipped. Returns the fate of each survey.
pub(super) fn convert_new(
    mut surveys: Vec<Survey>,
    options: &Options,
    output: &OutputFolder,
    mut report: Report,
    cache: &mut Cache,
) -> Result<(Batch, Vec<Fate>), Report> {
    separate_names(&mut surveys, output, &mut report);
    let out = Location::of_file(options.out.as_deref().unwrap_or(Path::new(".")));
    divide_flags(&mut surveys, options, &out, &mut report);
    if report.has_errors() {
        return Err(report);
    }
    let (mut fates, mut projects) = (Vec::new(), Vec::new());
    for survey in surveys {
        fates.push(if survey.is_skipped() {
            let file = Location::of_file(&survey.options.file);
            report.ignore(&file, "`--skip` leaves out the whole project.");
            Fate::Skipped
        } else if let Some(name) = survey.earlier {
            Fate::Earlier(name)
        } else {
            projects.push(survey.options);
            Fate::New
        });
    }
    let mut batch = run::convert(&projects, output, cache)?;
    let (versions, files) = (hcl::versions(), &mut batch.conversion.files);
    if options.layout == Layout::Alone
        && !files.is_empty()
        && !output.existing.has_file(&versions.name)
    {
        files.insert(0, versions);
        report.todo(&out, "Run `homelabctl init` in the folder of the HCL. It adds the provider block, and the agent, which restarts apps.");
    }
    batch.conversion.report = report;
    Ok((batch, fates))
}

/// Puts a folder's name before the name of a project if another project has it, or else a number after it.
fn separate_names(surveys: &mut [Survey], output: &OutputFolder, report: &mut Report) {
    // An earlier project that this run doesn't find may have moved. Its name stays an error, or its apps would run twice.
    let mut taken: HashSet<String> = surveys
        .iter()
        .filter_map(|survey| survey.earlier.clone())
        .collect();
    // Docker has chosen the name of a project that runs, and a file such as `agent.tf` may have it.
    let is_of_other_file = |name: &String| {
        let file = format!("{name}.tf");
        RESERVED_FILES.contains(&file.as_str())
            || output.existing.has_file(&file) && !output.projects.contains(name)
    };
    let mut losers = Vec::new();
    for survey in surveys {
        if let Some(name) = &survey.earlier {
            survey.name.clone_from(name);
        } else if !survey.name.is_empty()
            && (!taken.insert(survey.name.clone())
                || survey.options.running().is_some() && is_of_other_file(&survey.name))
        {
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
        let warning = match survey.options.running() {
            Some(_) => format!("The name {wanted} is taken, so the project is called {name}."),
            None => format!(
                "Another project is called {wanted}, so this one is called {name}. The two share no default network and no named volume. Check that you need both."
            ),
        };
        report.warn(&Location::of_file(&survey.options.file), warning);
        survey.rename(name);
    }
}

/// Leaves each project the flags that name its services and profiles.
fn divide_flags(
    surveys: &mut [Survey],
    options: &Options,
    location: &Location,
    report: &mut Report,
) {
    let mut used = HashSet::new();
    for survey in surveys.iter_mut() {
        let running = survey.options.running();
        let prefix = format!("{}/", running.map_or(&survey.name, |running| &running.name));
        // The file may have lost the service of a container.
        let containers = HashSet::<String>::from_iter(
            running.iter().flat_map(|one| one.services.keys().cloned()),
        );
        let own = &mut survey.options;
        for names in [&mut own.skip, &mut own.jobs, &mut own.apps] {
            for name in std::mem::take(names) {
                let service = name.strip_prefix(&prefix).unwrap_or(&name);
                let has_container = containers.contains(service);
                let is_own = survey
                    .services
                    .as_ref()
                    .map_or(service != name || has_container, |all| {
                        all.contains(service)
                    });
                if is_own {
                    names.push(service.to_owned());
                }
                if is_own || has_container {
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
}
