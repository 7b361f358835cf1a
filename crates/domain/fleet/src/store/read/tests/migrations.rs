//! Tests the migration of entries, on the fixtures of all releases.

use serde_json::{Value, json};

use super::records::releases;
use super::{SPEC, fleet};
use crate::store::entry::keys::HANDOVER;
use crate::store::migrate;
use crate::store::record::Keys;

/// Changes the JSON of `key`, if the profile has that key.
fn edit(keys: &mut Keys, key: &str, change: impl Fn(&mut Value)) {
    if let Some(text) = keys.get_mut(key) {
        let mut document = serde_json::from_str(text).expect("JSON");
        change(&mut document);
        *text = document.to_string();
    }
}

#[test]
fn the_fixtures_need_no_change() {
    for (name, keys) in releases().concat() {
        assert_eq!(*migrate::entry(&keys), keys, "{name}");
    }
}

#[test]
fn the_mark_of_a_stale_twin_is_dropped_from_every_spec_of_an_entry() {
    for mut profiles in releases() {
        profiles.retain(|(name, _)| name.starts_with("app.") || name.starts_with("stack."));
        let read = |change: fn(&mut Value)| {
            let mut profiles = profiles.clone();
            for (name, keys) in &mut profiles {
                edit(keys, SPEC, change);
                let spec: Value = serde_json::from_str(&keys[SPEC]).expect("a spec");
                if name.starts_with("app.") {
                    edit(keys, HANDOVER, |handover| {
                        handover["last_good"] = spec.clone();
                        handover["stopped"] = json!({"by": "anna", "since": 1, "pending": spec});
                    });
                }
            }
            let fleet = fleet("homelab", &profiles);
            let apps = fleet.apps.into_values().filter_map(|app| app.entry);
            (Vec::from_iter(apps), fleet.stacks)
        };
        let marked = read(|spec| spec["protection"]["has_stale_twin"] = json!(true));
        assert!(!marked.0.is_empty() && marked.0.iter().all(|entry| entry.spec.is_some()));
        assert_eq!(marked, read(|_| {}));
    }
}

#[test]
fn a_users_own_words_and_damaged_json_stay() {
    for json in [
        r#"{"workload":{"environment":{"has_stale_twin":"1"}}}"#,
        r#"{"protection":{"has_stale_twin":"#,
    ] {
        assert_eq!(migrate::specs(json, &[""]), json);
    }
}
