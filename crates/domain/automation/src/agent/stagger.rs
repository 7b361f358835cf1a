//! Staggers standby copies across their interval. If several are due at the same time, some start early, so that none
//! is late.

use core::time::Duration;

use domain_spec::value::moment::Moment;

/// The largest gap between two starts. Copies that are further apart don't compete.
const MAX_GAP: Duration = Duration::from_secs(5);

/// The fraction of the interval across which the starts are spread. The rest is slack for the copies to catch up.
const FILL: f64 = 0.8;

/// Takes the due time and the interval of each copy, and returns the time at which each one begins, in the same order.
pub(super) fn begins(copies: &[(Moment, Duration)]) -> Vec<Moment> {
    let per_second: f64 = copies
        .iter()
        .map(|(_, every)| every.as_secs_f64().recip())
        .sum();
    let gap =
        Duration::try_from_secs_f64(FILL / per_second).map_or(MAX_GAP, |gap| gap.min(MAX_GAP));
    let before = |at: Moment, time: Duration| Moment(at.0.saturating_sub(Moment(0).plus(time).0));
    let mut order = Vec::from_iter(0..copies.len());
    order.sort_by_key(|index| copies[*index].0);
    let (mut begins, mut next) = (vec![Moment(0); copies.len()], Moment(i64::MAX));
    for index in order.into_iter().rev() {
        let (due, every) = copies[index];
        next = before(next, gap).clamp(before(due, every / 2), due);
        begins[index] = next;
    }
    begins
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn seconds(copies: &[(i64, Duration)]) -> Vec<i64> {
        let copies = copies
            .iter()
            .map(|(due, every)| (Moment(due * 1000), *every));
        let begins = begins(&Vec::from_iter(copies));
        begins.iter().map(|at| at.0 / 1000).collect()
    }

    #[test]
    fn copies_that_are_due_together_begin_early_and_apart() {
        assert_eq!(seconds(&[(100, MINUTE); 3]), [90, 95, 100]);
        assert_eq!(seconds(&[(100, MINUTE); 24])[20..], [94, 96, 98, 100]);
    }

    #[test]
    fn copies_that_are_apart_begin_when_they_are_due() {
        assert_eq!(seconds(&[(130, MINUTE), (100, MINUTE)]), [130, 100]);
    }

    #[test]
    fn no_copy_begins_before_half_of_its_interval_has_passed() {
        assert_eq!(seconds(&[(100, MINUTE); 24]).iter().min(), Some(&70));
    }
}
