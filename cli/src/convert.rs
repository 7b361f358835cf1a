//! `homelabctl convert`: chooses the converter, writes its files, and prints its report.

mod report;

use std::error::Error;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use convert::{Conversion, Report, compose, fleet};

use crate::output::Palette;
use crate::{new_files, project};

#[derive(Args)]
pub(crate) struct Convert {
    /// A Compose file, a folder with one, or the folder of a fleet repository
    path: PathBuf,
    /// Compose files that change the first one. By default, the `compose.override.yaml` next to a `compose.yaml`
    overrides: Vec<PathBuf>,
    /// Write the HCL and copies of the config files into this folder, instead of printing the HCL. In a project of
    /// `init`, a Compose project becomes one file with its name
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Also convert the services of this Compose profile; repeatable
    #[arg(long = "profile", value_name = "NAME")]
    profiles: Vec<String>,
    /// Read the values of `${…}` from this file instead of `.env`; repeatable
    #[arg(long = "env-file", value_name = "FILE")]
    env_files: Vec<PathBuf>,
    /// Leave this service out; repeatable
    #[arg(long, value_name = "SERVICE")]
    skip: Vec<String>,
    /// Make this service a job, which runs to its end; repeatable
    #[arg(long = "job", value_name = "SERVICE")]
    jobs: Vec<String>,
    /// Make this service an app, which keeps running; repeatable
    #[arg(long = "app", value_name = "SERVICE")]
    apps: Vec<String>,
}

pub(crate) fn run(arguments: Convert) -> Result<ExitCode, Box<dyn Error>> {
    let out = arguments.out.clone();
    let (conversion, palette) = (convert(arguments)?, Palette::stderr());
    let conversion = match conversion {
        Ok(conversion) => conversion,
        Err(errors) => {
            writeln!(
                io::stderr(),
                "{}Nothing was converted.",
                report::format(&errors, &palette)
            )?;
            return Ok(ExitCode::FAILURE);
        }
    };
    let summary = match out {
        Some(folder) => {
            // A project of `init` has its own `versions.tf`.
            let hcl = conversion
                .files
                .iter()
                .filter(|file| file.name != "versions.tf" || !project::exists(&folder))
                .map(|file| (folder.join(&file.name), file.text.as_bytes()));
            let copies = conversion
                .copies
                .iter()
                .map(|copy| (folder.join(&copy.path), copy.content.as_slice()));
            let files = Vec::from_iter(hcl.chain(copies));
            new_files::write(&files)?;
            let written = match &conversion.files[..] {
                [only] if files.len() == 1 => only.name.clone(),
                _ => format!("{} files", files.len()),
            };
            format!(
                "Wrote {written} to {}. Run `tofu init` and `tofu plan` there.\n",
                if folder == Path::new(".") {
                    "this folder".into()
                } else {
                    folder.to_string_lossy()
                }
            )
        }
        None => {
            let texts = Vec::from_iter(conversion.files.iter().map(|file| file.text.as_str()));
            io::stdout().write_all(texts.join("\n").as_bytes())?;
            String::new()
        }
    };
    write!(
        io::stderr(),
        "{}{summary}",
        report::format(&conversion.report, &palette)
    )?;
    Ok(ExitCode::SUCCESS)
}

/// The outer error is a wrong use of the options.
fn convert(arguments: Convert) -> Result<Result<Conversion, Report>, String> {
    let Convert {
        path,
        overrides,
        out,
        profiles,
        env_files,
        skip,
        jobs,
        apps,
    } = arguments;
    let file = if path.is_dir() {
        compose::find_file(&path)
    } else {
        Some(path.clone())
    };
    let Some(file) = file else {
        let names = profiles.len() + skip.len() + jobs.len() + apps.len();
        if overrides.len() + env_files.len() + names > 0 {
            return Err(format!(
                "{} has no Compose file. A fleet repository takes no other option than --out.",
                path.display()
            ));
        }
        return Ok(fleet::convert(&path));
    };
    let environment = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    Ok(compose::convert(&compose::Options {
        file,
        overrides,
        env_files,
        environment,
        profiles,
        skip,
        jobs,
        apps,
        layout: if out.as_deref().is_some_and(project::exists) {
            compose::Layout::Shared
        } else {
            compose::Layout::Alone
        },
        out,
    }))
}
