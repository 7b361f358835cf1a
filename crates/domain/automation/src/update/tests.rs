//! Tests the records of automatic updates. The simulator tests whole updates.

use core::time::Duration;

use domain_fleet::store::AppRecord;
use domain_fleet::store::entry::{Applied, Entry, Executor};
use domain_fleet::store::lookup::{LookupFailure, LookupRecord};
use domain_fleet::store::update::UpdateRecord;
use domain_spec::app::{AppType, Replicas};
use domain_spec::value::moment::Moment;

use super::*;

const HOUR: Duration = Duration::from_secs(3600);

/// Returns a fleet with one finished app for each image.
fn fleet(images: &[&str]) -> Fleet {
    let app = |(number, image): (usize, &&str)| {
        let mut spec = AppSpec::new(
            &format!("a{number}"),
            AppType::GenericStateless,
            Replicas::Count(1),
            image.parse().expect("an image"),
        );
        (spec.image.track, spec.image.digest) = (Track::Auto, Some("old".to_owned()));
        let entry = Entry {
            revision: 1,
            spec: Some(spec),
            unread: None,
            owner: "owner".to_owned(),
            created: Some(Moment(0)),
            applied: Some(Applied::new(1, Default::default())),
            executor: Executor::Provider,
            project: Some("default".to_owned()),
            deleted: None,
            resume_info: Some(Box::default()),
        };
        (
            format!("a{number}"),
            AppRecord {
                entry: Some(entry),
                ..AppRecord::default()
            },
        )
    };
    Fleet {
        apps: images.iter().enumerate().map(app).collect(),
        ..Fleet::default()
    }
}

fn due_times(record: &LookupRecord, fleet: &Fleet) -> Vec<u64> {
    record
        .schedule(fleet, "default")
        .iter()
        .map(|(at, _)| at.since(Moment(0)).as_secs())
        .collect()
}

#[test]
fn apps_share_one_lookup_however_they_spell_their_image() {
    let fleet = fleet(&[
        "nginx",
        "docker.io/library/nginx:latest",
        "nginx:1",
        "ghcr.io/library/nginx",
    ]);
    let mut record = LookupRecord::default();
    for (_, lookup) in record.schedule(&fleet, "default") {
        record.add(&lookup, Ok("new".to_owned()), HOUR, Moment(0));
    }
    assert_eq!(due_times(&record, &fleet), [3600; 3]);
}

#[test]
fn a_refusal_pauses_all_images_of_that_registry_for_a_growing_time() {
    let fleet = fleet(&["nginx", "postgres", "ghcr.io/org/web"]);
    let mut record = LookupRecord::default();
    let lookups = record.schedule(&fleet, "default");
    for (failure, seconds) in [
        (LookupFailure::Unavailable, 60),
        (LookupFailure::Refused, 2 * 3600),
        (LookupFailure::Refused, 4 * 3600),
        (LookupFailure::Refused, 6 * 3600),
    ] {
        record.add(
            &lookups[0].1,
            Err((failure, "429".to_owned())),
            HOUR,
            Moment(0),
        );
        assert_eq!(due_times(&record, &fleet), [seconds, seconds, 0]);
        assert!(
            record.is_paused(&lookups[1].1, Moment(0))
                && !record.is_paused(&lookups[2].1, Moment(0))
        );
    }
    record.add(
        &lookups[0].1,
        Err((LookupFailure::Image, "404".to_owned())),
        HOUR,
        Moment(0),
    );
    assert_eq!(due_times(&record, &fleet), [3600, 0, 0]);
}

#[test]
fn a_failed_download_is_retried_and_is_news_only_once() {
    let mut record = UpdateRecord::default();
    let news = [Some(HOUR), Some(HOUR), None, None].map(|retry| {
        let is_news = record.reject("new", "error", retry, Moment(0));
        (
            is_news,
            record.rejected[0].retry_at.map(|at| at.since(Moment(0))),
        )
    });
    assert_eq!(
        news,
        [
            (true, Some(HOUR)),
            (false, Some(2 * HOUR)),
            (true, None),
            (false, None)
        ]
    );
}
