//! Computes how many members may fail before the database loses its quorum.

/// A member's part in the quorum of the cluster database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Voter {
    pub votes: bool,
    pub online: bool,
}

/// Returns how many more members can fail, in the worst case, before the database loses its quorum.
///
/// A quorum is more than half of the voters. A cluster of two has only one voter, so it tolerates no failure.
pub fn fault_tolerance(members: &[Voter]) -> usize {
    let votes = members.iter().filter(|member| member.votes).count();
    let present = members
        .iter()
        .filter(|member| member.votes && member.online)
        .count();
    present.saturating_sub(votes / 2 + 1)
}

/// Whether more than half of the voters are online.
pub fn has_quorum(members: &[Voter]) -> bool {
    let votes = members.iter().filter(|member| member.votes);
    2 * votes.clone().filter(|member| member.online).count() > votes.count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_tolerance_keeps_a_majority_of_voters() {
        let voter = Voter {
            votes: true,
            online: true,
        };
        let lost = Voter {
            votes: true,
            online: false,
        };
        let spare = Voter {
            votes: false,
            online: true,
        };
        for (members, expected) in [
            (vec![], 0),
            (vec![voter], 0),
            (vec![voter, spare], 0),
            (vec![voter, voter, voter], 1),
            (vec![voter, voter, voter, spare], 1),
            (vec![voter, voter, lost], 0),
            (vec![voter, lost, lost], 0),
            (vec![voter; 5], 2),
            (vec![voter, voter, voter, voter, lost], 1),
        ] {
            assert_eq!(fault_tolerance(&members), expected, "{members:?}");
        }
    }
}
