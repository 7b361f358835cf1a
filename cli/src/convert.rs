//! `homelabctl convert`: chooses the converter, writes its files, and prints its report.

pub(crate) mod destination;
mod json;
pub(crate) mod report;
pub(crate) mod save;
pub(crate) mod summary;

use std::error::Error;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::Args;
use convert::compose::{self, Batch, Input, Layout, Options};
use convert::{Conversion, Report, fleet};

use crate::output::Palette;
use crate::project;
use crate::secret::Import;

#[derive(Args)]
pub(crate) struct Convert {
    /// Compose files, folders of Compose projects, or the folder of a fleet repository. A file overrides the one before
    /// it, unless it is the `compose.yaml` of another folder. `-` reads stdin, with the name, `.env` and relative paths of the working folder
    #[arg(required_unless_present = "files", value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Accepted for the habit of `docker compose -f`. These files come before the other paths
    #[arg(short = 'f', hide = true)]
    files: Vec<PathBuf>,
    /// Print one JSON object with the HCL in `files` and the full report in `report`
    #[arg(long, conflicts_with = "details")]
    json: bool,
    /// Write the HCL and copies of the config files into this folder, instead of printing the HCL. In a project of
    /// `init`, a Compose project becomes one file with its name
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Give the project this name. All files then belong to this one project
    #[arg(long, value_parser = project_name)]
    name: Option<String>,
    /// Print the full report of each project, instead of a summary of all
    #[arg(long)]
    details: bool,
    /// Ask neither Incus nor a registry. The result then has no `snapshot_before_upgrade`, and no volumes for the VOLUMEs of the images
    #[arg(long)]
    offline: bool,
    /// In a project of `init` without a proxy, write the module `proxy` for the routes. A folder of projects always gets it
    #[arg(long, requires = "out")]
    proxy: bool,
    /// Also convert the services of this Compose profile; repeatable
    #[arg(long = "profile", value_name = "NAME")]
    profiles: Vec<String>,
    /// Read the values of `${…}` from this file instead of `.env`; repeatable
    #[arg(long = "env-file", value_name = "FILE")]
    env_files: Vec<PathBuf>,
    /// Leave this service out; repeatable. Among several projects, `PROJECT/SERVICE` names that of one
    #[arg(long, value_name = "SERVICE")]
    skip: Vec<String>,
    /// Make this service a job, which runs to its end; repeatable
    #[arg(long = "job", value_name = "SERVICE")]
    jobs: Vec<String>,
    /// Make this service an app, which keeps running; repeatable
    #[arg(long = "app", value_name = "SERVICE")]
    apps: Vec<String>,
    /// Leave this absolute folder and its subfolders on the member; repeatable
    #[arg(long = "mount", value_name = "FOLDER", value_parser = absolute_folder)]
    mounts: Vec<String>,
    /// Replace this absolute folder and its subfolders with volumes, also if they hold media; repeatable
    #[arg(long = "volume", value_name = "FOLDER", value_parser = absolute_folder)]
    volumes: Vec<String>,
}

type Outcome = Result<ExitCode, Box<dyn Error>>;

pub(crate) fn run(arguments: Convert) -> Outcome {
    let paths = [&arguments.files[..], &arguments.paths].concat();
    for note in arguments.notes(&paths) {
        writeln!(io::stderr(), "Note: {note}\n")?;
    }
    match compose::discover(&paths, arguments.name.is_some()) {
        Err(errors) => refuse(&errors, &arguments),
        Ok(Input::Fleet(folder)) if arguments.has_compose_options() => Err(format!(
            "{} has no Compose file. A fleet repository takes no other option than --out.",
            folder.display()
        )
        .into()),
        Ok(Input::Fleet(folder)) => finish_one(fleet::convert(&folder), &arguments, None),
        Ok(Input::Project(file, overrides)) => {
            let (options, import) = arguments.options()?;
            let options = Options {
                file,
                overrides,
                ..options
            };
            let options = arguments.with_destination(options, compose::convert)?;
            finish_one(compose::convert(&options), &arguments, import)
        }
        Ok(Input::Projects(found)) => {
            let (options, import) = arguments.options()?;
            let options = arguments.with_destination(options, |options| {
                Ok(compose::convert_all(found.clone(), options)?.conversion)
            })?;
            match compose::convert_all(found, &options) {
                Ok(batch) => finish_all(batch, &arguments, import),
                Err(errors) => refuse(&errors, &arguments),
            }
        }
    }
}

