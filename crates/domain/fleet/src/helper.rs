//! The temporary instances that homelab creates for its own work. An interrupted process can leave one behind.

use core::fmt::Display;

#[derive(Debug, Clone, Copy)]
pub enum Helper {
    Hook,
    Probe,
    Restic,
    RestoreTest,
    Unpack,
}

impl Helper {
    const ALL: [Self; 5] = [
        Self::Hook,
        Self::Probe,
        Self::Restic,
        Self::RestoreTest,
        Self::Unpack,
    ];

    /// Returns the description of the instance, which marks it as ours.
    pub fn description(self, subject: impl Display) -> String {
        let (prefix, suffix) = self.affixes();
        format!("{prefix}{subject}{suffix}")
    }

    fn affixes(self) -> (&'static str, &'static str) {
        match self {
            Self::Hook => (
                "homelab sets up the network of ",
                " with this instance, and deletes it.",
            ),
            Self::Probe => (
                "homelab looks for the folder ",
                " with this instance, and deletes it.",
            ),
            Self::Restic => ("Runs restic for ", ", started by homelab."),
            Self::RestoreTest => ("A copy of app ", " in a restore test of homelab."),
            Self::Unpack => (
                "homelab unpacks the image of app ",
                " with this instance, and deletes it.",
            ),
        }
    }
}

/// Whether an instance is a helper. Both the name and the description must match, because a user's instance may match
/// one of them.
pub fn is_helper(name: &str, description: &str) -> bool {
    let is_id = |id: &str| id.len() >= 8 && id.bytes().all(|digit| digit.is_ascii_hexdigit());
    let has_affixes =
        |(prefix, suffix)| description.starts_with(prefix) && description.ends_with(suffix);
    matches!(Vec::from_iter(name.split('-'))[..], ["homelab", _, id, ..] if is_id(id))
        && Helper::ALL
            .into_iter()
            .map(Helper::affixes)
            .any(has_affixes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_of_the_user_is_no_helper_despite_its_name_or_description() {
        let ours = "A copy of app db in a restore test of homelab.";
        assert!(is_helper("homelab-test-1798452396873-2-0-g1", ours));
        assert!(!is_helper("homelab-test-20261229", ""));
        assert!(!is_helper("my-copy", ours));
    }
}
