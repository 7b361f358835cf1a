//! Builds an instance name such as `web-1-g0` from user input, and validates that input.

use crate::app;
use crate::value::name;

/// The maximum length of a per-node app's name plus a machine name. It keeps `<app>-<machine>-g99999` within Incus's
/// limit of 63 characters.
pub const APP_AND_MACHINE_LENGTH: usize = 55;

/// An invalid workload name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(
        "The name of the app, {name:?}, {error}. Expected a hostname label of at most {limit} characters, as in the \
         `name` of the app",
        limit = name::NAME_LENGTH
    )]
    App { name: String, error: name::Error },
    /// The replica is neither an ordinal nor a valid machine name.
    #[error(
        "The member of the app, {member:?}, {error}. Expected an ordinal, counted from 0, or the name of a machine: a \
         hostname label of at most {limit} characters",
        limit = name::NAME_LENGTH
    )]
    Member { member: String, error: name::Error },
    #[error(
        "The name of the workload would be {name:?}, which has {length} characters, and Incus allows {limit}. Shorten \
         the name of the app",
        length = name.len(),
        limit = name::LABEL_LENGTH
    )]
    TooLong { name: String },
}

/// Returns the instance name of one generation: `<app>-g<N>`, or `<app>-<member>-g<N>`. Here `member` is a replica's
/// ordinal or machine.
///
/// # Errors
/// The first that applies: an invalid app name, an invalid `member`, a result that is too long.
pub fn name(app: &str, member: Option<&str>, generation: u64) -> Result<String, Error> {
    name::check_name(app).map_err(|error| Error::App {
        name: truncate_input(app),
        error,
    })?;
    if let Some(member) = member {
        name::check_name(member).map_err(|error| Error::Member {
            member: truncate_input(member),
            error,
        })?;
    }
    let name = app::workload_name(&stem(app, member), None, generation);
    match name::check_label(&name) {
        Ok(()) => Ok(name),
        Err(_) => Err(Error::TooLong { name }),
    }
}

/// Returns the instance name without the generation, such as `web-1` for `web-1-g0`. No two replicas may share it.
pub fn stem(app: &str, member: Option<&str>) -> String {
    match member {
        None => app.to_owned(),
        Some(member) => format!("{app}-{member}"),
    }
}

/// Truncates unvalidated input for an error message.
fn truncate_input(text: &str) -> String {
    text.chars().take(80).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn told(app: &str, member: Option<&str>, generation: u64) -> String {
        name(app, member, generation).unwrap_or_else(|error| error.to_string())
    }

    #[test]
    fn builds_instance_names() {
        for (app, member, generation, expected) in [
            ("web", None, 0, "web-g0"),
            ("web", None, 17, "web-g17"),
            ("pg", Some("1"), 0, "pg-1-g0"),
            ("agent", Some("node0"), 0, "agent-node0-g0"),
            (
                "web",
                Some("998"),
                u64::MAX,
                "web-998-g18446744073709551615",
            ),
        ] {
            assert_eq!(told(app, member, generation), expected);
        }
    }

    #[test]
    fn errors_show_the_input_and_the_expected_format() {
        let long = "a".repeat(49);
        let (app, machine) = ("a".repeat(48), "b".repeat(48));
        for (app, member, parts) in [
            ("", None, ["the app, \"\", is empty", "hostname label"]),
            ("Web", None, ["\"Web\", contains 'W'", "hostname label"]),
            (&long, None, ["has 49 characters", "at most 48"]),
            ("web", Some(""), ["the app, \"\", is empty", "an ordinal"]),
            (
                "web",
                Some("-1"),
                ["\"-1\", starts with a hyphen", "counted from 0"],
            ),
            ("web", Some("1.5"), ["\"1.5\", contains '.'", "an ordinal"]),
            (
                &app,
                Some(&machine),
                ["has 100 characters", "Shorten the name"],
            ),
        ] {
            let told = told(app, member, 0);
            for part in parts {
                assert!(told.contains(part), "{part}: {told}");
            }
        }
    }

    proptest! {
        /// `name` must return the same instance names as `spec::workload_name`, which rollouts use.
        #[test]
        fn ordinals_are_named_as_by_the_rollout(
            app in "[a-z][a-z0-9]{0,20}",
            ordinal in proptest::option::of(0..999_u32),
            generation in any::<u64>(),
        ) {
            let member = ordinal.map(|ordinal| ordinal.to_string());
            prop_assert_eq!(name(&app, member.as_deref(), generation), Ok(app::workload_name(&app, member.as_deref(), generation)));
        }

        /// The limit for per-node apps leaves room for a generation of five digits, and no more.
        #[test]
        fn the_limit_leaves_room_for_generations(length in 7..48_usize) {
            let (app, machine) = ("a".repeat(length), "b".repeat(APP_AND_MACHINE_LENGTH - length));
            let name = |generation| name(&app, Some(&machine), generation).is_ok();
            prop_assert!(name(99_999) && !name(100_000));
        }
    }
}
