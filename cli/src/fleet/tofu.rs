//! Runs OpenTofu, and reads its machine-readable output.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{self, Path, PathBuf};
use std::process::Output;
use std::time::Duration;
use std::{env, io};

use domain_automation::sync::{Plan, Source};
use domain_fleet::store::sync::PendingState;
use serde_json::Value;
use tempfile::TempDir;

use super::process::{self, Outcome};

/// The limit of each step before the apply.
const TIME_LIMIT: Duration = Duration::from_secs(15 * 60);

/// The apply has the `timeouts` of its resources. Killing it could lose state, so this limit is only a last resort.
const APPLY_TIME_LIMIT: Duration = Duration::from_secs(24 * 60 * 60);

/// The exit code of `tofu plan -detailed-exitcode` for a plan with changes.
const HAS_CHANGES: i32 = 2;

const PLAN_FILE: &str = "plan";

/// OpenTofu says this after each apply with `-target`.
const TARGET_WARNING: &str = "Applied changes may be incomplete";

pub(super) struct Tofu<'a> {
    program: PathBuf,
    root_module: PathBuf,
    /// The repository of a sync. `None` in the user's own project.
    source: Option<&'a Source>,
    /// The key with which the sync reaches Incus. The clone lacks its file, because git ignores that.
    client_key: Option<String>,
}

/// A plan with changes. Dropping it deletes its file.
pub(super) struct SavedPlan {
    pub(super) plan: Plan,
    folder: TempDir,
}

/// Checks that OpenTofu is installed.
pub(super) async fn check(program: &Path) -> Outcome {
    let name = program.display().to_string();
    let started = process::run(&name, process::command(program).arg("-help"), TIME_LIMIT).await;
    started
        .map(drop)
        .map_err(|reason| format!("{reason}. Install OpenTofu, or pass its path with --tofu"))
}

impl<'a> Tofu<'a> {
    pub(super) fn new(program: &Path, root_module: PathBuf) -> io::Result<Self> {
        // OpenTofu runs in another folder. A name without a folder is looked up in the PATH.
        let program = match program.components().count() {
            1 => program.to_owned(),
            _ => path::absolute(program)?,
        };
        Ok(Self {
            program,
            root_module,
            source: None,
            client_key: None,
        })
    }

    pub(super) fn for_sync(self, source: &'a Source, client_key: Option<String>) -> Self {
        Self {
            source: Some(source),
            client_key,
            ..self
        }
    }

    pub(super) async fn init(&self) -> Outcome {
        if !self.root_module.is_dir() {
            return Err("the commit doesn't have the folder of --path".to_owned());
        }
        let mut arguments = vec!["init", "-json", "-input=false"];
        // A commit may change the backend. In a user's project, the flag would drop the values of `-backend-config`.
        arguments.extend(self.source.map(|_| "-reconfigure"));
        self.succeed(&arguments).await.map(drop)
    }

    /// Plans the resources with the addresses `targets`, or all. Returns `None` if the plan is empty.
    pub(super) async fn plan(&self, targets: &[&str]) -> Outcome<Option<SavedPlan>> {
        let folder = plan_folder()
            .map_err(|error| format!("can't create a folder for the plan: {error}"))?;
        let file = folder.path().join(PLAN_FILE).display().to_string();
        // A plan writes no state, and the apply refuses a stale plan. Without the lock, the sync is never in a person's way.
        let mut arguments = vec![
            "plan",
            "-json",
            "-input=false",
            "-lock=false",
            "-detailed-exitcode",
            "-out",
            &file,
        ];
        arguments.extend(targets.iter().flat_map(|address| ["-target", address]));
        let output = self.run(&arguments, TIME_LIMIT).await?;
        match output.status.code() {
            Some(0) => return Ok(None),
            Some(HAS_CHANGES) => {}
            _ => return Err(self.failure("plan", &output)),
        }
        let shown = self.succeed(&["show", "-json", &file]).await?;
        // An error of the parser could quote a secret.
        let plan = json_lines(&shown).find_map(|line| serde_json::from_value(line).ok());
        let mut plan: Plan = plan.ok_or(
            "`tofu show -json` has printed a plan that this version of homelabctl can't read",
        )?;
        json_lines(&output).for_each(|line| plan.add_diagnostic(&line["diagnostic"]));
        Ok(Some(SavedPlan { plan, folder }))
    }

