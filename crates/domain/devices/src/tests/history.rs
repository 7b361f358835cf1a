//! Tests of rollbacks, and of the deletion of images.

use std::collections::BTreeMap;

use super::{desired, running, spec, spec_json};
use crate::desired::Desired;
use crate::history::History;
use crate::status::{Condition, Report};

const V1: &[(&str, &str, u16)] = &[("web", "v1", 80)];
const V2: &[(&str, &str, u16)] = &[("web", "v2", 80)];

fn web(revision: u64, containers: &[(&str, &str, u16)]) -> Desired {
    desired(revision, &[("web", spec_json(containers))])
}

fn reports(revision: u64, condition: Condition) -> BTreeMap<String, Report> {
    [(
        "web".to_owned(),
        Report {
            revision,
            condition,
        },
    )]
    .into()
}

fn after_v1() -> History {
    let mut history = History::default();
    history.update(
        &web(1, V1),
        &running("web", V1),
        &reports(1, Condition::SERVING),
    );
    history
}

#[test]
fn only_a_new_version_that_has_replaced_the_old_one_and_keeps_failing_is_rolled_back() {
    for (declared, runs, is_persistent, is_rolled_back) in [
        (V2, V2, true, true),
        (V2, V2, false, false),
        // The pull has failed.
        (V2, V1, true, false),
        (V1, &[], true, false),
    ] {
        let failed = reports(2, Condition::failed("it exits", is_persistent));
        let apps = after_v1().update(&web(2, declared), &running_or_none(runs), &failed);
        assert_eq!(!apps.is_empty(), is_rolled_back, "{declared:?} {runs:?}");
    }
}

fn running_or_none(containers: &[(&str, &str, u16)]) -> Vec<crate::pass::Observed> {
    match containers {
        [] => Vec::new(),
        _ => running("web", containers),
    }
}

#[test]
fn a_rollback_is_a_failure_and_lasts_until_the_next_revision() {
    let (mut history, failed) = (after_v1(), web(2, V2));
    history.update(
        &failed,
        &running("web", V2),
        &reports(2, Condition::failed("it exits", true)),
    );
    for (of_old, is_over) in [(Condition::STARTING, false), (Condition::SERVING, true)] {
        let mut reports = reports(2, of_old);
        history.update(&failed, &running("web", V1), &reports);
        history.explain(&failed, &mut reports);
        let Condition {
            is_persistent,
            last_error,
            ..
        } = &reports["web"].condition;
        assert!(
            *is_persistent == is_over
                && last_error
                    .as_ref()
                    .is_some_and(|text| text.ends_with("it exits"))
        );
    }
    assert_eq!(history.in_effect(&failed).spec("web"), Some(&spec(V1)));
    assert_eq!(history.in_effect(&web(3, V2)).spec("web"), Some(&spec(V2)));
}

#[test]
fn an_old_image_is_needed_until_the_new_version_is_healthy() {
    let (mut history, declared, observed) = (after_v1(), web(2, V2), running("web", V2));
    let [old, new] = [V1, V2].map(|one| {
        (
            spec(one).containers["web"].image.name.clone(),
            one[0].1.to_owned(),
        )
    });
    history.pulled.extend([old.clone(), new]);
    assert_eq!(history.unneeded_images(&declared, &observed), []);
    history.update(&declared, &observed, &reports(2, Condition::SERVING));
    assert_eq!(history.unneeded_images(&Desired::default(), &[]), []);
    assert_eq!(history.unneeded_images(&declared, &observed), [old]);
}
