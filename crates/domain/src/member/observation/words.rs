//! How Incus spells the status and the roles of a member. Everything that shows or changes members reads them here.

use super::Status;
use crate::app::observation::MemberStatus;

impl Status {
    /// Reads the word of Incus, in upper or lower case.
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

/// The same for the placement of apps, which only asks whether a member takes workloads.
impl From<Status> for MemberStatus {
    fn from(status: Status) -> Self {
        match status {
            Status::Online => MemberStatus::Online,
            Status::Offline => MemberStatus::Offline,
            Status::Evacuated | Status::Evacuating | Status::Restoring => MemberStatus::Evacuated,
            Status::Blocked | Status::Other => MemberStatus::Other,
        }
    }
}

/// What a member does for the database of the cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Roles {
    /// Whether it has a vote.
    pub votes: bool,
    /// Whether it is the leader.
    pub leads: bool,
    /// Whether it never gets a vote. Incus gives none to a member with the role `database-client` from 6.0.6 on.
    pub abstains: bool,
}

impl Roles {
    /// Reads the words of Incus. `database-standby` has a copy of the database and no vote.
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
            ("Blocked", Status::Blocked, MemberStatus::Other),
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
        // Incus before 6.0.6 gives it a vote all the same.
        assert_eq!(read(&["database", "database-client"]), (true, false, false));
    }
}
