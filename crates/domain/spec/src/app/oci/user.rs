//! The user of a container's process. Incus takes only numbers, so names are looked up in the image's files.

use core::fmt;
use core::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Config;
use crate::app::{AppSpec, Owner};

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
#[error(
    "the image's {file} has no entry {name:?}; correct `workload.user`, or write it as numbers"
)]
pub struct UnknownName {
    file: &'static str,
    name: String,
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
        let is_name = |part: &str| {
            part.len() <= MAX_NAME_LENGTH
                && part.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
                && part
                    .chars()
                    .all(|one| one.is_ascii_alphanumeric() || "_.-".contains(one))
        };
        let is_valid =
            |part: &str| is_name(part) || part.parse::<Owner>().is_ok_and(|id| id.gid.is_none());
        match text.parse() {
            Ok(ids) => Ok(Self::Ids(ids)),
            Err(_) if text.splitn(2, ':').all(is_valid) => {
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

impl UserName {
    pub const PASSWD: &str = "/etc/passwd";
    pub const GROUP: &str = "/etc/group";

    /// Returns the config keys for the ids of this user, and for its `HOME` unless the app or the image sets that.
    pub fn resolve(
        &self,
        spec: &AppSpec,
        passwd: &str,
        groups: &str,
    ) -> Result<Config, UnknownName> {
        let (user, group) = self
            .0
            .split_once(':')
            .map_or((&*self.0, None), |(user, group)| (user, Some(group)));
        let id = |file, content, name: &str| {
            let id = field(content, name, 2).unwrap_or(name).parse::<u32>();
            id.map_err(|_| UnknownName {
                file,
                name: name.to_owned(),
            })
        };
        let uid = id(Self::PASSWD, passwd, user)?;
        let gid = id(
            Self::GROUP,
            groups,
            group.or(field(passwd, user, 3)).unwrap_or("0"),
        )?;
        let mut keys = Config::from([
            ("oci.uid".to_owned(), uid.to_string()),
            ("oci.gid".to_owned(), gid.to_string()),
        ]);
        if !spec.workload.environment.contains_key("HOME") && spec.image.lacks_variable("HOME") {
            keys.insert(
                "environment.HOME".to_owned(),
                field(passwd, user, 5).unwrap_or("/").to_owned(),
            );
        }
        Ok(keys)
    }
}

/// Returns a field of the first line of `/etc/passwd` or `/etc/group` that has this name or id.
fn field<'a>(content: &'a str, name_or_id: &str, index: usize) -> Option<&'a str> {
    let get = |line: &'a str, index| line.split(':').nth(index);
    let is_it = |line: &&'a str| [get(line, 0), get(line, 2)].contains(&Some(name_or_id));
    get(content.lines().find(is_it)?, index)
}
