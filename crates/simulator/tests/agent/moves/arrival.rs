//! Tests moves without local data whose new member goes away.

use super::machines::with_machine;
use super::*;

fn web() -> Unit {
    Unit::App("web".to_owned())
}

/// Runs `change`, and cuts the power of m2 once it has published its revision. Returns its error.
async fn without_m2(site: &Site, change: impl Future<Output = Result<(), Error>>) -> String {
    let revision = async || site.fleet().await.app("web").revision();
    let (before, mut change) = (revision().await, Box::pin(change));
    site.disturb_all("POST /1.0/profiles", Fate::Late(seconds(1)));
    tokio::select! {
        result = &mut change => panic!("the change has ended: {result:?}"),
        () = async { while revision().await == before { sleep(seconds(1) / 10).await; } } => {}
    }
    site.disturb(|_, _| Fate::Answered);
    site.control.power_off("m2");
    sleep(seconds(40)).await;
    change.await.expect_err("m2 is off").describe()
}

#[tokio::test(start_paused = true)]
async fn a_move_whose_new_member_goes_away_fails_and_allows_the_next_one() {
    for r#type in [AppType::GenericStateless, AppType::GenericExclusive] {
        let site = Site::bare(3).await;
        site.apply(&AppSpec {
            r#type,
            ..spec("web", "v1")
        })
        .await
        .expect("an app");
        let error = without_m2(&site, move_to(&site, web(), "m2")).await;
        assert!(error.contains("web-g0 on m1 has not left"), "{error}");
        move_to(&site, web(), "m3").await.expect("a move");
        assert_eq!(site.member_of("web"), "m3");
    }
}

#[tokio::test(start_paused = true)]
async fn a_failed_migration_names_its_leftover_and_keeps_the_declared_member() {
    let (site, _) = with_machine().await;
    let error = without_m2(&site, move_to(&site, web(), "m2")).await;
    assert!(error.contains("virtual-machine/web-g0 on m2"), "{error}");
    let record = site.fleet().await.app("web");
    assert_eq!(record.spec().and_then(AppSpec::member), Some("m1"));
    site.control.bring_back("m2");
    site.settles_within(120).await;
}

#[tokio::test(start_paused = true)]
async fn an_apply_fails_if_the_app_has_not_reached_its_new_member() {
    let (site, mut vm) = with_machine().await;
    vm.placement = Some(Placement::on_member("m2"));
    let error = without_m2(&site, site.apply(&vm)).await;
    assert!(error.contains("must run on member m2"), "{error}");
}
