//! Parses the strings that Incus uses for a member's status and roles.

use domain_fleet::observation::MemberStatus;

use super::Status;

impl Status {
    /// Parses an Incus member status, ignoring case.
    pub fn read(word: &str) -> Self {
        match word.to_ascii_lowercase().as_str() {
            "online" => Status::Online,
            "offline" => Status::Offline,
            "evacuated" => Status::Evacuated,
            "evacuating" => Status::Evacuating,
            "restoring" => Status::Restoring,
            "blocked" => Status::Blocked,
            _ => Status::Other,
        }
    }
}

/// Converts to the simpler `MemberStatus`, which the placement of apps uses to find members that accept workloads.
impl From<Status> for MemberStatus {
    fn from(status: Status) -> Self {
        match status {
            // A blocked member runs an older Incus than another member, and works as usual.
            Status::Online | Status::Blocked => MemberStatus::Online,
            Status::Offline => MemberStatus::Offline,
            Status::Evacuated | Status::Evacuating | Status::Restoring => MemberStatus::Evacuated,
            Status::Other => MemberStatus::Other,
        }
    }
}

/// A member's roles in the cluster database.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Roles {
    pub votes: bool,
    pub leads: bool,
    /// Whether the member can never become a voter. Since Incus 6.0.6, that holds for the role `database-client`.
    pub abstains: bool,
}

impl Roles {
    /// Parses Incus role names. A `database-standby` has a copy of the database, but no vote.
    pub fn read(words: &[String]) -> Self {
        let has = |role: &str| words.iter().any(|word| word == role);
        let leads = has("database-leader");
        let votes = leads || has("database");
        Self {
            votes,
            leads,
            abstains: !votes && has("database-client"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_means_the_same_for_members_and_for_apps() {
        for (word, status, for_apps) in [
            ("Online", Status::Online, MemberStatus::Online),
            ("OFFLINE", Status::Offline, MemberStatus::Offline),
            ("Evacuating", Status::Evacuating, MemberStatus::Evacuated),
            ("Blocked", Status::Blocked, MemberStatus::Online),
            ("Hibernating", Status::Other, MemberStatus::Other),
        ] {
            assert_eq!(Status::read(word), status, "{word}");
            assert_eq!(MemberStatus::from(status), for_apps, "{word}");
        }
    }

    #[test]
    fn a_leader_votes_and_a_client_never_does() {
        let read = |words: &[&str]| {
            let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
            let roles = Roles::read(&words);
            (roles.votes, roles.leads, roles.abstains)
        };
        assert_eq!(read(&["database"]), (true, false, false));
        assert_eq!(read(&["database-leader"]), (true, true, false));
        assert_eq!(read(&["database-standby"]), (false, false, false));
        assert_eq!(read(&["database-client"]), (false, false, true));
        // Before 6.0.6, Incus can make a `database-client` a voter.
        assert_eq!(read(&["database", "database-client"]), (true, false, false));
    }
}
