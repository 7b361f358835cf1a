//! Converts projects in a temporary folder, and checks the HCL and the report.

mod devices;
mod folders;
mod input;
mod isolation;
mod jobs;
mod properties;
mod secrets;
mod settings;
mod shares;

use std::fs;

use super::{Options, convert};
use crate::report::{Report, Severity};

struct Outcome {
    /// All files, with one space in the place of each run of white space. It is empty after an error.
    hcl: String,
    report: Report,
    copies: Vec<String>,
}

/// Converts `compose.yaml`, which is the first of `files`.
fn project(files: &[(&str, &str)], change: impl FnOnce(&mut Options)) -> Outcome {
    let root = tempfile::tempdir().expect("a folder");
    for (name, text) in files {
        let path = root.path().join("demo").join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        fs::write(path, text).expect("a file");
    }
    let mut options = Options {
        file: root.path().join("demo/compose.yaml"),
        out: Some(root.path().join("out")),
        ..Options::default()
    };
    change(&mut options);
    match convert(&options) {
        Ok(conversion) => {
            let text = String::from_iter(conversion.files.into_iter().map(|file| file.text));
            assert!(
                text.parse::<hcl_edit::structure::Body>().is_ok(),
                "invalid HCL:\n{text}"
            );
            let hcl = Vec::from_iter(text.split_whitespace())
                .join(" ")
                .replace(&*root.path().to_string_lossy(), "");
            Outcome {
                hcl,
                report: conversion.report,
                copies: conversion
                    .copies
                    .iter()
                    .map(|copy| copy.path.display().to_string())
                    .collect(),
            }
        }
        Err(report) => Outcome {
            hcl: String::new(),
            report,
            copies: Vec::new(),
        },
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
