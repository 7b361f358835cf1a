//! Tells the user which writes a failover has lost, and where they can still be found.

use domain_spec::value::moment::Moment;

use super::MoveRecord;
use crate::volume_copy::Role;

/// The most volumes that a message lists by name. More are written as a range.
const NAMED_VOLUMES: usize = 3;

impl MoveRecord {
    /// Returns `None` unless this is a failover to an earlier copy that has succeeded. `print` formats a time in RFC 3339.
    pub(super) fn loss(&self, print: fn(Moment) -> String) -> Option<String> {
        let restore = self.restore.as_ref().filter(|restore| {
            restore.is_failover && self.error.is_none() && !self.moves_live_data()
        })?;
        let from = &self.copy.from;
        // The member may have run on after its last heartbeat, so the lost writes may extend past that time.
        let span = format!(
            "the writes from {} until {from} failed are lost, and its last heartbeat was at {}",
            in_whole_seconds(&print(restore.point.at)),
            in_whole_seconds(restore.outage.as_ref()?)
        );
        let volumes = restore.replaced.0.iter().enumerate();
        let names =
            Vec::from_iter(volumes.map(|(index, one)| {
                format!("{}/{}", one.pool, self.copy.name(Role::Rescue, index))
            }));
        let place = match &names[..] {
            [] => return Some(span),
            [only] => format!("the rescue volume {only}"),
            all if all.len() <= NAMED_VOLUMES => format!("the rescue volumes {}", all.join(", ")),
            [first, .., last] => format!("the rescue volumes {first} to {last}"),
        };
        Some(format!("{span}; when {from} returns, they are in {place}"))
    }
}

/// Removes the fraction of a second. Also converts Incus's UTC format, such as `2026-01-02 03:04:05.6 +0000 UTC`, to
/// RFC 3339.
fn in_whole_seconds(time: &str) -> String {
    let (whole, rest) = time
        .split_at_checked("2026-01-02T03:04:05".len())
        .unwrap_or((time, ""));
    match rest.trim_start_matches(|letter: char| letter == '.' || letter.is_ascii_digit()) {
        zone if zone.starts_with(" +0000") => format!("{}Z", whole.replace(' ', "T")),
        zone => format!("{whole}{zone}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_ends_of_the_lost_span_have_one_format() {
        for time in [
            "2026-01-02T03:04:05.678Z",
            "2026-01-02 03:04:05.678 +0000 UTC",
            "2026-01-02 03:04:05 +0000 +0000",
        ] {
            assert_eq!(in_whole_seconds(time), "2026-01-02T03:04:05Z");
        }
    }
}
