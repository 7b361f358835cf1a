//! Validates the attributes of `homelab_job`, and converts them to a [`JobSpec`]. Reports all issues at once.

use core::time::Duration;
use std::collections::BTreeMap;

use serde::Deserialize;

use super::{Action, Exec, JobSpec, Schedule};
use crate::app::declared::{Declared, GivenMap, SpecError};
use crate::app::noun::Noun;
use crate::app::{AppType, Owner};
use crate::value::calendar::zone_advice;
use crate::value::given::Given;
use crate::value::issue::{Issue, Step, attribute};
use crate::value::moment::Moment;
use crate::value::{duration, name};

pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60 * 60);
const MAX_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// The attributes of `homelab_job` as the user wrote them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredJob {
    /// The name, and the attributes that a job shares with apps.
    #[serde(skip)]
    pub container: Declared,
    pub exec: Given<DeclaredExec>,
    pub schedule: Given<String>,
    pub timezone: Given<String>,
    pub timeout: Given<String>,
    pub triggers: Given<GivenMap>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct DeclaredExec {
    pub app: Given<String>,
    pub command: Given<Vec<Given<String>>>,
    pub user: Given<String>,
}

impl DeclaredJob {
    /// Converts the declaration to a spec. Fails if a value is invalid or still unknown.
    pub fn spec(&self) -> Result<JobSpec, SpecError> {
        let mut issues = Vec::new();
        let action = match (&self.exec, &self.container.image) {
            (Given::Known(exec), _) => self.read_exec(exec, &mut issues),
            (Given::Unknown, _) => None,
            (Given::Absent, Given::Absent) => {
                let detail =
                    "Set `image` to run a container, or `exec` to run a command in an app.";
                issues.push(Issue::new([], "The job has nothing to run", detail));
                None
            }
            (Given::Absent, _) => self.read_container(&mut issues),
        };
        let schedule = self.read_schedule(&mut issues);
        let timeout = self.read_timeout(&mut issues);
        let triggers = self.triggers.optional(|all| {
            let set = all.iter().filter(|(_, value)| value.is_set());
            let known = set.map(|(key, value)| Some((key.clone(), value.known()?.clone())));
            known.collect::<Option<BTreeMap<_, _>>>()
        });
        if self.schedule.known().is_some() && self.triggers.known().is_some() {
            issues.push(Issue::new(
                attribute("triggers"),
                "A job with `schedule` can't have `triggers`",
                "No apply runs a job that has a schedule. Remove one of the two.",
            ));
        }
        if !issues.is_empty() {
            return Err(SpecError::Refused(issues));
        }
        let spec = || {
            Some(JobSpec {
                name: self.container.name.known()?.clone(),
                action: action?,
                schedule: schedule?,
                timeout_seconds: timeout?.as_secs(),
                triggers: triggers?.unwrap_or_default(),
            })
        };
        spec().ok_or(SpecError::Unknown)
    }

    fn read_container(&self, issues: &mut Vec<Issue>) -> Option<Action> {
        let declared = Declared {
            noun: Noun::Job,
            r#type: Given::Known(AppType::GenericExclusive.name().to_owned()),
            replicas: Given::Known("1".to_owned()),
            ..self.container.clone()
        };
        let spec = match declared.spec() {
            Ok(spec) => spec,
            Err(SpecError::Unknown) => return None,
            Err(SpecError::Refused(found)) => {
                issues.extend(found);
                return None;
            }
        };
        if !spec.image.is_oci() {
            issues.push(Issue::new(
                attribute("image"),
                "A job needs an OCI image",
                "A system container runs until it is stopped. Set `image.reference`, or use `exec` to run a command in an app.",
            ));
        }
        Some(Action::Container(Box::new(spec)))
    }

