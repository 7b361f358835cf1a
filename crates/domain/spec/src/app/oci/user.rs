//! The user and the groups of a container's process. Incus takes only numbers, so names are looked up in the image's files.

use core::fmt;
use core::str::FromStr;
use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Config, home, launcher, raw_lxc};
use crate::app::mount::is_within;
use crate::app::{AppSpec, Owner};

pub const PASSWD: &str = "/etc/passwd";
pub const GROUP: &str = "/etc/group";

/// The longest name that `useradd` accepts.
const MAX_NAME_LENGTH: usize = 32;

/// The value of `workload.user`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum User {
    /// Only numbers.
    Ids(Owner),
    /// At least one name.
    Named(UserName),
}

/// `USER` or `USER:GROUP`, such as `www-data` or `1000:video`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UserName(String);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "Expected a user such as \"472\" or \"www-data\", or a user and a group such as \"472:473\""
)]
pub struct ParseUserError;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    #[error(
        "the image's {file} has no entry {name:?}; correct `workload.{attribute}`, or write it as numbers"
    )]
    UnknownName {
        attribute: &'static str,
        file: &'static str,
        name: String,
    },
    #[error(
        "`workload.groups` needs the launcher, and the capabilities chown, setgid and setuid; remove `groups`, or keep \
         these capabilities in `raw.lxc`"
    )]
    CannotSetGroups,
}

impl User {
    pub fn ids(&self) -> Option<Owner> {
        match self {
            Self::Ids(ids) => Some(*ids),
            Self::Named(_) => None,
        }
    }
}

impl FromStr for User {
    type Err = ParseUserError;

    fn from_str(text: &str) -> Result<Self, ParseUserError> {
        match text.parse() {
            Ok(ids) => Ok(Self::Ids(ids)),
            Err(_) if text.splitn(2, ':').all(is_name_or_id) => {
                Ok(Self::Named(UserName(text.to_owned())))
            }
            Err(_) => Err(ParseUserError),
        }
    }
}

impl fmt::Display for User {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ids(ids) => ids.fmt(formatter),
            Self::Named(UserName(text)) => formatter.write_str(text),
        }
    }
}

pub(crate) fn is_name_or_id(text: &str) -> bool {
    let is_name = text.len() <= MAX_NAME_LENGTH
        && text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && text
            .chars()
            .all(|one| one.is_ascii_alphanumeric() || "_.-".contains(one));
    is_name || text.parse::<Owner>().is_ok_and(|id| id.gid.is_none())
}

/// Whether a new workload needs an [`Identity`]. If no user is named, the process runs as root, which
/// gains nothing from the groups of the image.
pub fn needs_accounts(spec: &AppSpec) -> bool {
    let process = &spec.workload.process;
    process.user_name().is_some()
        || !process.groups.is_empty()
        || spec.image.has_launcher && (process.user.is_some() || image_user(spec).is_some())
}

fn image_user(spec: &AppSpec) -> Option<&str> {
    let user = spec.image.config.as_ref()?.user.as_deref();
    user.filter(|user| !user.is_empty())
}

/// The contents of the image's [`PASSWD`] and [`GROUP`].
#[derive(Debug, Clone, Copy)]
pub struct Accounts<'a> {
    pub passwd: &'a str,
    pub group: &'a str,
}

/// The ids, the groups and the `HOME` that a process has under Docker.
#[derive(Debug, Clone)]
pub struct Identity {
    keys: Config,
    /// The lines for `raw.lxc`, if the process has supplementary groups. Otherwise LXC sets the ids, which also works
    /// without capabilities.
    lines: Option<String>,
}

impl Identity {
    /// Returns the keys that an instance with this `config` still needs.
    pub fn changes(&self, config: &Config) -> Config {
        let mut keys = self.keys.clone();
        if let Some((before, lines)) = config.get(raw_lxc::KEY).zip(self.lines.as_deref())
            && !before.contains(lines)
        {
            keys.insert(raw_lxc::KEY.to_owned(), format!("{before}\n{lines}"));
        }
        keys.retain(|key, value| config.get(key) != Some(value));
        keys
    }
}

