//! Converts projects in passes, until each has seen what the others share, and collects their files.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::path::{Path, PathBuf};

use super::cache::Cache;
use super::context::Context;
use super::converted::{ConvertedService, RequiredVariable};
use super::existing::Existing;
use super::exports::Exports;
use super::facts::Index;
use super::grouping::{Grouping, Project};
use super::neighbours::Neighbours;
use super::options::{Layout, Options};
use super::output_folder::{self, OutputFolder};
use super::stack::Stack;
use super::{load, project, storage};
use crate::input::{self, LocalFiles};
use crate::report::{Diagnostic, Location, Report};
use crate::{Conversion, FileCopy, TfFile, hcl};

/// Two to four passes are usual.
const MAX_PASSES: usize = 10;

/// From this pass on, a project that fails stays out. Otherwise two projects could push each other out in turns.
const FINAL_ERRORS: usize = 3;

/// No project may have one of these files. OpenTofu merges `override.tf` into the other files.
pub(super) const RESERVED_FILES: [&str; 3] = ["override.tf", "secrets.tf", "versions.tf"];

/// The result for several projects.
#[derive(Debug, Default)]
pub struct Batch {
    /// The files of the new projects without errors. Its report has what belongs to no single project.
    pub conversion: Conversion,
    /// The main file and the report of each new project. One with errors isn't converted.
    pub projects: Vec<(PathBuf, Report)>,
    /// The number of projects that the output folder has already.
    pub unchanged: usize,
    /// The services of the converted projects.
    pub services: Vec<ConvertedService>,
    pub required: Vec<RequiredVariable>,
    /// The apps whose own data stays on the member, where snapshots and backups leave it out.
    pub unprotected: Vec<String>,
}

/// One project after one pass.
#[derive(Default)]
struct Attempt {
    name: String,
    /// Its report may have errors.
    conversion: Conversion,
    exports: Exports,
    services: Vec<ConvertedService>,
    unprotected: Vec<String>,
}

/// Returns the files of all projects without errors, and the report of each project.
pub(super) fn convert(
    projects: &[Options],
    output: &OutputFolder,
    cache: &mut Cache,
) -> Result<Batch, Report> {
    let mut neighbours = Neighbours {
        all: output.facts.clone(),
        existing: output.existing.clone(),
        ..Neighbours::default()
    };
    let mut attempts = Vec::from_iter(projects.iter().map(|_| Attempt::default()));
    for pass in 1..=MAX_PASSES {
        neighbours.before = output.facts.clone();
        let (mut failed, mut declarations) = (Index::default(), output.declarations.clone());
        for (options, attempt) in projects.iter().zip(&mut attempts) {
            if pass <= FINAL_ERRORS || !attempt.conversion.report.has_errors() {
                *attempt = convert_project(options, &neighbours, cache);
                if options.layout == Layout::Shared {
                    claim_names(&mut attempt.conversion, options, output, &mut declarations);
                }
            }
            let index = if attempt.conversion.report.has_errors() {
                &mut failed
            } else {
                &mut neighbours.before
            };
            for fact in &attempt.exports.facts {
                index.add(&attempt.name, fact, false);
            }
        }
        let grouping = group(&attempts, output, &neighbours);
        if neighbours.all == neighbours.before
            && neighbours.failed == failed
            && neighbours.grouping == grouping
        {
            // A project with errors may not have got as far as its mounts.
            if let Some(options) = projects.first()
                && options.running().is_none()
                && attempts
                    .iter()
                    .any(|one| !one.conversion.report.has_errors())
            {
                storage::check_flags(options, &neighbours)?;
            }
            return Ok(collect(attempts, projects, output));
        }
        neighbours.all = std::mem::take(&mut neighbours.before);
        neighbours.failed = failed;
        neighbours.grouping = grouping;
    }
    let first = projects.first().map_or(Path::new("."), |first| &first.file);
    let message =
        "The converter can't settle what the projects share. Convert fewer of them at once.";
    Err(Diagnostic::error(&Location::of_file(first), message).into())
}

fn group(attempts: &[Attempt], output: &OutputFolder, neighbours: &Neighbours) -> Grouping {
    let projects = Vec::from_iter(attempts.iter().map(|attempt| Project {
        name: &attempt.name,
        needs: &attempt.exports.needs,
        has_errors: attempt.conversion.report.has_errors(),
    }));
    Grouping::new(
        &projects,
        &output.facts,
        &neighbours.before,
        &neighbours.existing,
    )
}

fn convert_project(options: &Options, neighbours: &Neighbours, cache: &mut Cache) -> Attempt {
    let mut attempt = Attempt::default();
    let Some(mut context) = attempt
        .conversion
        .report
        .ok(Context::new(options, neighbours, cache))
    else {
        return attempt;
    };
    let (document, _) = load::document(&mut context, cache);
    let blocks = document.map(|document| project::convert(&document, &mut context));
    let namespace = context.namespace().map(str::to_owned);
    let file_name = context.file_name();
    context
        .output
        .exports
        .required
        .extend(context.variables.required());
    let mut report = context.report;
    let blocks = blocks
        .and_then(|blocks| report.ok(blocks))
        .unwrap_or_default();
    let secrets = context.variables.secrets();
    let exports = &mut context.output.exports;
    exports
        .facts
        .extend(context.variables.offers(options.files()));
    let variables;
    (variables, exports.variables) = context.variables.into_blocks(&mut report);
    let is_unprotected =
        |one: &&ConvertedService| context.output.unprotected.contains(&one.service);
    let unprotected = context
        .output
        .services
        .iter()
        .filter(is_unprotected)
        .map(|one| one.name.clone())
        .collect();
    let files = match &namespace {
        _ if report.has_errors() => Vec::new(),
        Some(name) => {
            let blocks = Vec::from_iter(variables.into_iter().chain(blocks));
            let mut file = hcl::file(&file_name, &blocks);
            file.text += &output_folder::comments(name, options, &context.output.exports);
            vec![file]
        }
        None => {
            let mut files = vec![hcl::versions()];
            files.extend((!variables.is_empty()).then(|| hcl::file("variables.tf", &variables)));
            files.push(hcl::file(&file_name, &blocks));
            files
        }
    };
    let copies = context
        .output
        .copies
        .into_iter()
        .map(|(path, content)| FileCopy { path, content })
        .collect();
    Attempt {
        name: context.project.name,
        conversion: Conversion {
            files,
            copies,
            updates: Vec::new(),
            secrets,
            images: context.output.images,
            report,
        },
        exports: context.output.exports,
        services: context.output.services,
        unprotected,
    }
}