    fn read_exec(&self, exec: &DeclaredExec, issues: &mut Vec<Issue>) -> Option<Action> {
        let at = |name| ["exec", name].map(Step::Attribute);
        let own = &self.container;
        if let Some(text) = own.name.known() {
            issues.extend(name::issue(attribute("name"), "job", text));
        }
        for (name, is_set) in [
            ("image", own.image.is_set()),
            ("workload", own.workload.is_set()),
            ("stack", own.stack.is_set()),
            ("private_networks", own.networking.private_networks.is_set()),
            ("volumes", own.volumes.is_set()),
            ("files", own.files.is_set()),
            ("mounts", own.mounts.is_set()),
            ("placement", own.placement.is_set()),
            ("secrets_wo", own.secrets.is_set()),
        ] {
            issues.extend(is_set.then(|| {
                Issue::new(
                    attribute(name),
                    format!("A job with `exec` can't have `{name}`"),
                    format!("The command runs in its app, with that app's files, variables and secrets. Remove `{name}` or `exec`."),
                )
            }));
        }
        let app = exec.app.known();
        issues.extend(app.and_then(|app| name::issue(at("app").to_vec(), "app", app)));
        let command = exec.command.known().and_then(|words| {
            let known = words.iter().map(|word| word.known().cloned());
            known.collect::<Option<Vec<String>>>()
        });
        if let Some(words) = &command
            && (!words.first().is_some_and(|word| is_program(word))
                || words.concat().contains('\0'))
        {
            let detail = "Expected a program and its arguments, each as its own string and without NUL characters, such as [\"php\", \"cron.php\"].";
            issues.push(Issue::new(
                at("command"),
                "The command is not valid",
                detail,
            ));
        }
        let user = exec.user.optional(|text| {
            let user = text.parse::<Owner>().ok();
            issues.extend(user.is_none().then(|| {
                let detail =
                    format!("It is {text:?}. Expected numbers, such as \"33\" or \"33:33\".");
                Issue::new(at("user"), "The user is not valid", detail)
            }));
            user
        });
        Some(Action::Exec(Exec {
            app: app?.clone(),
            command: command?,
            user: user?,
        }))
    }

    fn read_schedule(&self, issues: &mut Vec<Issue>) -> Option<Option<Schedule>> {
        if let Some(zone) = self.timezone.known() {
            let unused = "It only applies to `schedule`. Add `schedule`, or remove `timezone`.";
            let fault = zone_advice(zone).map(|advice| format!("It is {zone:?}. {advice}"));
            let fault = fault.or_else(|| (!self.schedule.is_set()).then(|| unused.to_owned()));
            issues.extend(fault.map(|detail| {
                Issue::new(attribute("timezone"), "`timezone` is not valid", detail)
            }));
        }
        self.schedule.optional(|cron| {
            if let Err(fault) = Schedule::check(cron) {
                let detail = format!(
                    "{}. Expected minute, hour, day, month and weekday, such as \"30 3 * * *\", or \"@daily\".",
                    fault.trim_end_matches('.')
                );
                issues.push(Issue::new(attribute("schedule"), "`schedule` is not valid", detail));
            }
            Some(Schedule {
                cron: cron.clone(),
                timezone: self.timezone.optional(Some)?.map_or("UTC", String::as_str).to_owned(),
                since: Moment::default(),
            })
        })
    }

    fn read_timeout(&self, issues: &mut Vec<Issue>) -> Option<Duration> {
        let timeout = self.timeout.optional(|text| {
            match duration::parse_at(attribute("timeout"), text) {
                Ok(time) if (Duration::from_secs(1)..=MAX_TIMEOUT).contains(&time) => {
                    return Some(time);
                }
                Ok(_) => issues.push(Issue::new(
                    attribute("timeout"),
                    "`timeout` is not valid",
                    format!("It is {text:?}. Expected a time from \"1s\" to \"7d\"."),
                )),
                Err(issue) => issues.push(issue),
            }
            None
        });
        Some(timeout?.unwrap_or(DEFAULT_TIMEOUT))
    }
}

/// Whether `word` looks like the name of a program, rather than a whole command line.
pub(crate) fn is_program(word: &str) -> bool {
    !word.is_empty() && !word.contains(if word.starts_with('/') { " -" } else { " " })
}
