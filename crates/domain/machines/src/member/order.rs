//! Orders the joins and removals of one process. OpenTofu starts many at once, but only one may change the cluster at a
//! time. A join enters the queue only when its machine is ready, so that a slow machine doesn't block other changes.

/// A queued membership change. Changes sort by kind, then by name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Change {
    pub kind: Kind,
    /// The name of the member.
    pub name: String,
}

/// The kinds of changes, in the order in which they run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Creates the cluster, which all other changes need.
    Bootstrap,
    /// Joins or repairs a member. Runs before removals, so that a replacement joins before the old member leaves.
    Join,
    Remove,
}

/// Returns the change that runs next.
pub fn first(waiting: &[Change]) -> Option<&Change> {
    waiting.iter().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bootstrap_goes_first_and_removals_last() {
        let change = |kind, name: &str| Change {
            kind,
            name: name.to_owned(),
        };
        let mut waiting = vec![
            change(Kind::Remove, "a"),
            change(Kind::Join, "c"),
            change(Kind::Join, "b"),
            change(Kind::Bootstrap, "d"),
        ];
        let mut order = Vec::new();
        while let Some(next) = first(&waiting).cloned() {
            waiting.retain(|change| *change != next);
            order.push(next.name);
        }
        assert_eq!(order, ["d", "b", "c", "a"]);
    }
}
