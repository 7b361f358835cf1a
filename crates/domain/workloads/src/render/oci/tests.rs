//! Tests the process of OCI containers, from the spec through the rendered config to the observation.

mod exits;
mod homes;
mod identity;
mod launcher;

use domain_fleet::observation::{Observation, Workload};
use domain_spec::app::oci::init::{Init, guard_next_start};
use domain_spec::app::oci::{Config, Container, ProcessModel, RunAs, raw_lxc};
use domain_spec::app::place::Place;
use domain_spec::app::{AppSpec, AppType, Check, Owner, Replicas, Volume};
use domain_spec::image::{Healthcheck, ImageConfig};

use crate::preflight::process;
use crate::render::{RenderContext, Target, render};

fn words(line: &str) -> Vec<String> {
    shlex::split(line).expect("a command line")
}

fn app(command: &str, model: ProcessModel) -> AppSpec {
    let image = "redis:7".parse().expect("a reference");
    let mut spec = AppSpec::new("db", AppType::GenericExclusive, Replicas::Count(1), image);
    spec.image.process_model = model;
    spec.image.config = Some(ImageConfig {
        cmd: words(command),
        variables: Some([].into()),
        ..ImageConfig::default()
    });
    spec
}

fn config<const N: usize>(pairs: [(&str, &str); N]) -> Config {
    pairs
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

fn rendered(spec: &AppSpec, target: Target) -> Config {
    let context = RenderContext {
        target,
        ..RenderContext::default()
    };
    render(spec, &Place::FIRST, 0, &[], None, &context).config
}

#[test]
fn every_new_workload_gets_its_whole_grace_period() {
    use ProcessModel::{Docker, Incus};
    for (command, model, init, forbids_low_level, expected) in [
        (
            "redis",
            Docker,
            None,
            false,
            (Init::Program, Some("SIGTERM")),
        ),
        ("redis", Docker, Some(true), false, (Init::Lxc, None)),
        ("redis", Docker, None, true, (Init::Lxc, None)),
        ("redis", Incus, None, false, (Init::Lxc, None)),
        (
            "/init",
            Docker,
            None,
            false,
            (Init::Program, Some("SIGTERM")),
        ),
        ("/init", Incus, None, false, (Init::Program, None)),
        ("/sbin/init", Docker, None, false, (Init::Program, None)),
    ] {
        let mut spec = app(command, model);
        spec.workload.process.init = init;
        let mut keys = rendered(
            &spec,
            Target {
                forbids_low_level,
                ..Target::default()
            },
        );
        keys.extend(config([("oci.entrypoint", command)]));
        let raw = keys.get("raw.lxc");
        assert_eq!(raw.is_none(), forbids_low_level);
        let signal = raw.and_then(|text| raw_lxc::get(text, raw_lxc::STOP_SIGNAL));
        let seen = Container::of(&keys, "noon").expect("a container");
        assert_eq!(
            ((seen.init, signal), seen.model),
            (expected, model),
            "{keys:?}"
        );
    }
}

#[test]
fn process_1_gets_the_arguments_of_the_image_or_of_a_profile() {
    let spec = app(r#"run '' "it's so" 'say "x"' a\'\""#, ProcessModel::Docker);
    for (profile_config, expected) in [
        (config([]), r#""'run' '' "it's so" 'say "x"' a'"""#),
        (
            config([("oci.entrypoint", r"other a\ b")]),
            r#""'other' 'a b'""#,
        ),
    ] {
        let keys = rendered(
            &spec,
            Target {
                profile_config,
                ..Target::default()
            },
        );
        assert_eq!(
            raw_lxc::get(&keys["raw.lxc"], raw_lxc::INIT_COMMAND),
            Some(expected)
        );
    }
}

#[test]
fn a_line_break_in_the_command_of_an_image_never_reaches_raw_lxc() {
    let keys = rendered(
        &app("run 'a\nlxc.tty.max = 9'", ProcessModel::Docker),
        Target::default(),
    );
    assert!(!keys["raw.lxc"].contains("tty"), "{keys:?}");
}

#[test]
fn the_guard_counts_from_the_next_start_and_keeps_other_rules() {
    let mut keys = config([
        ("oci.entrypoint", "redis"),
        ("security.syscalls.deny", "bpf"),
    ]);
    keys.extend(guard_next_start(&keys, "noon").expect("no other policy"));
    assert!(keys["security.syscalls.deny"].starts_with("bpf\nkill "));
    assert_eq!(
        ["noon", "night"].map(|start| Init::of(&keys, start)),
        [Init::UnguardedLxc, Init::Lxc].map(Some)
    );
    assert_eq!(
        guard_next_start(&config([("raw.seccomp", "2")]), "noon"),
        None
    );
}

#[test]
fn only_a_new_generation_changes_the_model_and_the_plan_says_so() {
    let mut old = app("redis", ProcessModel::Incus);
    old.volumes
        .insert("data".to_owned(), Volume::local("/data"));
    let changed = |change: fn(&mut AppSpec)| {
        let mut spec = old.clone();
        change(&mut spec);
        spec
    };
    let failed =
        changed(|spec| (spec.secrets, spec.image.process_model) = (Some(9), ProcessModel::Docker));
    let container = Container::of(&config([("oci.entrypoint", "redis")]), "").expect("a container");
    let observation = Observation {
        workloads: vec![Workload {
            spec: old.hash(),
            ..Workload::running("db-g0", Place::FIRST, None)
        }],
        containers: [("db-g0".to_owned(), container)].into(),
        ..Observation::default()
    };
    for (spec, changes_over) in [
        (old.clone(), false),
        (changed(|spec| spec.replicas = Replicas::Count(2)), false),
        (
            changed(|spec| spec.volumes.values_mut().for_each(|one| one.size = Some(9))),
            false,
        ),
        (
            changed(|spec| spec.image.digest = Some("new".to_owned())),
            true,
        ),
        (
            changed(|spec| spec.workload.process.init = Some(false)),
            true,
        ),
    ] {
        let model = ProcessModel::after(&spec, [&old, &failed]);
        let warnings = format!(
            "{:?}",
            process::of_workloads(&spec, Some(&old), &observation)
        );
        assert_eq!(
            [
                model == ProcessModel::Docker,
                warnings.contains("process 1")
            ],
            [changes_over; 2],
            "{spec:?}"
        );
        assert!(warnings.contains("only one second"));
        let without_workloads = process::of_workloads(&spec, Some(&old), &Observation::default());
        assert_eq!(without_workloads.len(), usize::from(changes_over));
    }
    let marked = changed(|spec| spec.image.process_model = ProcessModel::Docker);
    assert!(marked.hash() == old.hash() && marked.declares_same(&old));
}

#[test]
fn an_app_without_a_check_gets_that_of_its_image_with_its_next_generation() {
    let mut declared = app("redis", ProcessModel::Docker);
    declared.image.config = Some(ImageConfig {
        healthcheck: Healthcheck::new(&words("CMD ping"), &[], Default::default()),
        ..ImageConfig::default()
    });
    let published = |has_check, before| {
        let mut spec = declared.clone();
        spec.imply_check(has_check, before);
        assert!(spec.hash() == declared.hash() && spec.declares_same(&declared));
        spec
    };
    let new = published(false, None);
    assert_eq!(new.health.check, Check::Image {});
    assert_eq!(published(false, Some(&new)), new);
    assert_eq!(published(true, Some(&new)), declared);
    assert_eq!(published(false, Some(&declared)), declared);
    let mut older = declared.clone();
    older.image.digest = Some("older".to_owned());
    assert_eq!(published(false, Some(&older)), new);
}

#[test]
fn the_check_of_the_image_runs_as_its_user_and_must_exist() {
    let container = Container::of(&config([("oci.entrypoint", "x"), ("oci.uid", "7")]), "");
    let mut spec = app("redis", ProcessModel::Docker);
    assert_eq!(
        spec.exec_options(container.as_ref()).run_as,
        RunAs::default()
    );
    spec.health.check = Check::Image {};
    assert_eq!(
        spec.exec_options(container.as_ref()).run_as,
        RunAs::from("7".parse::<Owner>().expect("a user"))
    );
    for (test, shell, expected) in [
        ("CMD ping -q", "", Some("ping -q")),
        ("CMD-SHELL 'a || b'", "", Some("/bin/sh -c 'a || b'")),
        ("CMD-SHELL a", "bash -ec", Some("bash -ec a")),
        ("NONE", "", None),
    ] {
        let healthcheck = Healthcheck::new(&words(test), &words(shell), Default::default());
        spec.image.config = Some(ImageConfig {
            healthcheck,
            ..ImageConfig::default()
        });
        let timeout = core::time::Duration::from_secs(30);
        let check = expected.map_or(Check::Image {}, |line| Check::Exec {
            command: words(line),
            timeout,
        });
        assert_eq!(spec.effective_check(), check);
        assert_eq!(spec.check_image_healthcheck().is_some(), expected.is_none());
    }
}