impl Convert {
    /// Says where the result differs from what a user in the folder of a project may expect.
    fn notes(&self, paths: &[PathBuf]) -> Vec<&'static str> {
        let is_piped = paths.iter().any(|path| path.as_os_str() == "-");
        let notes = [
            (
                is_piped,
                "The input takes its name, `.env` and relative paths from this folder. If it belongs to another one, run the command there, and name your project with --out.",
            ),
            (
                self.out.is_none(),
                "Without `--out .`, the result ignores this project, with its secrets file, its backups and its cluster.",
            ),
        ];
        let in_project = project::exists(Path::new("."));
        notes
            .into_iter()
            .filter_map(|(applies, note)| (applies && in_project).then_some(note))
            .collect()
    }

    fn has_compose_options(&self) -> bool {
        let names = [
            &self.profiles,
            &self.skip,
            &self.jobs,
            &self.apps,
            &self.mounts,
            &self.volumes,
        ];
        self.name.is_some()
            || self.proxy
            || !self.env_files.is_empty()
            || names.iter().any(|names| !names.is_empty())
    }

    /// Returns the JSON, or else the HCL unless that goes into a folder.
    fn stdout<'a>(
        &self,
        conversion: &Conversion,
        reports: impl IntoIterator<Item = &'a Report>,
    ) -> Result<String, Box<dyn Error>> {
        if self.json {
            return json::format(&conversion.files, reports);
        }
        let printed = conversion.files.iter().filter(|_| self.out.is_none());
        Ok(Vec::from_iter(printed.map(|file| file.text.as_str())).join("\n"))
    }

    /// In a project of `init`, converts once to learn the images, and adds what the cluster and the registries say.
    fn with_destination(
        &self,
        mut options: Options,
        convert: impl FnOnce(&Options) -> Result<Conversion, Report>,
    ) -> io::Result<Options> {
        if let Some(project) = self
            .out
            .as_deref()
            .filter(|out| !self.offline && project::exists(out))
            && let Ok(trial) = convert(&options)
        {
            options.destination = Arc::new(destination::read(
                project,
                trial.images,
                " --offline skips that.",
            )?);
        }
        Ok(options)
    }

    /// Returns the options without the files, and opens the secrets file of the output folder.
    fn options(&self) -> Result<(Options, Option<Import>), Box<dyn Error>> {
        let project = self.out.as_deref().filter(|out| project::exists(out));
        let import = project.map(Import::open).transpose()?.flatten();
        let environment = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
            .collect();
        let options = Options {
            name: self.name.clone(),
            env_files: self.env_files.clone(),
            environment,
            profiles: self.profiles.clone(),
            skip: self.skip.clone(),
            jobs: self.jobs.clone(),
            apps: self.apps.clone(),
            mounts: self.mounts.clone(),
            volumes: self.volumes.clone(),
            layout: project.map_or(Layout::Alone, |_| Layout::Shared),
            writes_proxy: self.proxy,
            out: self.out.clone(),
            stored_secrets: import.as_ref().map(Import::names),
            ..Options::default()
        };
        Ok((options, import))
    }
}

fn project_name(text: &str) -> Result<String, String> {
    match compose::valid_name(text) {
        name if name == text => Ok(name),
        name => Err(format!(
            "write a short name with lower-case letters, digits and dashes, such as {name}"
        )),
    }
}

pub(crate) fn absolute_folder(text: &str) -> Result<String, &'static str> {
    if text.starts_with(['/', '$']) {
        Ok(text.to_owned())
    } else {
        Err("write an absolute path of the Docker host, such as /srv/media")
    }
}

fn refuse(errors: &Report, arguments: &Convert) -> Outcome {
    if arguments.json {
        io::stdout().write_all(json::format(&[], [errors])?.as_bytes())?;
    }
    let errors = report::format(errors, &Palette::stderr());
    writeln!(io::stderr(), "{errors}Nothing was converted.")?;
    Ok(ExitCode::FAILURE)
}

fn finish_one(
    result: Result<Conversion, Report>,
    arguments: &Convert,
    import: Option<Import>,
) -> Outcome {
    let conversion = match result {
        Ok(conversion) => conversion,
        Err(errors) => return refuse(&errors, arguments),
    };
    let stdout = arguments.stdout(&conversion, [&conversion.report])?;
    let mut text = report::format(&conversion.report, &Palette::stderr());
    if let Some(folder) = &arguments.out {
        text += &save::save(conversion, folder, import, None)?;
    }
    io::stdout().write_all(stdout.as_bytes())?;
    io::stderr().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

fn finish_all(batch: Batch, arguments: &Convert, import: Option<Import>) -> Outcome {
    let format = if arguments.details {
        summary::full
    } else {
        summary::short
    };
    let mut text = format!(
        "{}{}\n",
        format(&batch, &Palette::stderr()),
        summary::counts(&batch)
    );
    let has_errors = batch.projects.iter().any(|(_, report)| report.has_errors());
    let reports = batch.projects.iter().map(|(_, report)| report);
    let stdout = arguments.stdout(&batch.conversion, reports.chain([&batch.conversion.report]))?;
    match &arguments.out {
        Some(folder) if !batch.conversion.files.is_empty() => {
            let (path, full) = (
                save::report_path(folder),
                summary::full(&batch, &Palette::new(false)),
            );
            text += &format!("The full report is in {}.\n", path.display());
            text += &save::save(
                batch.conversion,
                folder,
                import,
                Some((path, full.as_bytes())),
            )?;
        }
        _ => {
            if !arguments.details && !batch.projects.is_empty() {
                text += "Add `--details` for the full report.\n";
            }
        }
    }
    io::stdout().write_all(stdout.as_bytes())?;
    io::stderr().write_all(text.as_bytes())?;
    Ok(if has_errors {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    })
}
