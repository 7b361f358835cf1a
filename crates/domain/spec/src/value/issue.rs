//! Validation errors with attribute paths. Checks collect all issues instead of stopping at the first, and the provider
//! turns each into a diagnostic. An issue has no severity: functions that return warnings use the same type.

use core::fmt;

/// One reason to refuse a configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Issue {
    /// The attribute path within the resource. Empty if the issue concerns the whole resource.
    pub path: Vec<Step>,
    /// One sentence that states the problem, without a full stop.
    pub summary: String,
    /// The actual value, the expected value and the fix.
    pub detail: String,
}

/// One segment of an attribute path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Attribute(&'static str),
    /// A map key.
    Key(String),
    /// A list index, counted from 0.
    Index(usize),
}

impl Issue {
    pub fn new(
        path: impl Into<Vec<Step>>,
        summary: impl Into<String>,
        detail: impl Into<String>,
    ) -> Self {
        Self {
            path: path.into(),
            summary: summary.into(),
            detail: detail.into(),
        }
    }
}

/// Returns the path of a top-level attribute.
pub fn attribute(name: &'static str) -> Vec<Step> {
    vec![Step::Attribute(name)]
}

/// Returns the path of an element of a top-level map.
pub fn element(name: &'static str, key: &str) -> Vec<Step> {
    vec![Step::Attribute(name), Step::Key(key.to_owned())]
}

/// Returns the path of an element of a top-level list.
pub fn item(name: &'static str, index: usize) -> Vec<Step> {
    vec![Step::Attribute(name), Step::Index(index)]
}

/// Prints `claims["a"]: summary. detail`, for tests and for output that has no separate field for the path.
impl fmt::Display for Issue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, step) in self.path.iter().enumerate() {
            match step {
                Step::Attribute(name) if position == 0 => write!(formatter, "{name}")?,
                Step::Attribute(name) => write!(formatter, ".{name}")?,
                Step::Key(key) => write!(formatter, "[{key:?}]")?,
                Step::Index(index) => write!(formatter, "[{index}]")?,
            }
        }
        let separator = if self.path.is_empty() { "" } else { ": " };
        write!(formatter, "{separator}{}. {}", self.summary, self.detail)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_issue_prints_its_path_as_the_user_would_write_it() {
        let nested = vec![
            Step::Attribute("health"),
            Step::Attribute("check"),
            Step::Index(1),
        ];
        for (path, expected) in [
            (element("claims", "a"), "claims[\"a\"]: No. Change it."),
            (item("dns", 0), "dns[0]: No. Change it."),
            (nested, "health.check[1]: No. Change it."),
            (vec![], "No. Change it."),
        ] {
            assert_eq!(Issue::new(path, "No", "Change it.").to_string(), expected);
        }
    }
}