impl Accounts<'_> {
    /// Returns the identity of a new workload, which has the expanded `config`.
    pub fn resolve(self, spec: &AppSpec, config: &Config) -> Result<Identity, IdentityError> {
        let keys = match &spec.workload.process.user {
            Some(User::Ids(_)) if !spec.image.has_launcher => Config::new(),
            Some(user) => self.user_keys(spec, user, config)?,
            None => Config::new(),
        };
        let [uid, gid] = ["oci.uid", "oci.gid"].map(|key| {
            keys.get(key)
                .or(config.get(key))
                .map_or("0", String::as_str)
                .to_owned()
        });
        let groups = self.supplementary_groups(spec, &uid)?;
        let is_possible =
            launcher::is_in(config) && launcher::has_capabilities(&config[raw_lxc::KEY]);
        if !is_possible && !spec.workload.process.groups.is_empty() {
            return Err(IdentityError::CannotSetGroups);
        }
        let ids = Vec::from_iter(
            [uid, gid]
                .into_iter()
                .chain(groups.iter().map(u32::to_string)),
        );
        let lines = (is_possible && !groups.is_empty()).then(|| launcher::changing_user(&ids));
        Ok(Identity { keys, lines })
    }

    fn user_keys(
        self,
        spec: &AppSpec,
        declared: &User,
        config: &Config,
    ) -> Result<Config, IdentityError> {
        let text = declared.to_string();
        let (user, group) = split(&text);
        let uid = id("user", PASSWD, self.passwd, user)?;
        let gid = match group {
            Some(group) => id("user", GROUP, self.group, group)?.to_string(),
            None => field(self.passwd, user, 3).unwrap_or("0").to_owned(),
        };
        let mut keys = Config::from([
            ("oci.uid".to_owned(), uid.to_string()),
            ("oci.gid".to_owned(), gid),
        ]);
        let keeps_home = declared.ids().is_some() && self.keeps_home(spec, config);
        if !home::is_declared(spec) && spec.image.lacks_variable("HOME") && !keeps_home {
            let folder = field(self.passwd, user, 5).unwrap_or("/");
            keys.insert(home::VARIABLE.to_owned(), folder.to_owned());
        }
        Ok(keys)
    }

    /// Whether a numeric user keeps the `HOME` that it has without the launcher, because the app may have its data there.
    /// That holds if a profile or a secret has set it, or if it overlaps a mount.
    fn keeps_home(self, spec: &AppSpec, config: &Config) -> bool {
        let (user, _) = split(image_user(spec).unwrap_or("0"));
        let of_image = field(self.passwd, user, 5).unwrap_or("/root");
        let home = config.get(home::VARIABLE).map_or(of_image, String::as_str);
        let mut points = spec.mount_points().into_iter();
        let is_mounted = points.any(|point| is_within(point, home) || is_within(home, point));
        home != "/" && (home != of_image || is_mounted)
    }

    /// As under Docker, a user that is given with a group doesn't get its other groups of the image.
    fn supplementary_groups(
        self,
        spec: &AppSpec,
        uid: &str,
    ) -> Result<BTreeSet<u32>, IdentityError> {
        let process = &spec.workload.process;
        let declared = process.user.as_ref().map(User::to_string);
        let text = declared.as_deref().or(image_user(spec));
        let has_group = text.is_some_and(|text| text.contains(':'));
        let name = field(self.passwd, uid, 0).filter(|_| !has_group);
        let mut ids = BTreeSet::from_iter(self.group.lines().filter_map(|line| {
            let mut fields = line.split(':').skip(2);
            let (id, members) = (fields.next()?.parse().ok()?, fields.next()?);
            members
                .split(',')
                .any(|one| Some(one) == name)
                .then_some(id)
        }));
        for group in &process.groups {
            ids.insert(id("groups", GROUP, self.group, group)?);
        }
        Ok(ids)
    }
}

/// Splits `USER:GROUP`.
fn split(text: &str) -> (&str, Option<&str>) {
    text.split_once(':')
        .map_or((text, None), |(user, group)| (user, Some(group)))
}

/// Returns the id that `name` has in `file`. A number stands for itself.
fn id(
    attribute: &'static str,
    file: &'static str,
    content: &str,
    name: &str,
) -> Result<u32, IdentityError> {
    let id = field(content, name, 2).unwrap_or(name);
    id.parse().map_err(|_| IdentityError::UnknownName {
        attribute,
        file,
        name: name.to_owned(),
    })
}

/// Returns a field of the first line of `/etc/passwd` or `/etc/group` that has this name or id.
fn field<'a>(content: &'a str, name_or_id: &str, index: usize) -> Option<&'a str> {
    let get = |line: &'a str, index| line.split(':').nth(index);
    let is_it = |line: &&'a str| [get(line, 0), get(line, 2)].contains(&Some(name_or_id));
    get(content.lines().find(is_it)?, index)
}
