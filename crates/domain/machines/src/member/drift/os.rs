//! Compares the declared settings of IncusOS with those of a member.

use domain_fleet::member::os::{OsSettings, SETTINGS, without_defaults};

use crate::member::drift::Difference;
use crate::member::observation::Member;
use crate::member::step::Step;

/// Adds a difference for each setting in `declared` that has another value on `member`.
pub(crate) fn differences(declared: &OsSettings, member: &Member, gaps: &mut Vec<Difference>) {
    let Some(server) = member.server.as_ref().filter(|_| !declared.is_empty()) else {
        return;
    };
    if !server.incusos {
        let description = "the settings in `os`, which need IncusOS".to_owned();
        return gaps.push(Difference {
            description,
            repair: None,
        });
    }
    // The proxy password is a write-only attribute, so a refresh doesn't know it and must compare without it.
    let shown = declared.clone().without_password();
    let actual = if shown == *declared {
        server.os.clone().without_password()
    } else {
        server.os.clone()
    };
    for (name, section, _) in SETTINGS {
        if let (Some(wanted), Some(shown), Some(actual)) =
            (declared.get(name), shown.get(name), actual.get(name))
            && without_defaults(wanted) != without_defaults(actual)
        {
            gaps.push(Difference {
                description: format!("os.{name} = {shown}"),
                repair: Some(Step::SetOs {
                    name: member.name.clone(),
                    section,
                    settings: declared.clone(),
                }),
            });
        }
    }
}
