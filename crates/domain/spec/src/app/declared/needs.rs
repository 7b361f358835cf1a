//! Validates `needs`. It is not a part of the spec, so that a change of it restarts nothing.

use std::collections::BTreeSet;

use super::Declared;
use crate::app::AppType;
use crate::value::issue::{Issue, attribute, item};
use crate::value::name;

/// The names in `needs`. An empty set differs from `None`: it says that the app needs no other app of its stack.
pub type Needs = Option<BTreeSet<String>>;

impl Declared {
    /// Returns the needs of a declaration that is valid and known.
    pub fn needs(&self) -> Needs {
        read(self, None, &mut Vec::new()).flatten()
    }
}

pub(super) fn read(
    declared: &Declared,
    r#type: Option<AppType>,
    issues: &mut Vec<Issue>,
) -> Option<Needs> {
    declared.needs.optional(|list| {
        if r#type == Some(AppType::Agent) && !list.is_empty() {
            issues.push(Issue::new(
                attribute("needs"),
                "The agent can't need an app",
                "The agent starts the other apps after a boot, so it can't wait for them. Use `depends_on` instead.",
            ));
        }
        for (index, need) in list.iter().enumerate() {
            let Some(text) = need.known() else { continue };
            issues.extend(name::issue(item("needs", index), "app", text));
            if *need == declared.name {
                issues.push(Issue::new(
                    item("needs", index),
                    "An app can't need itself",
                    format!("Remove \"{text}\" from `needs`."),
                ));
            }
        }
        list.iter().map(|need| need.known().cloned()).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::given::Given;

    fn web(needs: &[&str]) -> Declared {
        let needs = needs.iter().map(|need| Given::Known((*need).to_owned()));
        Declared {
            name: Given::Known("web".to_owned()),
            needs: Given::Known(needs.collect()),
            ..Declared::default()
        }
    }

    fn faults(declared: &Declared) -> usize {
        let issues = declared.check().into_iter();
        issues
            .filter(|issue| issue.path.starts_with(&attribute("needs")))
            .count()
    }

    #[test]
    fn an_empty_list_differs_from_no_list() {
        assert_eq!(web(&[]).needs(), Some(BTreeSet::new()));
        assert_eq!(Declared::default().needs(), None);
    }

    #[test]
    fn a_bad_name_the_own_name_and_a_need_of_the_agent_are_refused() {
        assert_eq!(faults(&web(&["db", "cache"])), 0);
        assert_eq!(faults(&web(&["db", "My DB", "web"])), 2);
        let agent = Declared {
            r#type: Given::Known("agent".to_owned()),
            ..web(&["db"])
        };
        assert_eq!(faults(&agent), 1);
    }
}
