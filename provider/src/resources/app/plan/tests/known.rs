//! Tests of the values that stay known in the plan of an update.

use super::*;
use crate::resources::app::state;

#[test]
fn workloads_and_endpoints_that_stay_are_known() {
    let served = |mut object: Value| {
        let ports = Value::List(vec!["80".into()]);
        object.set_attr("service", Value::object([("ports", ports)]));
        object
    };
    let (state, mut seen) = applied();
    let mut state = served(state);
    seen.spec.as_mut().expect("a spec").service = declared(&state).spec().expect("a spec").service;
    let addresses = [("web-g0".to_owned(), vec!["10.0.0.2".to_owned()])].into();
    let workloads = state::workloads(&seen.observation, &addresses, &Value::Null);
    state.set_attr("workloads", workloads.clone());
    state.set_attr("endpoints", Value::List(vec!["192.0.2.1:80".into()]));

    let scaled = planned(served(config("app/v1", "2")), &state, seen.write());
    assert_eq!(scaled.attr("workloads").attr("0"), workloads.attr("0"));
    assert!(
        scaled
            .attr("workloads")
            .attr("1")
            .attr("instance")
            .is_unknown()
    );
    assert!(scaled.attr("endpoints").is_unknown());

    let rolled = planned(served(config("app/v2", "1")), &state, seen.write());
    assert!(
        rolled
            .attr("workloads")
            .attr("0")
            .attr("instance")
            .is_unknown()
    );
    assert_eq!(rolled.attr("endpoints"), state.attr("endpoints"));
}
