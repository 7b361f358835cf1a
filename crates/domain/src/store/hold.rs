//! Holds: a person, or an apply that was interrupted, keeps the agents from changing an app.
//!
//! Each hold is a profile `act.<id>` of the fleet project, so one list of all profiles shows them. An apply works on held apps
//! too. `homelabctl hold` and `unhold` write and delete them; the agents delete those whose time is over.

use core::time::Duration;

use serde::{Deserialize, Serialize};

use crate::store::rollout_record::bounded;
use crate::value::moment::Moment;

/// The key of the profile that has the hold as JSON.
pub const KEY: &str = "user.homelab-ops.hold";

/// What is held, and why.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// The app. None: all apps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// Who set it, as the person should read it: `anna@laptop`.
    pub by: String,
    /// Since when.
    pub since: Moment,
    /// Until when. None: until a person ends it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Moment>,
    /// Why, in the words of the person.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Whether an apply set it because it was interrupted. The next successful apply of the app ends such a hold.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub interrupted: bool,
}

impl Hold {
    /// A hold that begins now.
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

    /// With a reason, which is cut if it is very long.
    #[must_use]
    pub fn because(mut self, reason: &str) -> Self {
        self.reason = Some(bounded(reason));
        self
    }

    /// Whether it is over.
    pub fn is_over(&self, now: Moment) -> bool {
        self.until.is_some_and(|until| until <= now)
    }

    /// Whether it holds this app now.
    pub fn holds(&self, app: &str, now: Moment) -> bool {
        !self.is_over(now) && self.app.as_deref().is_none_or(|held| held == app)
    }
}

/// The hold that keeps the agents from an app, if there is one: the one that lasts longest.
pub fn holding<'a>(
    holds: impl IntoIterator<Item = &'a Hold>,
    app: &str,
    now: Moment,
) -> Option<&'a Hold> {
    let holding = holds.into_iter().filter(|hold| hold.holds(app, now));
    holding.max_by_key(|hold| (hold.until.is_none(), hold.until, hold.since))
}

/// The name of the profile that has a hold. The id is random, so two persons can hold one app.
pub fn profile_name(id: &str) -> String {
    format!("act.{id}")
}

/// The id in the name of a profile, if the profile is a hold.
pub fn id(profile: &str) -> Option<&str> {
    let id = profile.strip_prefix("act.")?;
    (!id.is_empty() && !id.contains('.')).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Moment = Moment(10_000);

    #[test]
    fn a_hold_is_stored_with_what_is_set_and_opens_again() {
        let hold = Hold::new(Some("web"), "anna@laptop", NOW, None);
        let text = serde_json::to_string(&hold).expect("texts and numbers");
        assert_eq!(text, r#"{"app":"web","by":"anna@laptop","since":10000}"#);
        let full = Hold {
            interrupted: true,
            ..Hold::new(None, "anna", NOW, Some(Duration::from_secs(60))).because("restore")
        };
        for hold in [hold, full] {
            let text = serde_json::to_string(&hold).expect("texts and numbers");
            assert_eq!(serde_json::from_str::<Hold>(&text).ok(), Some(hold));
        }
        // A later version may say more.
        let later = r#"{"by":"anna","since":1,"members":["m1"]}"#;
        assert!(serde_json::from_str::<Hold>(later).is_ok());
    }

    #[test]
    fn a_hold_concerns_its_app_until_its_time_is_over() {
        let hour = Duration::from_secs(3600);
        let web = Hold::new(Some("web"), "anna", NOW, Some(hour));
        let all = Hold::new(None, "ben", NOW, None);
        for (hold, app, at, holds) in [
            (&web, "web", NOW, true),
            (&web, "db", NOW, false),
            (&web, "web", NOW.plus(hour), false),
            (&all, "db", NOW.plus(hour * 1000), true),
        ] {
            assert_eq!(hold.holds(app, at), holds, "{hold:?} {app} {at:?}");
        }
        assert_eq!(holding([&web, &all], "web", NOW), Some(&all));
        assert_eq!(holding([&web], "db", NOW), None);
    }

    #[test]
    fn only_the_profiles_of_holds_are_read_as_holds() {
        assert_eq!(id(&profile_name("4f2a")), Some("4f2a"));
        for other in ["act.", "act.a.r1", "app.act.r1", "default"] {
            assert_eq!(id(other), None, "{other}");
        }
    }
}
