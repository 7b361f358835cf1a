//! Counts results, and turns them into an exit code.

use std::fmt;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub passed: u64,
    pub failed: u64,
    /// Tests without a result, for example because a prerequisite is missing.
    pub skipped: u64,
    /// Skips that strict mode counts as failures.
    pub refused_skips: u64,
}

impl Tally {
    pub fn add(&mut self, other: &Tally) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
        self.refused_skips += other.refused_skips;
    }

    /// Returns 0 for success, 1 for a failure or a forbidden skip, and 3 for a skip outside strict mode. Code 2 is
    /// reserved for [`process::Missing`].
    ///
    /// [`process::Missing`]: crate::process::Missing
    pub fn exit_code(self, strict: bool) -> u8 {
        match self {
            Tally { failed: 1.., .. } => 1,
            Tally {
                refused_skips: 1.., ..
            } if strict => 1,
            Tally { skipped: 1.., .. } if !strict => 3,
            _ => 0,
        }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (passed, failed, skipped) = (self.passed, self.failed, self.skipped);
        write!(
            formatter,
            "{passed} passed, {failed} failed, {skipped} skipped"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exit_code_tells_failures_and_skips_apart() {
        let tally = |passed, failed, skipped, refused_skips| Tally {
            passed,
            failed,
            skipped,
            refused_skips,
        };
        for (tally, plain, strict) in [
            (tally(5, 0, 0, 0), 0, 0),
            (tally(5, 1, 0, 0), 1, 1),
            (tally(5, 1, 1, 1), 1, 1),
            (tally(5, 0, 1, 0), 3, 0),
            (tally(5, 0, 1, 1), 3, 1),
        ] {
            assert_eq!(
                (tally.exit_code(false), tally.exit_code(true)),
                (plain, strict),
                "{tally:?}"
            );
        }
    }
}
