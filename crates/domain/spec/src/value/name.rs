//! Validates the names of machines, members, networks and apps, which become hostnames and names of Incus objects.

use crate::value::issue::{Issue, Step};

/// The maximum length of a hostname label (RFC 1123), and of an Incus instance name.
pub const LABEL_LENGTH: usize = 63;

/// The maximum length of the name of an app, a machine or a member. Profile and instance names are built from it,
/// as in `app.<name>.r7`, and must fit into 64 characters.
pub const NAME_LENGTH: usize = 48;

/// The reason why a name is invalid. Each message completes the sentence "The name "…" …".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("is empty")]
    Empty,
    /// Only lower-case letters, digits and hyphens are allowed.
    #[error("contains {0:?}")]
    Character(char),
    #[error("starts with a hyphen")]
    LeadingHyphen,
    #[error("ends with a hyphen")]
    TrailingHyphen,
    #[error("has {length} characters, and at most {limit} fit")]
    TooLong { length: usize, limit: usize },
}

/// Checks that `text` is a hostname label of at most [`LABEL_LENGTH`] characters.
pub fn check_label(text: &str) -> Result<(), Error> {
    check(text, LABEL_LENGTH)
}

/// Checks the name of an app, a machine or a member: a hostname label of at most [`NAME_LENGTH`] characters.
pub fn check_name(text: &str) -> Result<(), Error> {
    check(text, NAME_LENGTH)
}

/// Suggests a valid name that resembles `text`, such as `m1` for `M1.example.org`.
pub fn suggest(text: &str) -> Option<String> {
    let label = text.split('.').next().unwrap_or_default();
    let fitting = |character: char| match character.to_ascii_lowercase() {
        character @ ('a'..='z' | '0'..='9') => character,
        _ => '-',
    };
    let name: String = label.chars().map(fitting).take(NAME_LENGTH).collect();
    let name = name.trim_matches('-');
    (!name.is_empty()).then(|| name.to_owned())
}

/// Returns advice with the command that gives a cluster member a valid name.
pub fn rename_member_hint(name: &str) -> String {
    let proposal = suggest(name).unwrap_or_else(|| "NEW-NAME".to_owned());
    format!("Rename the member first: `incus cluster rename {name} {proposal}`.")
}

fn check(text: &str, limit: usize) -> Result<(), Error> {
    if text.is_empty() {
        return Err(Error::Empty);
    }
    let stranger = text
        .chars()
        .find(|character| !matches!(character, 'a'..='z' | '0'..='9' | '-'));
    if let Some(character) = stranger {
        return Err(Error::Character(character));
    }
    if text.starts_with('-') {
        return Err(Error::LeadingHyphen);
    }
    if text.ends_with('-') {
        return Err(Error::TrailingHyphen);
    }
    // The text is ASCII at this point, so bytes equal characters.
    let length = text.len();
    if length > limit {
        return Err(Error::TooLong { length, limit });
    }
    Ok(())
}

/// Like [`check_name`], but returns the error as an issue at `path`. `bearer` is the kind of resource, such as "app".
pub fn issue(path: impl Into<Vec<Step>>, bearer: &str, text: &str) -> Option<Issue> {
    let error = check_name(text).err()?;
    let detail = format!(
        "The name {text:?} {error}. Expected a hostname label: 1 to {NAME_LENGTH} lower-case letters \
         a-z, digits and hyphens, with no hyphen first or last. Rename the {bearer}."
    );
    Some(Issue::new(
        path,
        format!("The {bearer} name is not valid"),
        detail,
    ))
}

/// Returns a host name without its domain. IncusOS appends `dns.domain` to the name in its seed.
pub fn first_label(host: &str) -> &str {
    host.split('.').next().unwrap_or(host)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::issue::attribute;

    #[test]
    fn names_are_hostname_labels() {
        let longest = "a".repeat(48);
        for name in ["a", "web", "web-1", "0", "1a", "a--b", longest.as_str()] {
            assert_eq!(check_name(name), Ok(()), "{name}");
        }
        assert_eq!(check_label(&"a".repeat(63)), Ok(()));
    }

    #[test]
    fn a_proposal_is_a_valid_name() {
        let long = "a".repeat(60);
        for (text, expected) in [
            ("M1.example.org", Some("m1")),
            ("rack_2", Some("rack-2")),
            ("-Web-", Some("web")),
            (long.as_str(), Some(&long[..48])),
            ("...", None),
        ] {
            let proposal = suggest(text);
            assert_eq!(proposal.as_deref(), expected, "{text}");
            assert!(proposal.is_none_or(|name| check_name(&name).is_ok()));
        }
    }

    #[test]
    fn invalid_names_report_the_reason() {
        let long = "a".repeat(49);
        for (name, message) in [
            ("", "is empty"),
            ("Web", "contains 'W'"),
            ("web_1", "contains '_'"),
            ("web.lan", "contains '.'"),
            ("web 1", "contains ' '"),
            ("wéb", "contains 'é'"),
            ("-web", "starts with a hyphen"),
            ("web-", "ends with a hyphen"),
            ("-", "starts with a hyphen"),
            (long.as_str(), "has 49 characters, and at most 48 fit"),
        ] {
            assert_eq!(check_name(name).expect_err(name).to_string(), message);
        }
        assert!(check_label(&"a".repeat(64)).is_err());
    }

    #[test]
    fn the_issue_has_value_expectation_and_fix() {
        let issue = issue(attribute("name"), "machine", "Node_A").expect("upper case is refused");
        assert_eq!(issue.summary, "The machine name is not valid");
        for part in [
            "\"Node_A\"",
            "contains 'N'",
            "hostname label",
            "Rename the machine",
        ] {
            assert!(issue.detail.contains(part), "{part}: {}", issue.detail);
        }
    }
}
