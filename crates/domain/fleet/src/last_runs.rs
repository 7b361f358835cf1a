//! Decides which runs of a job or of a backup stay on record.

/// The agents read all records in each pass, so the lists are short.
pub(crate) const COUNT: usize = 10;

/// Keeps the last `count` of `runs`, and the last success and the last failure. So a job that runs each minute still
/// shows its failure of last night.
pub(crate) fn trim<T>(runs: &mut Vec<T>, count: usize, has_failed: impl Fn(&T) -> bool) {
    let first = runs.len().saturating_sub(count);
    let last_of =
        [true, false].map(|wanted| runs.iter().rposition(|run| has_failed(run) == wanted));
    let mut is_kept = (0..).map(|index| index >= first || last_of.contains(&Some(index)));
    runs.retain(|_| is_kept.next() == Some(true));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_failure_and_the_last_success_outlive_newer_runs() {
        // A negative number is a failed run.
        for (mut runs, kept) in [
            (vec![1, 2, 3, 4], vec![3, 4]),
            (vec![-1, -2, 3, 4, 5], vec![-2, 4, 5]),
            (vec![1, 2, -3, -4, -5], vec![2, -4, -5]),
            (vec![-1, 2, -3, 4], vec![-3, 4]),
            (vec![], vec![]),
        ] {
            trim(&mut runs, 2, |run: &i32| *run < 0);
            assert_eq!(runs, kept);
        }
    }
}
