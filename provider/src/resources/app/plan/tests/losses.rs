//! Tests the warnings about root disks and running jobs.

use super::*;

fn exclusive(mut object: Value) -> Value {
    object.set_attr("type", "generic-exclusive");
    object
}

fn with_memory(memory: Value) -> Value {
    let mut config = exclusive(config("app/v1", "1"));
    let keys = Value::Map([("limits.memory".to_owned(), memory)].into());
    config.set_attr("workload", Value::object([("config", keys)]));
    config
}

/// Plans `config` for an exclusive system container, and returns the summaries of the diagnostics.
fn warnings(config: Value, prepare: impl FnOnce(&mut Private)) -> Vec<String> {
    let (state, mut seen) = applied();
    let state = exclusive(state);
    let spec = published_spec(&state, "d1");
    seen.observation.workloads[0].spec = spec.hash();
    seen.spec = Some(spec);
    prepare(&mut seen);
    let app = App::new(std::sync::Arc::default());
    let plan = testing::plan(&app, config, state, seen.write()).expect("a plan");
    plan.diagnostics
        .into_iter()
        .map(|one| one.summary)
        .collect()
}

#[test]
fn the_plan_warns_of_each_change_that_erases_a_root_disk() {
    let more_memory = || with_memory("448MiB".into());
    let new_type = config("app/v1", "1");
    for config in [
        more_memory(),
        exclusive(config("app/v2", "1")),
        new_type,
        Value::Null,
    ] {
        assert_eq!(
            warnings(config, |_| {}),
            ["The apply will erase the root disk of app web"]
        );
    }
    assert_eq!(
        warnings(with_memory(Value::Unknown), |_| {}),
        ["The apply may erase the root disk of app web"]
    );
    let stopped = warnings(more_memory(), |seen| {
        (
            seen.rollout_record.is_stopped,
            seen.observation.workloads[0].status,
        ) = (true, Status::Stopped);
    });
    assert_eq!(
        stopped[0],
        "The next start will erase the root disk of app web"
    );
    assert_eq!(warnings(exclusive(config("app/v1", "2")), |_| {}), [""; 0]);
}

#[test]
fn the_plan_of_an_oci_container_warns_only_of_its_running_job() {
    let found = warnings(with_memory("448MiB".into()), |seen| {
        seen.observation.from_oci_image.insert("web-g0".to_owned());
        seen.running_work.push("Job dump is running.".to_owned());
    });
    assert_eq!(found, ["The apply will interrupt running work of app web"]);
}

#[test]
fn a_change_that_also_keeps_the_root_disk_erases_nothing() {
    let keep = |mut config: Value| {
        config.set_attr("root_disk", Value::object([("keep", Value::from(true))]));
        config
    };
    assert_eq!(
        warnings(keep(with_memory("448MiB".into())), |_| {}),
        [""; 0]
    );
    assert_eq!(
        warnings(keep(exclusive(config("app/v2", "1"))), |_| {}),
        ["App web keeps its root disk, so the new image changes nothing"]
    );
}
