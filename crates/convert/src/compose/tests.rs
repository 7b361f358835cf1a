//! Converts projects in a temporary folder, and checks the HCL and the report.

mod batch;
mod command;
mod devices;
mod engine;
mod environment;
mod folders;
mod health;
mod input;
mod isolation;
mod jobs;
mod joint_stacks;
mod lent_networks;
mod merging;
mod network_modes;
mod networks;
mod parts;
mod properties;
mod protection;
mod routes;
mod running;
mod secrets;
mod secrets_file;
mod settings;
mod shared_values;
mod shares;
mod sharing;
mod viewers;

use std::fs;
use std::path::Path;

use super::options::{Layout, Options};
use super::{Batch, Input, convert, convert_all, discover};
use crate::Conversion;
use crate::report::{Report, Severity};

struct Outcome {
    /// All files, with one space in the place of each run of white space. It is empty after an error.
    hcl: String,
    report: Report,
    copies: Vec<String>,
    /// The names and values for the secrets file.
    secrets: Vec<(String, String)>,
}

/// Converts `compose.yaml`, which is the first of `files`.
fn project(files: &[(&str, &str)], change: impl FnOnce(&mut Options)) -> Outcome {
    let root = tempfile::tempdir().expect("a folder");
    write(&root.path().join("demo"), files);
    let mut options = Options {
        file: root.path().join("demo/compose.yaml"),
        out: Some(root.path().join("out")),
        ..Options::default()
    };
    change(&mut options);
    let conversion = convert(&options).unwrap_or_else(|report| Conversion {
        report,
        ..Conversion::default()
    });
    outcome(conversion, root.path())
}

/// Converts a folder of projects into a project of `init`.
fn folder(files: &[(&str, &str)]) -> Outcome {
    runs(&[files])
}

/// Adds each list of files to a folder, and converts it again. Returns what the last run adds. The output is in `../out`.
fn runs(additions: &[&[(&str, &str)]]) -> Outcome {
    runs_with(additions, |_| {})
}

fn runs_with(additions: &[&[(&str, &str)]], change: impl FnOnce(&mut Options)) -> Outcome {
    let root = tempfile::tempdir().expect("a folder");
    let (source, out) = (root.path().join("demo"), root.path().join("out"));
    let mut options = Options {
        out: Some(out.clone()),
        layout: Layout::Shared,
        ..Options::default()
    };
    change(&mut options);
    let mut last = Conversion::default();
    for files in additions {
        write(&source, files);
        let Ok(Input::Projects(found)) = discover(std::slice::from_ref(&source), false) else {
            panic!("expected a folder of projects")
        };
        last = match convert_all(found, &options) {
            Ok(Batch {
                mut conversion,
                projects,
                ..
            }) => {
                for one in projects.iter().flat_map(|(_, report)| report.iter()) {
                    conversion
                        .report
                        .add(one.severity, &one.location, &one.message);
                }
                conversion
            }
            Err(report) => Conversion {
                report,
                ..Conversion::default()
            },
        };
        for file in &last.files {
            assert!(!out.join(&file.name).exists(), "{} exists", file.name);
            write(&out, &[(&file.name, &file.text)]);
        }
        for file in &last.updates {
            write(&out, &[(&file.name, &file.text)]);
        }
    }
    outcome(last, root.path())
}

fn write(folder: &Path, files: &[(&str, &str)]) {
    for (name, text) in files {
        let path = folder.join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        fs::write(path, text).expect("a file");
    }
}

fn outcome(conversion: Conversion, root: &Path) -> Outcome {
    let files = conversion.files.into_iter().chain(conversion.updates);
    let text = String::from_iter(files.map(|file| file.text));
    assert!(
        text.parse::<hcl_edit::structure::Body>().is_ok(),
        "invalid HCL:\n{text}"
    );
    Outcome {
        hcl: Vec::from_iter(text.split_whitespace())
            .join(" ")
            .replace(&*root.to_string_lossy(), ""),
        report: conversion.report,
        copies: conversion
            .copies
            .iter()
            .map(|copy| copy.path.display().to_string())
            .collect(),
        secrets: conversion
            .secrets
            .iter()
            .map(|one| (one.name.clone(), one.value.to_string()))
            .collect(),
    }
}

fn file(text: &str) -> Outcome {
    project(&[("compose.yaml", text)], |_| {})
}

/// Returns a file with the service `web`. Its settings begin on line 4.
fn web(settings: &str) -> String {
    format!(
        "services:\n  web:\n    image: nginx\n    {}\n",
        settings.replace('\n', "\n    ")
    )
}

fn service(settings: &str) -> Outcome {
    file(&web(settings))
}

impl Outcome {
    #[track_caller]
    fn has(&self, hcl: &str) -> &Self {
        assert!(
            self.hcl.contains(hcl),
            "expected `{hcl}` in: {}\n{:#?}",
            self.hcl,
            self.report
        );
        self
    }

    /// Checks the report on the file whose path ends with `file`.
    #[track_caller]
    fn says(&self, file: &str, text: &str) -> &Self {
        let found = self
            .report
            .iter()
            .any(|one| one.location.file.ends_with(file) && one.message.contains(text));
        assert!(found, "expected `{text}` for {file}: {:#?}", self.report);
        self
    }

    /// Checks the HCL and the report.
    #[track_caller]
    fn lacks(&self, text: &str) -> &Self {
        let all = format!(
            "{} {}",
            self.hcl,
            String::from_iter(self.report.iter().map(|one| one.message.as_str()))
        );
        assert!(!all.contains(text), "unexpected `{text}` in: {all}");
        self
    }

    #[track_caller]
    fn reports(&self, severity: Severity, line: usize, text: &str) -> &Self {
        let found = self.report.iter().any(|one| {
            one.severity == severity
                && one.location.line == Some(line)
                && one.message.contains(text)
        });
        assert!(
            found,
            "expected {severity:?} `{text}` at line {line}: {:#?}",
            self.report
        );
        self
    }
}
