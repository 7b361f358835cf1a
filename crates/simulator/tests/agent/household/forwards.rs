//! The agents keep the network forwards between the passes that copies cause.

use std::collections::BTreeMap;

use domain_spec::service::Service;
use serde_json::json;
use tokio::time::sleep;

use super::{Household, single};
use crate::site::{Site, play, seconds};

/// Returns a household with an app that has a service. An agent has just listed the forwards.
async fn with_service() -> Site {
    let Household { site, .. } = Household::of(6).await;
    let mut spec = single("web", "m1", "v1");
    spec.protection = Default::default();
    spec.service = Some(Service {
        ports: vec!["80".parse().expect("a port")],
        drain: seconds(1),
        address: None,
    });
    site.apply(&spec).await.expect("an app with a service");
    sleep(seconds(120)).await;
    site.requests();
    for _ in 0..30 {
        sleep(seconds(1)).await;
        if site.requests().iter().any(|(_, line)| is_list(line)) {
            break;
        }
    }
    site
}

fn is_list(line: &str) -> bool {
    line.contains("/forwards?")
}

#[test]
fn copies_make_the_agents_list_the_forwards_no_more_often() {
    play(async {
        let site = with_service().await;
        sleep(seconds(120)).await;
        let mut lists = BTreeMap::<_, usize>::new();
        for request in site.requests() {
            if is_list(&request.1) {
                *lists.entry(request).or_default() += 1;
            }
        }
        // An idle agent makes two passes a minute.
        let most = lists.values().max().expect("a list");
        assert!((3..=5).contains(most), "{lists:#?}");
    });
}

#[test]
fn a_forward_that_goes_without_an_event_is_back_within_a_minute() {
    play(async {
        let site = with_service().await;
        site.control.lose_forwards();
        sleep(seconds(60)).await;
        assert_ne!(site.control.forwards(), json!([]));
    });
}

#[test]
fn the_agent_reads_the_forwards_again_when_any_workload_changes() {
    play(async {
        let site = with_service().await;
        site.control.lose_forwards();
        site.control.crash(&site.instances_of("u00")[0].name);
        sleep(seconds(15)).await;
        assert_ne!(site.control.forwards(), json!([]));
    });
}

#[test]
fn a_new_generation_at_the_same_address_writes_its_forward_once() {
    play(async {
        let site = with_service().await;
        let mut spec = site
            .fleet()
            .await
            .app("web")
            .spec()
            .expect("a spec")
            .clone();
        spec.workload
            .environment
            .insert("TZ".to_owned(), "CET".to_owned());
        site.requests();
        site.apply(&spec).await.expect("a change");
        let is_write =
            |(_, line): &&(String, String)| line.starts_with("PUT") && line.contains("/forwards/");
        assert_eq!(site.requests().iter().filter(is_write).count(), 1);
        assert!(site.control.forwards().to_string().contains("web-g1"));
    });
}
