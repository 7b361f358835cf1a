//! A hold keeps the agents from changing an app. It doesn't block an apply.
//! `homelabctl hold` or an interrupted apply stores it as a profile `act.<id>` in the fleet project. `homelabctl
//! unhold` deletes it, and the agents delete expired holds.

use core::time::Duration;

use domain_spec::value::moment::Moment;
use serde::{Deserialize, Serialize};

use crate::report::Finding;
use crate::store::Fleet;
use crate::store::record::{IfUnreadable, Keys, Record, decode_field, id_of};
use crate::store::rollout_record::truncate_error;
use crate::unit::Unit;

/// A hold on one app or on all apps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// The held app; `None` for all apps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// The user who set the hold, for display: `anna@laptop`.
    pub by: String,
    pub since: Moment,
    /// The expiry time; `None` if the hold lasts until a user removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Moment>,
    /// The reason that the user gave.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Whether an interrupted apply set this hold. The next successful apply of the app removes such a hold.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub interrupted: bool,
}

impl Record for Hold {
    const PROFILE: &'static str = "act";
    const KEY: &'static str = "user.homelab-ops.hold";
    /// An unreadable hold blocks its app's unit, or all apps if it names none.
    const IF_UNREADABLE: IfUnreadable = IfUnreadable::BlockUnit;
    type Subject = str;

    fn subject_of(profile: &str) -> Option<String> {
        id_of::<Self>(profile)
    }

    fn unit(_: &str, keys: &Keys, fleet: &Fleet) -> Option<Unit> {
        decode_field::<Self, String>(keys, "app").map(|app| fleet.unit_of(&app))
    }
}

impl Hold {
    pub fn new(app: Option<&str>, by: &str, now: Moment, time: Option<Duration>) -> Self {
        Self {
            app: app.map(str::to_owned),
            by: by.to_owned(),
            since: now,
            until: time.map(|time| now.plus(time)),
            reason: None,
            interrupted: false,
        }
    }

    /// Sets the reason, truncated if it is very long.
    #[must_use]
    pub fn with_reason(mut self, reason: &str) -> Self {
        self.reason = Some(truncate_error(reason));
        self
    }

    pub fn is_expired(&self, now: Moment) -> bool {
        self.until.is_some_and(|until| until <= now)
    }

    /// Whether the hold applies to `app` now.
    pub fn applies_to(&self, app: &str, now: Moment) -> bool {
        !self.is_expired(now) && self.app.as_deref().is_none_or(|held| held == app)
    }

    /// Returns the status note for this hold. `subject` names the app or the job.
    pub fn note(&self, subject: &str) -> Finding {
        let target = self.app.as_deref().unwrap_or("--all");
        Finding {
            reason: self.reason.clone(),
            next_attempt: self.until,
            ..Finding::new(
                format!("{subject} is on hold, set by {}", self.by),
                format!("To end the hold, run `homelabctl unhold {target}`."),
            )
            .since(self.since)
        }
    }
}

/// Returns the longest-lasting hold that applies to `app` now.
pub fn find_active<'a>(
    holds: impl IntoIterator<Item = &'a Hold>,
    app: &str,
    now: Moment,
) -> Option<&'a Hold> {
    let holding = holds.into_iter().filter(|hold| hold.applies_to(app, now));
    holding.max_by_key(|hold| (hold.until.is_none(), hold.until, hold.since))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Moment = Moment(10_000);

    #[test]
    fn hold_round_trips_and_omits_unset_fields() {
        let hold = Hold::new(Some("web"), "anna@laptop", NOW, None);
        let text = serde_json::to_string(&hold).expect("texts and numbers");
        assert_eq!(text, r#"{"app":"web","by":"anna@laptop","since":10000}"#);
        let full = Hold {
            interrupted: true,
            ..Hold::new(None, "anna", NOW, Some(Duration::from_secs(60))).with_reason("restore")
        };
        for hold in [hold, full] {
            let text = serde_json::to_string(&hold).expect("texts and numbers");
            assert_eq!(serde_json::from_str::<Hold>(&text).ok(), Some(hold));
        }
        // A later version may add fields.
        let later = r#"{"by":"anna","since":1,"members":["m1"]}"#;
        assert!(serde_json::from_str::<Hold>(later).is_ok());
    }

    #[test]
    fn hold_applies_to_its_app_until_it_expires() {
        let hour = Duration::from_secs(3600);
        let web = Hold::new(Some("web"), "anna", NOW, Some(hour));
        let all = Hold::new(None, "ben", NOW, None);
        for (hold, app, at, holds) in [
            (&web, "web", NOW, true),
            (&web, "db", NOW, false),
            (&web, "web", NOW.plus(hour), false),
            (&all, "db", NOW.plus(hour * 1000), true),
        ] {
            assert_eq!(hold.applies_to(app, at), holds, "{hold:?} {app} {at:?}");
        }
        assert_eq!(find_active([&web, &all], "web", NOW), Some(&all));
        assert_eq!(find_active([&web], "db", NOW), None);
    }

    #[test]
    fn only_the_profiles_of_holds_are_read_as_holds() {
        assert_eq!(
            Hold::subject_of(&Hold::profile_name("4f2a")).as_deref(),
            Some("4f2a")
        );
        for other in ["act.", "act.a.r1", "app.act.r1", "default"] {
            assert_eq!(Hold::subject_of(other), None, "{other}");
        }
    }
}
