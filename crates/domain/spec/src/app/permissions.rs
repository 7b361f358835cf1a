//! Numeric owners and permission bits of processes, files and volumes.

use core::fmt;
use core::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A numeric user and, optionally, a numeric group: `472` or `472:473`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Owner {
    /// The user id inside the workload.
    pub uid: u32,
    /// The group id inside the workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gid: Option<u32>,
}

impl Owner {
    pub const ROOT: Self = Self {
        uid: 0,
        gid: Some(0),
    };

    /// Returns the uid and the gid. The gid defaults to 0 (root).
    pub fn ids(self) -> (u32, u32) {
        (self.uid, self.gid.unwrap_or(0))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "Expected a numeric user such as \"472\", or a user and a group such as \"472:473\". Names don't work"
)]
pub struct ParseOwnerError;

impl FromStr for Owner {
    type Err = ParseOwnerError;

    fn from_str(text: &str) -> Result<Self, ParseOwnerError> {
        // Refuse `u32::MAX`, because chown(2) treats that id as "leave unchanged".
        let id = |text: &str| match text.parse() {
            Ok(id) if id != u32::MAX && !text.starts_with('+') => Ok(id),
            _ => Err(ParseOwnerError),
        };
        let (uid, gid) = match text.split_once(':') {
            Some((uid, gid)) => (id(uid)?, Some(id(gid)?)),
            None => (id(text)?, None),
        };
        Ok(Self { uid, gid })
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.uid)?;
        self.gid.map_or(Ok(()), |gid| write!(formatter, ":{gid}"))
    }
}

/// Permission bits, which users write in octal: `0644`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Mode(pub u32);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("Expected three or four octal digits, such as \"0644\"")]
pub struct ParseModeError;

impl FromStr for Mode {
    type Err = ParseModeError;

    fn from_str(text: &str) -> Result<Self, ParseModeError> {
        let is_digits = (3..=4).contains(&text.len()) && !text.starts_with('+');
        let bits = u32::from_str_radix(text, 8).ok().filter(|_| is_digits);
        bits.map(Self).ok_or(ParseModeError)
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:04o}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owners_are_numbers() {
        for text in ["0", "472", "472:473"] {
            assert_eq!(text.parse::<Owner>().expect(text).to_string(), text);
        }
        for text in [
            "",
            "nobody",
            "1:",
            ":1",
            "1:2:3",
            "-1",
            "+1",
            " 1",
            "4294967295",
        ] {
            assert_eq!(text.parse::<Owner>(), Err(ParseOwnerError), "{text}");
        }
    }

    #[test]
    fn modes_are_octal() {
        for (text, bits) in [("644", 0o644), ("0600", 0o600), ("2775", 0o2775)] {
            assert_eq!(text.parse(), Ok(Mode(bits)));
        }
        for text in ["", "64", "0o644", "0648", "+644", "00644", "rw-"] {
            assert_eq!(text.parse::<Mode>(), Err(ParseModeError), "{text}");
        }
    }
}
