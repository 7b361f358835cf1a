//! Reads the size and the parts of the benchmark from variables.

use std::time::Duration;

use anyhow::{Context as _, Result, bail};

use crate::scenarios::large_household::fleet::MOST_UNITS;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Rest,
    Boot,
    /// The power cut of the fullest member, its return, and the moves back.
    Failover,
    /// A rolling reboot, and the moves back.
    Reboot,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) units: usize,
    pub(super) copy_minutes: usize,
    pub(super) rest: Duration,
    /// In the order in which they run. A part may occur several times.
    pub(super) parts: Vec<Part>,
}

impl Settings {
    pub(super) fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Settings> {
        let text = |name: &str, default: &str| {
            let given = variable(name).filter(|text| !text.trim().is_empty());
            given.unwrap_or_else(|| default.to_owned())
        };
        let number = |name: &str, default: &str, most: usize| {
            let text = text(name, default);
            let number = text.parse().ok().filter(|one| (1..=most).contains(one));
            number.with_context(|| format!("{name} is {text}; set it to a number from 1 to {most}"))
        };
        let part = |name: &str| match name {
            "rest" => Ok(Part::Rest),
            "boot" => Ok(Part::Boot),
            "failover" => Ok(Part::Failover),
            "reboot" => Ok(Part::Reboot),
            _ => bail!("HOUSEHOLD_PARTS has {name}; choose from: rest boot failover reboot"),
        };
        let minutes = number("HOUSEHOLD_REST_MINUTES", "15", 24 * 60)?;
        let parts = text("HOUSEHOLD_PARTS", "rest boot failover");
        Ok(Settings {
            units: number("HOUSEHOLD_UNITS", "18", MOST_UNITS)?,
            copy_minutes: number("HOUSEHOLD_COPY_MINUTES", "1", 15)?,
            rest: Duration::from_secs(60 * minutes as u64),
            parts: parts.split_whitespace().map(part).collect::<Result<_>>()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(name: &str, value: &str) -> Result<Settings> {
        Settings::read(|asked| (asked == name).then(|| value.to_owned()))
    }

    #[test]
    fn a_variable_replaces_only_its_own_default() {
        let expected = Settings {
            units: 18,
            copy_minutes: 1,
            rest: Duration::from_secs(900),
            parts: vec![Part::Boot],
        };
        assert_eq!(with("HOUSEHOLD_PARTS", "boot").ok(), Some(expected));
    }

    #[test]
    fn a_wrong_value_is_refused_with_the_name_of_its_variable() {
        for (name, value) in [
            ("HOUSEHOLD_UNITS", "0"),
            ("HOUSEHOLD_UNITS", "100"),
            ("HOUSEHOLD_REST_MINUTES", "1m"),
            ("HOUSEHOLD_PARTS", "rest bot"),
        ] {
            let error = with(name, value).expect_err(value).to_string();
            assert!(error.starts_with(name), "{error}");
        }
    }
}
