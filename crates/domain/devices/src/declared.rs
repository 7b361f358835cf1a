//! Validates the attributes of `homelab_device_app`. Reports all issues at once, and skips unknown values.

mod container;

use std::collections::BTreeMap;

use domain_spec::app::declared::{self, GivenMap, SpecError};
use domain_spec::app::secret::SecretMap;
use domain_spec::value::given::Given;
use domain_spec::value::issue::{Issue, Step, attribute, element};
use domain_spec::value::name;

use super::inventory::Placement;
use super::spec::AppSpec;

pub const MAX_CONTAINERS: usize = 32;

/// The size limit of one app as JSON. All apps of a device must fit into one NATS message.
pub const MAX_APP_BYTES: usize = 256 << 10;

#[derive(Debug, Clone, Default)]
pub struct DeclaredApp {
    pub name: Given<String>,
    pub placement: Given<DeclaredPlacement>,
    pub containers: Given<BTreeMap<String, Given<DeclaredContainer>>>,
}

#[derive(Debug, Clone, Default)]
pub struct DeclaredPlacement {
    pub device: Given<String>,
    pub labels: Given<GivenMap>,
}

#[derive(Debug, Clone, Default)]
pub struct DeclaredContainer {
    pub attributes: declared::Declared,
    /// `None` while a value is unknown.
    pub secrets: Option<SecretMap>,
}

impl DeclaredApp {
    /// Returns the placement if it is known, even while other values are unknown.
    pub fn known_placement(&self) -> Option<Placement> {
        self.placement.known()?.read(&mut Vec::new())
    }

    pub fn read(&self) -> Result<(Placement, AppSpec), SpecError> {
        let mut issues = Vec::new();
        issues.extend(
            self.name
                .known()
                .and_then(|text| name::issue(attribute("name"), "app", text)),
        );
        let placement = self
            .placement
            .known()
            .and_then(|placement| placement.read(&mut issues));
        let spec = self.read_containers(&mut issues);
        if let Some(spec) = spec.as_ref().filter(|_| issues.is_empty()) {
            issues.extend(check(spec));
        }
        if !issues.is_empty() {
            return Err(SpecError::Refused(issues));
        }
        placement.zip(spec).ok_or(SpecError::Unknown)
    }

    fn read_containers(&self, issues: &mut Vec<Issue>) -> Option<AppSpec> {
        let count = self.containers.known()?.len();
        if count > MAX_CONTAINERS {
            let detail = format!(
                "The app has {count} containers, and the limit is {MAX_CONTAINERS}. Split the app."
            );
            issues.push(Issue::new(
                attribute("containers"),
                "The app has too many containers",
                detail,
            ));
            return None;
        }
        let containers = declared::parse::read_each(&self.containers, |name, declared| {
            issues.extend(name::issue(element("containers", name), "container", name));
            let mut own = Vec::new();
            let container = container::read(&declared.attributes, &mut own);
            issues.extend(own.into_iter().map(|issue| Issue {
                path: [element("containers", name), issue.path].concat(),
                ..issue
            }));
            let mut container = container?;
            container.secrets = declared.secrets.clone()?;
            Some(container)
        });
        Some(AppSpec {
            containers: containers?,
        })
    }
}

/// Returns what a device would refuse in the spec.
pub fn check(spec: &AppSpec) -> Vec<Issue> {
    let refuse = |summary: &str, detail| Issue::new(attribute("containers"), summary, detail);
    let problems = spec
        .problems()
        .into_iter()
        .chain(super::volumes::conflicts(spec));
    let mut issues = Vec::from_iter(problems.map(|problem| {
        let detail = format!("The problem: {problem}. Correct `containers`.");
        refuse("A device can't run the app", detail)
    }));
    let bytes = serde_json::to_vec(spec).map_or(0, |json| json.len());
    if bytes > MAX_APP_BYTES {
        let detail = format!(
            "The app has {bytes} bytes, and the limit is 256 KiB. Put large files into the image or a mount."
        );
        issues.push(refuse("The app is too large for a device", detail));
    }
    issues
}

impl DeclaredPlacement {
    fn read(&self, issues: &mut Vec<Issue>) -> Option<Placement> {
        match (&self.device, &self.labels) {
            (Given::Unknown, _) | (_, Given::Unknown) => None,
            (Given::Known(device), Given::Absent) => {
                issues.extend(name::issue(
                    [Step::Attribute("placement"), Step::Attribute("device")],
                    "device",
                    device,
                ));
                Some(Placement::Device(device.clone()))
            }
            (Given::Absent, Given::Known(labels)) if !labels.is_empty() => {
                let known = labels
                    .iter()
                    .map(|(key, value)| Some((key.clone(), value.known()?.clone())));
                known.collect::<Option<_>>().map(Placement::Labels)
            }
            _ => {
                issues.push(Issue::new(
                    attribute("placement"),
                    "Set exactly one of `device` and `labels`",
                    "Write `placement = { device = \"pi\" }`, or `placement = { labels = { room = \"garage\" } }` with at least one label.",
                ));
                None
            }
        }
    }
}