    /// Applies the plan. An error says whether the apply had begun to change a resource.
    pub(super) async fn apply(&self, saved: SavedPlan) -> Result<(), (PendingState, String)> {
        let file = saved.folder.path().join(PLAN_FILE).display().to_string();
        let output = self
            .run(&["apply", "-json", "-input=false", &file], APPLY_TIME_LIMIT)
            .await
            .map_err(|reason| (PendingState::Failed, reason))?;
        for line in json_lines(&output).filter(|line| line["diagnostic"]["severity"] == "warning") {
            let summary = self.redact(line["diagnostic"]["summary"].as_str().unwrap_or_default());
            if summary == TARGET_WARNING {
                continue;
            }
            // A closed log must not stop the sync.
            let _ = writeln!(io::stdout(), "Warning: {}.", crate::output::plain(&summary));
        }
        if output.status.success() {
            return Ok(());
        }
        let has_begun = json_lines(&output)
            .any(|line| line["type"] == "apply_start" && line["hook"]["action"] != "read");
        let state = if has_begun {
            PendingState::Failed
        } else {
            PendingState::Blocked
        };
        Err((state, self.failure("apply", &output)))
    }

    async fn succeed(&self, arguments: &[&str]) -> Outcome<Output> {
        let output = self.run(arguments, TIME_LIMIT).await?;
        if output.status.success() {
            Ok(output)
        } else {
            Err(self.failure(arguments[0], &output))
        }
    }

    async fn run(&self, arguments: &[&str], limit: Duration) -> Outcome<Output> {
        let mut command = process::command(&self.program);
        command
            .arg(arguments[0])
            .arg("-no-color")
            .args(&arguments[1..])
            .current_dir(&self.root_module)
            .env("TF_IN_AUTOMATION", "1")
            .envs(
                self.client_key
                    .iter()
                    .map(|key| ("HOMELAB_CLIENT_KEY", key)),
            );
        process::run(&format!("tofu {}", arguments[0]), &mut command, limit).await
    }

    fn failure(&self, subcommand: &str, output: &Output) -> String {
        let mut errors =
            Vec::from_iter(json_lines(output).filter_map(|line| describe_error(&line)));
        let mut seen = BTreeSet::new();
        errors.retain(|error| seen.insert(error.clone()));
        if errors.is_empty() {
            errors.push(String::from_utf8_lossy(&output.stderr).into_owned());
        }
        let place = match self.source {
            Some(_) => {
                errors.splice(..0, crate::key::advice_for_sync(&self.root_module));
                "TF_VAR_NAME in the sync's environment"
            }
            None => "terraform.tfvars or TF_VAR_NAME",
        };
        // No caller passes such an argument.
        let printed = errors
            .join("\n")
            .replace("a -var or -var-file command line argument", place);
        process::failure(
            &format!("tofu {subcommand}"),
            output,
            &self.redact(&printed),
        )
    }

    fn redact(&self, text: &str) -> String {
        self.source
            .map_or_else(|| text.to_owned(), |source| source.redact(text))
    }
}

/// Creates a private folder, in memory if the system has such a place. A plan holds the values of all variables.
fn plan_folder() -> io::Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
    builder.prefix("homelabctl-plan-");
    env::var_os("XDG_RUNTIME_DIR")
        .filter(|folder| Path::new(folder).is_absolute())
        .into_iter()
        .chain(["/dev/shm".into()])
        .find_map(|parent| builder.tempdir_in(parent).ok())
        .map_or_else(|| builder.tempdir(), Ok)
}

fn json_lines(output: &Output) -> impl Iterator<Item = Value> {
    let lines = output.stdout.split(|byte| *byte == b'\n');
    lines.filter_map(|line| serde_json::from_slice(line).ok())
}

/// Returns the place and the text of an error. Leaves out the source line, which may hold a secret.
fn describe_error(line: &Value) -> Option<String> {
    let diagnostic = &line["diagnostic"];
    // `tofu init` reports some errors, such as a wrong key of the state, without a diagnostic.
    if diagnostic.is_null() && line["@level"] == "error" {
        return line["@message"].as_str().map(str::to_owned);
    }
    let summary = diagnostic["summary"]
        .as_str()
        .filter(|_| diagnostic["severity"] == "error")?;
    let range = &diagnostic["range"];
    let place = range["filename"]
        .as_str()
        .map(|file| format!("{file}:{}: ", range["start"]["line"]));
    let detail = diagnostic["detail"].as_str().unwrap_or_default();
    Some(
        format!("{}{summary}\n{detail}", place.unwrap_or_default())
            .trim_end()
            .to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_error_without_a_diagnostic_is_quoted() {
        let quoted = |level: &str| {
            describe_error(&json!({ "@level": level, "@message": "decryption failed" }))
        };
        assert_eq!(quoted("error").as_deref(), Some("decryption failed"));
        assert_eq!(quoted("info"), None);
    }
}
