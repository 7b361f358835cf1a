//! Loads each file that may be a project, to tell the projects from their parts.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use crate::compose::cache::Cache;
use crate::compose::context::Context;
use crate::compose::discover::{self, has_image, services};
use crate::compose::load::{self, References, has_default_name};
use crate::compose::naming;
use crate::compose::neighbours::Neighbours;
use crate::compose::options::Options;
use crate::compose::paths::identity;
use crate::input::LocalFiles;
use crate::report::{Location, Report};

/// The folders whose `compose.yaml` exists only to be extended.
const TEMPLATES: [&str; 6] = [
    "base",
    "common",
    "defaults",
    "shared",
    "template",
    "templates",
];

pub(in crate::compose) struct Survey {
    pub(super) options: Options,
    pub(in crate::compose) identity: PathBuf,
    pub(in crate::compose) has_chosen_name: bool,
    /// The name under which the output folder has the project.
    pub(in crate::compose) earlier: Option<String>,
    /// It is empty if the file can't be read.
    pub(super) name: String,
    /// `None` if the project can't be loaded.
    pub(super) services: Option<HashSet<String>>,
    pub(super) profiles: HashSet<String>,
    has_images: bool,
    references: References,
}

impl Survey {
    pub(in crate::compose) fn of(options: Options, cache: &mut Cache) -> Self {
        let mut survey = Self {
            identity: identity(options.files(), &options.file),
            options: options.clone(),
            earlier: None,
            name: String::new(),
            services: None,
            profiles: HashSet::new(),
            has_images: false,
            has_chosen_name: false,
            references: References::default(),
        };
        let neighbours = Neighbours::default();
        // The conversion reports the errors.
        let Ok(mut context) = Context::new(&options, &neighbours, cache) else {
            return survey;
        };
        let (document, references) = load::document(&mut context, cache);
        survey.references = references;
        survey.has_chosen_name = context.project.has_chosen_name;
        survey.name = context.project.name.clone();
        if let Some(name) = naming::of_file(&options.file)
            .filter(|name| !context.project.has_chosen_name && *name != survey.name)
        {
            survey.rename(name);
        }
        if let Some(document) = document {
            let entries = document
                .get("services")
                .and_then(|node| node.entries().ok());
            survey.services = Some(
                entries
                    .unwrap_or_default()
                    .iter()
                    .map(|(name, _)| name.to_string())
                    .collect(),
            );
            survey.has_images = services(&document).all(has_image);
            for list in services(&document).filter_map(|service| service.get("profiles")) {
                context.each(list, |item, context| {
                    survey.profiles.insert(context.value(item)?);
                    Ok(())
                });
            }
        }
        survey
    }

    /// Whether `--skip` leaves out all services.
    pub(super) fn is_skipped(&self) -> bool {
        let options = &self.options;
        let is_left_out =
            |service: &String| options.skip.contains(service) || options.lacks_container(service);
        !options.skip.is_empty()
            && match (&self.services, options.running()) {
                (Some(all), _) => all.iter().all(is_left_out),
                (None, running) => {
                    running.is_some_and(|running| running.services.keys().all(is_left_out))
                }
            }
    }

    pub(super) fn rename(&mut self, name: String) {
        self.options.name = Some(name.clone());
        self.name = name;
    }

    /// Warns of the Compose files below the project that neither it nor the rest of the run uses.
    pub(in crate::compose) fn warn_of_nested(
        &self,
        is_used: impl Fn(&Path) -> bool,
        report: &mut Report,
    ) {
        let References { included, extended } = &self.references;
        for path in discover::nested(&self.options.file) {
            let file = identity(&LocalFiles, &path);
            if !(is_used(&file) || included.contains(&file) || extended.contains(&file)) {
                report.warn(&Location::of_file(&path), "The file is left out, because it is inside another project. To convert it, name its folder too.");
            }
        }
    }

    /// Whether the file also runs by itself, although another one extends it.
    fn runs_alone(&self) -> bool {
        has_default_name(&self.options.file)
            && self.has_images
            && !TEMPLATES.contains(&self.name.as_str())
    }
}

/// Removes the files that are parts of other projects, and reports those that nothing uses.
pub(super) fn keep_projects(surveys: &mut Vec<Survey>, variants: &[PathBuf], report: &mut Report) {
    let (mut included, mut extended, mut all) = (HashSet::new(), HashSet::new(), HashSet::new());
    surveys.retain(|survey| all.insert(survey.identity.clone()));
    for Survey {
        references,
        identity,
        ..
    } in surveys.iter()
    {
        included.extend(references.included.iter().cloned());
        extended.extend(
            references
                .extended
                .iter()
                .filter(|file| *file != identity)
                .cloned(),
        );
    }
    surveys.retain(|survey| {
        let (file, own) = (&survey.identity, &survey.references);
        let location = Location::of_file(&survey.options.file);
        let is_in_circle = survey.services.is_none() && (own.included.contains(file) || own.extended.contains(file));
        if is_in_circle {
            return true;
        } else if included.contains(file) {
            report.ignore(&location, "Another file includes this one, so it is no project of its own.");
        } else if extended.contains(file) && !survey.runs_alone() {
            report.guess(&location, "Another file extends this one, so it is no project. If it also runs by itself, convert it alone.");
        } else {
            return true;
        }
        false
    });
    let is_used = |file: &Path| {
        [&all, &included, &extended]
            .iter()
            .any(|files| files.contains(file))
    };
    for file in variants
        .iter()
        .filter(|file| !is_used(&identity(&LocalFiles, file)))
    {
        report.warn(&Location::of_file(file), "The file is left out, as by `docker compose up`. If it is a project, convert it alone with `--name NAME`.");
    }
    let mut folders = HashSet::new();
    for survey in surveys.iter() {
        if !survey.has_chosen_name && !folders.insert(survey.identity.parent()) {
            report.warn(&Location::of_file(&survey.options.file), "Each file of this folder becomes a project, so they share no default network and no named volume. If they belong together, name them all and add `--name NAME`.");
        }
        survey.warn_of_nested(is_used, report);
    }
}
