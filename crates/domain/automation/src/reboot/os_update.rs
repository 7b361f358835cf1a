//! Distinguishes a pending IncusOS update from one that has failed to boot. Every boot clears `needs_reboot`, even one
//! that falls back to the old image.

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OsUpdate {
    pub running: String,
    /// The newest installed image; empty before the first update.
    pub newest: String,
    pub needs_reboot: bool,
}

impl OsUpdate {
    /// Returns the version that the member has installed and failed to boot.
    pub fn failed_version(&self) -> Option<&str> {
        // Versions are dates of the same length, so they compare as strings.
        (!self.needs_reboot && self.newest > self.running).then_some(&self.newest)
    }
}

/// Returns the members that the agent should reboot. It skips those whose pending version has failed to boot on another
/// member.
pub fn due_members(members: &[(String, OsUpdate)]) -> Vec<String> {
    let has_failed = |version| {
        members
            .iter()
            .any(|(_, other)| other.failed_version() == Some(version))
    };
    let due = members
        .iter()
        .filter(|(_, update)| update.needs_reboot && !has_failed(update.newest.as_str()));
    due.map(|(name, _)| name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_that_has_failed_on_one_member_reboots_no_other() {
        let members = [
            ("failed", "2", false),
            ("same", "2", true),
            ("newer", "3", true),
            ("idle", "", false),
        ]
        .map(|(name, newest, needs_reboot)| {
            (
                name.to_owned(),
                OsUpdate {
                    running: "1".to_owned(),
                    newest: newest.to_owned(),
                    needs_reboot,
                },
            )
        });
        assert_eq!(due_members(&members), ["newer"]);
        assert_eq!(due_members(&members[1..]), ["same", "newer"]);
    }
}
