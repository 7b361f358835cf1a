//! Tests that new stacks and apps spread evenly over the members.

use std::collections::BTreeMap;

use domain_spec::app::AppType::GenericExclusive;
use domain_spec::app::{AppSpec, Replicas};
use futures_util::FutureExt as _;
use futures_util::stream::{self, StreamExt as _};
use reconcile::cluster::Cluster;
use tokio::time::sleep;

use crate::fixtures::declare;
use crate::fixtures::stacks::{app, apply_stack};
use crate::site::{ApplyOptions, Site, play, seconds};

async fn apply(provider: &Cluster, spec: AppSpec) {
    let applying = Site::apply_in(provider.clone(), spec, ApplyOptions::default());
    applying.await.expect("an app");
}

async fn apply_single(provider: &Cluster, name: &str) {
    apply(
        provider,
        declare(name, GenericExclusive, Replicas::Count(1), "v1"),
    )
    .await;
}

/// Creates a unit of a household: up to 6 a stack of three apps, up to 12 one of two, and otherwise a single app.
async fn apply_unit(provider: &Cluster, number: usize) {
    let name = format!("u{number}");
    if number > 12 {
        return apply_single(provider, &name).await;
    }
    apply_stack(provider, &name).await.expect("a stack");
    // The apps of the stack wait for their images.
    sleep(seconds(20)).await;
    for suffix in &["", "db", "cache"][..if number > 6 { 2 } else { 3 }] {
        let spec = AppSpec {
            stack: Some(name.clone()),
            ..app(&format!("{name}{suffix}"), GenericExclusive, "v1")
        };
        apply(provider, spec).await;
    }
}

#[test]
fn one_apply_spreads_twelve_stacks_and_six_apps_evenly() {
    // The stacks come first, the apps come first, or both are mixed.
    for step in [1, 17, 7] {
        play(async {
            let site = Site::bare(3).await;
            let provider = site.provider(None);
            let numbers = (0..18).map(|index| index * step % 18 + 1);
            let applies = numbers.map(|number| apply_unit(&provider, number).boxed_local());
            stream::iter(applies).buffer_unordered(10).count().await;
            let mut units = BTreeMap::new();
            for number in 1..=18 {
                *units
                    .entry(site.member_of(&format!("u{number}")))
                    .or_insert(0) += 1;
            }
            assert_eq!(Vec::from_iter(units.into_values()), [6, 6, 6], "{step}");
        });
    }
}

#[test]
fn a_new_app_avoids_an_empty_stack_and_a_new_stack_avoids_apps() {
    play(async {
        let site = Site::bare(3).await;
        let stack = async |name| {
            let published = apply_stack(&site.provider(None), name).await;
            published.expect("a stack").spec.member.expect("a member")
        };
        let mut members = vec![stack("first").await];
        for name in ["one", "two", "three", "four"] {
            apply_single(&site.provider(None), name).await;
            members.push(site.member_of(name));
        }
        members.extend([stack("second").await, stack("third").await]);
        assert_eq!(members[..3], ["m1", "m2", "m3"]);
        assert_eq!(members[3..], ["m1", "m2", "m3", "m1"]);
    });
}
