//! Validates the attributes of `homelab_stack`. Skips unknown values and reports all issues at once.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use serde::Deserialize;

use super::{SharedVolume, StackSpec, volume_name};
use crate::app::VolumeClass;
use crate::app::declared::SpecError;
use crate::value::given::Given;
use crate::value::input::without_nulls;
use crate::value::issue::{Issue, Step, attribute, element};
use crate::value::{name, size};

/// The longest name of a volume that Incus accepts, from 6.0.5 on.
const VOLUME_NAME_LENGTH: usize = 64;

/// The attributes of `homelab_stack`.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct Declared {
    pub name: Given<String>,
    pub member: Given<String>,
    pub allow_stop: Given<bool>,
    pub isolated: Given<bool>,
    #[serde(skip)]
    pub protection: crate::protection::declared::DeclaredProtection,
    #[serde(default, deserialize_with = "without_nulls")]
    pub volumes: Given<BTreeMap<String, Given<DeclaredVolume>>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct DeclaredVolume {
    pub class: Given<String>,
    pub pool: Given<String>,
    pub size: Given<String>,
    pub owner: Given<String>,
    pub mode: Given<String>,
}

impl Declared {
    /// Converts the declaration to a spec. Fails if a value is invalid or still unknown.
    pub fn spec(&self) -> Result<StackSpec, SpecError> {
        let mut issues = Vec::new();
        for (path, bearer, text) in [
            ("name", "stack", &self.name),
            ("member", "member", &self.member),
        ] {
            let text = text.known();
            issues.extend(text.and_then(|text| name::issue(attribute(path), bearer, text)));
        }
        let volumes = self.read_volumes(&mut issues);
        let protection = self.protection.read(self.member.known(), &mut issues);
        let mut shared = volumes.iter().flatten();
        if self.protection.standby.known().is_some()
            && shared.any(|(_, volume)| volume.class == VolumeClass::Replicated)
        {
            issues.push(Issue::new(
                attribute("standby"),
                "A stack with replicated volumes can't have `standby`",
                "A standby copies local volumes. Remove `standby`.",
            ));
        }
        if !issues.is_empty() {
            return Err(SpecError::Refused(issues));
        }
        match (self.name.known(), volumes, protection) {
            (Some(name), Some(volumes), Some(protection))
                if !self.member.is_unknown()
                    && !self.allow_stop.is_unknown()
                    && !self.isolated.is_unknown() =>
            {
                Ok(StackSpec {
                    name: name.clone(),
                    member: self.member.known().cloned(),
                    moved_from: None,
                    protection,
                    allow_stop: self.allow_stop.known() == Some(&true),
                    isolated: self.isolated.known() == Some(&true),
                    volumes,
                })
            }
            _ => Err(SpecError::Unknown),
        }
    }

    fn read_volumes(&self, issues: &mut Vec<Issue>) -> Option<BTreeMap<String, SharedVolume>> {
        let declared = match &self.volumes {
            Given::Absent => return Some(BTreeMap::new()),
            Given::Unknown => return None,
            Given::Known(volumes) => volumes,
        };
        let mut volumes = BTreeMap::new();
        for (name, volume) in declared {
            let invalid = name::issue(element("volumes", name), "volume", name);
            issues.extend(invalid.or_else(|| too_long(self.name.known()?, name)));
            let volume = volume.known().and_then(|one| one.read(name, issues));
            volumes.extend(volume.map(|volume| (name.clone(), volume)));
        }
        issues.extend(check_mixed_classes(&volumes));
        (volumes.len() == declared.len()).then_some(volumes)
    }
}

impl DeclaredVolume {
    fn read(&self, name: &str, issues: &mut Vec<Issue>) -> Option<SharedVolume> {
        let mut reader = Reader { name, issues };
        let class = reader.read("class", &self.class, class);
        let pool = reader.read("pool", &self.pool, pool);
        let size = reader.read("size", &self.size, size);
        let owner = reader.read("owner", &self.owner, parsed);
        let mode = reader.read("mode", &self.mode, parsed);
        Some(SharedVolume {
            class: class?.unwrap_or(VolumeClass::Local),
            pool: pool?,
            size: size?,
            owner: owner?,
            mode: mode?,
        })
    }
}

struct Reader<'a> {
    name: &'a str,
    issues: &'a mut Vec<Issue>,
}

impl Reader<'_> {
    /// Parses one attribute. Returns `None` if the value is unknown or invalid, and `Some(None)` if it is not set.
    /// The user sees the error text of `parse`, so that text must describe a valid value.
    fn read<T>(
        &mut self,
        attribute: &'static str,
        text: &Given<String>,
        parse: fn(&str) -> Result<T, String>,
    ) -> Option<Option<T>> {
        let text = match text {
            Given::Absent => return Some(None),
            Given::Unknown => return None,
            Given::Known(text) => text,
        };
        let refuse = |expected: &String| {
            self.issues.push(Issue::new(
                at(self.name, attribute),
                format!("The {attribute} of a volume is not valid"),
                format!("The {attribute} is {text:?}. {expected}"),
            ));
        };
        parse(text).inspect_err(refuse).ok().map(Some)
    }
}

fn class(text: &str) -> Result<VolumeClass, String> {
    match text {
        "local" => Ok(VolumeClass::Local),
        "replicated" => Ok(VolumeClass::Replicated),
        _ => Err("Expected \"local\", on the disk of one member, or \"replicated\", on a pool that all members share.".to_owned()),
    }
}

fn pool(text: &str) -> Result<String, String> {
    let name = (!text.is_empty()).then(|| text.to_owned());
    name.ok_or_else(|| "Expected a name from `incus storage list`.".to_owned())
}

fn size(text: &str) -> Result<u64, String> {
    let bytes = size::parse_declared_size(text).filter(|bytes| *bytes > 0);
    bytes.ok_or_else(|| size::EXPECTED.to_owned())
}

fn parsed<T: FromStr<Err: Display>>(text: &str) -> Result<T, String> {
    text.parse().map_err(|error: T::Err| format!("{error}."))
}

fn too_long(stack: &str, volume: &str) -> Option<Issue> {
    let name = volume_name(stack, volume);
    (name.len() > VOLUME_NAME_LENGTH).then(|| {
        Issue::new(
            element("volumes", volume),
            "The name of a storage volume is too long",
            format!(
                "The volume's name in Incus would be {name:?}, which has {} characters. Expected at most \
                 {VOLUME_NAME_LENGTH}. Choose a shorter name for the volume or for the stack.",
                name.len()
            ),
        )
    })
}

fn check_mixed_classes(volumes: &BTreeMap<String, SharedVolume>) -> Option<Issue> {
    let first = |class| volumes.iter().find(|(_, volume)| volume.class == class);
    let (local, _) = first(VolumeClass::Local)?;
    let (replicated, _) = first(VolumeClass::Replicated)?;
    Some(Issue::new(
        element("volumes", local),
        "Local and replicated volumes in one stack",
        format!(
            "Volume {local:?} is local and volume {replicated:?} is replicated. A stack with a local volume can't \
             move to another member. Give all volumes the same `class`."
        ),
    ))
}

/// Returns the attribute path `volumes[volume].attribute`.
pub fn at(volume: &str, attribute: &'static str) -> Vec<Step> {
    let mut path = element("volumes", volume);
    path.push(Step::Attribute(attribute));
    path
}