/// Reports the files and the names of a project that are taken. If there is none, adds its names to `taken`.
fn claim_names(
    conversion: &mut Conversion,
    options: &Options,
    output: &OutputFolder,
    taken: &mut HashMap<String, String>,
) {
    const RENAME: &str = "convert it alone with `--name NAME`";
    let [TfFile { name, text }] = &conversion.files[..] else {
        return;
    };
    let (location, report) = (Location::of_file(&options.file), &mut conversion.report);
    if output.existing.has_file(name) {
        return report.error(&location, format!(
            "The output folder has {name} already, and the converter changes no file. If this is another project, {RENAME}."
        ));
    }

    if RESERVED_FILES.contains(&name.as_str()) {
        return report.error(
            &location,
            format!("The name {name} is reserved. To rename the project, {RENAME}."),
        );
    }
    let mut declared = output_folder::declarations(text);
    declared.extend(
        conversion
            .secrets
            .iter()
            .map(|secret| format!("the secret {}", secret.name)),
    );
    for (what, file) in declared.iter().filter_map(|what| taken.get_key_value(what)) {
        report.error(
            &location,
            format!("{file} has {what} too. To rename this project, {RENAME}."),
        );
    }
    conversion.copies.retain(|copy| {
        let path = options.out.as_ref().map(|out| out.join(&copy.path));
        let Some(path) = path.filter(|path| fs::symlink_metadata(path).is_ok()) else {
            return true;
        };
        if !input::read_bytes(&LocalFiles, &path).is_ok_and(|content| content == copy.content) {
            report.error(
                &location,
                format!(
                    "{} exists with other content. If it is left from an earlier conversion, delete it. To rename this project, {RENAME}.",
                    path.display()
                ),
            );
        }
        false
    });
    if !report.has_errors() {
        taken.extend(declared.into_iter().map(|what| (what, name.clone())));
    }
}

fn collect(attempts: Vec<Attempt>, projects: &[Options], output: &OutputFolder) -> Batch {
    let (mut batch, mut variables) = (Batch::default(), BTreeMap::new());
    let (mut all, mut reports, mut shared_files) =
        (Conversion::default(), Vec::new(), BTreeMap::new());
    let mut stacks = BTreeMap::<String, Vec<Stack>>::new();
    for Attempt {
        conversion,
        exports,
        services,
        unprotected,
        ..
    } in attempts
    {
        if !conversion.report.has_errors() {
            batch.services.extend(services);
            batch.unprotected.extend(unprotected);
            batch.required.extend(exports.required);
            variables.extend(exports.variables);
            all.files.extend(conversion.files);
            all.secrets.extend(conversion.secrets);
            all.images.extend(conversion.images);
            all.copies.extend(conversion.copies);
            if let Some(part) = exports.stack {
                stacks.entry(part.name.clone()).or_default().push(part);
            }
            for (name, blocks) in exports.files {
                shared_files.entry(name).or_insert(blocks);
            }
        }
        reports.push(conversion.report);
    }
    let stacks = stacks
        .into_values()
        .filter_map(|parts| parts.into_iter().reduce(Stack::merge));
    all.files.extend(stacks.map(Stack::into_file));
    all.files
        .extend(variables_file(variables, &output.existing));
    // The user may have moved the blocks of a shared file into another one.
    let is_new = |file: &TfFile| {
        let is_declared = |what: &String| output.declarations.contains_key(what);
        let declared = output_folder::declarations(&file.text);
        !output.existing.has_file(&file.name)
            && (declared.is_empty() || !declared.iter().all(is_declared))
    };
    for (name, blocks) in shared_files {
        let file = hcl::file(&name, &blocks);
        if is_new(&file) {
            all.files.push(file);
        } else if output
            .generated
            .get(&name)
            .is_some_and(|old| *old != file.text)
        {
            all.updates.push(file);
        }
    }
    let files = projects.iter().map(|options| options.file.clone());
    Batch {
        conversion: all,
        projects: files.zip(reports).collect(),
        ..batch
    }
}

/// Declares the shared variables that the output folder lacks.
fn variables_file(
    mut variables: BTreeMap<String, hcl::Block>,
    existing: &Existing,
) -> Option<TfFile> {
    variables.retain(|name, _| !existing.shared_variables.contains_key(name));
    let mut blocks = Vec::from_iter(variables.into_values());
    blocks
        .first_mut()?
        .comments
        .push("Several converted projects use these variables.".to_owned());
    let mut names = hcl::Names::default();
    let name = std::iter::repeat_with(|| names.claim("shared_variables", '_') + ".tf")
        .find(|name| !existing.has_file(name))?;
    Some(hcl::file(&name, &blocks))
}
