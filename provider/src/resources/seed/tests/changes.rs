//! Tests the changes of a seed whose machine may be installed already.

use super::*;

#[tokio::test]
async fn a_new_metrics_certificate_keeps_the_wireguard_key() {
    let world = Fixture::new();
    let made = world.applied(&seed(), &Value::Null).await;
    let config = with(&seed(), "rotate_metrics", "1");
    let planned = world.plan(&config, &made);
    assert_eq!(
        summaries(&planned.diagnostics),
        ["Machine a needs its new seed only if it isn't a member yet"]
    );
    let rotated = world.applied(&config, &made).await;
    for name in ["metrics_certificate", "metrics_key"] {
        assert!(planned.state.attr(name).is_unknown(), "{name}");
        assert_ne!(rotated.attr(name), made.attr(name), "{name}");
    }
    for state in [&planned.state, &rotated] {
        assert_eq!(text(state, "hub_peer"), text(&made, "hub_peer"));
    }
    assert_eq!(world.plan(&config, &rotated).state, rotated);
}

#[tokio::test]
async fn the_plan_warns_before_the_wireguard_key_is_lost() {
    let world = Fixture::new();
    let made = world.applied(&seed(), &Value::Null).await;
    for config in [
        with(&seed(), "rotate", "1"),
        with(&seed(), "wireguard", Value::Null),
    ] {
        let said = summaries(&world.plan(&config, &made).diagnostics);
        assert_eq!(said[0], "The seed of machine a loses its WireGuard key");
    }
}

#[tokio::test]
async fn a_new_board_in_the_first_machine_gets_the_advice_to_swap_the_roles() {
    let world = Fixture::new();
    let made = world.applied(&seed(), &Value::Null).await;
    let machine = with(seed().attr("machine"), "mac", "52:54:00:00:00:0b");
    let planned = world.plan(&with(&seed(), "machine", machine), &made);
    assert!(format!("{:?}", planned.diagnostics).contains(SWAP_ROLES));
    assert_eq!(text(&planned.state, "hub_peer"), text(&made, "hub_peer"));
}
