//! Tells the user which writes a failover has lost, and where they can still be found.

use super::MoveRecord;
use crate::value::moment::Moment;
use crate::volume_copy::Role;

impl MoveRecord {
    /// Returns `None` unless this is a failover that has succeeded. `print` formats a time in RFC 3339.
    pub(super) fn loss(&self, print: fn(Moment) -> String) -> Option<String> {
        let restore = self
            .restore
            .as_ref()
            .filter(|restore| restore.is_failover && self.error.is_none())?;
        let from = &self.copy.from;
        // The member may have outlived its last heartbeat, so that time is not the end of the span.
        let span = format!(
            "the writes from {} until {from} failed are lost, and its last heartbeat was at {}",
            without_fraction(&print(restore.point.at)),
            without_fraction(restore.outage.as_ref()?)
        );
        let name = |pool: &str| format!("{pool}/{}", self.copy.name(Role::Rescue, 0));
        let place = match &restore.replaced.0[..] {
            [] => return Some(span),
            [only] => format!("the rescue volume {}", name(&only.pool)),
            [first, others @ ..] => format!(
                "the rescue volumes {} and {} more",
                name(&first.pool),
                others.len()
            ),
        };
        Some(format!("{span}; when {from} returns, they are in {place}"))
    }
}

/// Removes the fraction of a second from a time in RFC 3339.
fn without_fraction(time: &str) -> String {
    let (whole, rest) = time.split_once('.').unwrap_or((time, ""));
    let zone = rest.trim_start_matches(|letter: char| letter.is_ascii_digit());
    format!("{whole}{zone}")
}
